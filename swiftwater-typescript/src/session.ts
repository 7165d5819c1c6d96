import type { Retry } from "./retry.js";

// The cluster remembers a session's newest 256 writes.
const WINDOW = 200;

/** Numbers writes, so that the cluster applies each one once (Raft dissertation 6.3). */
export class Session {
  #next = 1;
  #lowest = 1;
  /** Sequences above `#lowest` that have ended. */
  readonly #ended = new Set<number>();
  readonly #waiting = new Map<number, () => void>();

  constructor(private readonly id: string) {}

  /** Calls `send` with a request ID, once that is inside the window. */
  async number<T>(retry: Retry, send: (requestID: object) => Promise<T>): Promise<T> {
    const sequence = this.#next++;
    try {
      while (sequence >= this.#lowest + WINDOW) {
        retry.check();
        await retry.wait(new Promise<void>((resolve) => this.#waiting.set(sequence, resolve)));
      }
      return await send({ session_id: this.id, sequence, lowest_awaited: this.#lowest });
    } finally {
      this.#waiting.delete(sequence);
      this.#ended.add(sequence);
      for (; this.#ended.delete(this.#lowest); this.#lowest++) this.#waiting.get(this.#lowest + WINDOW)?.();
    }
  }
}
