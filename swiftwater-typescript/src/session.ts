import { bootOffset, bootTime, now } from "./clock.js";
import type { Retry } from "./retry.js";

// The cluster remembers a session's newest 256 writes.
const WINDOW = 200;
// It ends a session after 30 minutes without a write.
const IDLE_LIMIT = 29 * 60_000;

/** Numbers writes, so that the cluster applies each one once (Raft dissertation 6.3). */
export class Session {
  #next = 1;
  #lowest = 1;
  /** Sequences above `#lowest` that have ended. */
  readonly #ended = new Set<number>();
  readonly #waiting = new Map<number, () => void>();
  #offset = bootOffset();
  /** When the latest successful write was sent, on the clock of `bootTime`. */
  #usedAt = bootTime();

  constructor(private readonly id: string) {}

  /** If a write in an expired session loses its response, its outcome is unknown. */
  get mayHaveExpired(): boolean {
    // A suspend is costly to detect, so writes that overlap share one look.
    if (this.#lowest === this.#next) this.#offset = bootOffset();
    return now() + this.#offset - this.#usedAt > IDLE_LIMIT;
  }

  /** Calls `send` with a request ID, once that is inside the window. */
  async number<T>(retry: Retry, send: (requestID: object) => Promise<T>): Promise<T> {
    const sequence = this.#next++;
    try {
      while (sequence >= this.#lowest + WINDOW) {
        retry.check();
        await retry.wait(new Promise<void>((resolve) => this.#waiting.set(sequence, resolve)));
      }
      retry.requestId = { session_id: this.id, sequence, lowest_awaited: this.#lowest };
      const response = await send(retry.requestId);
      this.#usedAt = Math.max(this.#usedAt, retry.sentAt + this.#offset);
      return response;
    } finally {
      this.#waiting.delete(sequence);
      this.#ended.add(sequence);
      for (; this.#ended.delete(this.#lowest); this.#lowest++) this.#waiting.get(this.#lowest + WINDOW)?.();
    }
  }
}
