// Time and timers, in milliseconds. A test's fake timers replace the globals and the exports of `node:timers`, perhaps before this module
// loads. They would stop renewals and retries, so the package uses neither.

import { uptime } from "node:os";
import { performance } from "node:perf_hooks";
import { scheduler } from "node:timers/promises";

// `mock.timers` hides the method behind a property of the object. Bun has only that property.
const wait = Object.getPrototypeOf(scheduler).wait ?? scheduler.wait;
// Node would fire a longer timer at once.
const LONGEST_DELAY = 2 ** 31 - 1;
const UPTIME_RESOLUTION = process.platform === "linux" ? 10 : 1000;

/** The monotonic clock, which may stand still while the machine is suspended. */
export const now: () => number = performance.now.bind(performance);

let greatestLead = UPTIME_RESOLUTION - now() + uptime() * 1000;

/** How far the uptime is ahead of `now`. It grows by the length of each suspend. Reading it takes several system calls. */
export function bootOffset(): number {
  greatestLead = Math.max(greatestLead, uptime() * 1000 - now());
  return greatestLead;
}

/** A monotonic clock that counts a suspend, as the cluster's leases and sessions do. */
export function bootTime(): number {
  return bootOffset() + now();
}

/** Runs `action` later, and returns a function that cancels it. With `ref`, the timer keeps the process alive. */
export function after(delay: number, action: () => void, ref = true): () => void {
  const controller = new AbortController();
  wait.call(scheduler, Math.max(0, Math.min(delay, LONGEST_DELAY)), { signal: controller.signal, ref }).then(action, () => {});
  return () => controller.abort("cancelled");
}

/** Resolves at the end of this turn of the event loop. */
export function endOfTurn(): Promise<void> {
  return scheduler.yield();
}
