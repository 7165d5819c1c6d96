// Timers that cannot be overtaken. After a busy loop or a pause of the process, the program runs before Node's timers do.

import { after } from "./waiting.js";

const alarms = new Set<Alarm>();
/** No alarm is due before this time. */
let earliest = Infinity;

export class Alarm {
  readonly #timer: NodeJS.Timeout;

  constructor(
    readonly due: number,
    private readonly action: () => void,
  ) {
    this.#timer = after(due - performance.now(), () => this.fire());
    alarms.add(this);
    earliest = Math.min(earliest, due);
  }

  cancel(): void {
    clearTimeout(this.#timer);
    alarms.delete(this);
  }

  fire(): void {
    this.cancel();
    this.action();
  }
}

export function fireDueAlarms(): void {
  const now = performance.now();
  if (now < earliest) return;
  // An action may call this function again, so `earliest` moves only after all of them.
  for (const alarm of alarms) if (alarm.due <= now) alarm.fire();
  earliest = Infinity;
  for (const alarm of alarms) earliest = Math.min(earliest, alarm.due);
}

/** A controller whose signal fires the due alarms whenever it is read. */
export function punctualController(): AbortController {
  const controller = new AbortController();
  const { signal } = controller;
  for (const name of ["aborted", "reason", "throwIfAborted"]) {
    const get = () => {
      fireDueAlarms();
      return Reflect.get(AbortSignal.prototype, name, signal);
    };
    Object.defineProperty(signal, name, { get });
  }
  return controller;
}
