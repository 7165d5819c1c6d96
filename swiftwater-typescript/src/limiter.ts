import type { Retry } from "./retry.js";
import { ignore } from "./waiting.js";

// A member takes 4,096 calls on a connection. Renewals and releases, which wait in no queue, must find room among them.
const LIMIT = 1024;

/** Lets a burst of calls wait its turn in the client, in order of arrival. */
export class Limiter {
  #running = 0;
  readonly #waiting = new Set<() => void>();
  /** A set's iterator also visits later additions. It is never advanced beyond the last one. */
  readonly #order = this.#waiting.values();

  async run<T>(retry: Retry, call: () => Promise<T>): Promise<T> {
    if (this.#running < LIMIT) this.#running++;
    else await this.#waitForTurn(retry);
    try {
      return await call();
    } finally {
      this.#passTurn();
    }
  }

  async #waitForTurn(retry: Retry): Promise<void> {
    let wake = ignore;
    const turn = new Promise<void>((resolve) => {
      wake = resolve;
    });
    this.#waiting.add(wake);
    try {
      while (this.#waiting.has(wake)) {
        retry.check();
        await retry.wait(turn);
      }
    } catch (error) {
      if (!this.#waiting.delete(wake)) this.#passTurn();
      throw error;
    }
  }

  #passTurn(): void {
    if (this.#waiting.size === 0) {
      this.#running--;
      return;
    }
    const wake = this.#order.next().value as () => void;
    this.#waiting.delete(wake);
    wake();
  }
}
