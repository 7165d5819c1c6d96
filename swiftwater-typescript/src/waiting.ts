// Waits that end with a signal or at a deadline. Inside the package, times are milliseconds of `now()`.

import { after } from "./clock.js";

export interface CallOptions {
  /** Ends the call with the signal's reason. An aborted write may still be applied. */
  signal?: AbortSignal | undefined;
  /** Seconds for which this call tries the members, in place of the client's `timeout`. */
  timeout?: number | undefined;
}

export function ignore(): void {}

// Any number of calls may share a signal, whose own list of listeners is searched at each change.
const listeners = new WeakMap<AbortSignal, Set<() => void>>();

function notify(this: AbortSignal): void {
  for (const listener of listeners.get(this) ?? []) listener();
  listeners.delete(this);
}

/** Returns a function that removes the listener. */
export function onAbort(signal: AbortSignal | undefined, listener: () => void): () => void {
  if (signal?.aborted) listener();
  if (!signal || signal.aborted) return ignore;
  const waiting = listeners.get(signal) ?? new Set();
  if (waiting.size === 0) {
    listeners.set(signal, waiting);
    signal.addEventListener("abort", notify, { once: true });
  }
  waiting.add(listener);
  return () => {
    // A listener would keep a signal of `AbortSignal.any` alive.
    if (waiting.delete(listener) && waiting.size === 0) signal.removeEventListener("abort", notify);
  };
}

/** A controller that also aborts with any of its parents. Abort it after use, so that they forget it. */
export function childOf(...parents: (AbortSignal | undefined)[]): AbortController {
  const child = new AbortController();
  for (const parent of parents) {
    const forget = onAbort(parent, () => child.abort(parent?.reason));
    onAbort(child.signal, forget);
  }
  return child;
}

/** Gives the promise's result, or undefined after `limit`. */
export function within<T>(promise: Promise<T>, limit: number, ...signals: (AbortSignal | undefined)[]): Promise<T | undefined> {
  const cleanups: (() => void)[] = [];
  return new Promise<T | undefined>((resolve, reject) => {
    cleanups.push(after(limit, () => resolve(undefined)));
    for (const signal of signals) cleanups.push(onAbort(signal, () => reject(signal?.reason)));
    promise.then(resolve, reject);
  }).finally(() => {
    for (const cleanup of cleanups) cleanup();
  });
}

export async function sleep(delay: number, ...signals: (AbortSignal | undefined)[]): Promise<void> {
  await within(new Promise(ignore), delay, ...signals);
}

/** A pause that doubles with each failure, to at most half a second. */
export function backoff(failures: number): number {
  return (4 + 4 * Math.random()) * 2 ** Math.min(failures, 6);
}
