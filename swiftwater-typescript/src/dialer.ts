import { lookup } from "node:dns/promises";
import { Connection } from "./connection.js";
import { Failure } from "./retry.js";
import type { Endpoint } from "./settings.js";
import { backoff, sleep, within } from "./waiting.js";

const WARN_AFTER_ATTEMPTS = 20;

/** Keeps one connection for new calls. Its replacement goes to the next address, and each round resolves the names again. */
export class Dialer {
  #connection: Connection | undefined;
  #dialing: Promise<Connection> | undefined;
  #index = -1;
  /** The current endpoint's addresses that this round has not tried. */
  #untried: string[] = [];
  #lastHost = "";
  /** Connections tried since a call last succeeded. */
  #attempts = 0;

  constructor(
    private readonly endpoints: Endpoint[],
    private readonly closed: AbortSignal,
    private readonly warn: (message: string) => void,
  ) {}

  get current(): Connection | undefined {
    return this.#connection?.isUsable ? this.#connection : undefined;
  }

  get endpointCount(): number {
    return new Set(this.endpoints.map(({ host, port }) => `${host} ${port}`)).size;
  }

  noteSuccess(): void {
    this.#attempts = 0;
  }

  /** Tries one address. All waiting calls share the attempt, and its `Failure`. */
  dial(): Promise<Connection> {
    this.#dialing ??= this.#dialNext().finally(() => {
      this.#dialing = undefined;
    });
    return this.#dialing;
  }

  async #dialNext(): Promise<Connection> {
    const rounds = Math.floor(this.#attempts++ / this.endpoints.length);
    if (this.#attempts === WARN_AFTER_ATTEMPTS) this.warn("no member serves calls; the client keeps trying");
    if (rounds > 0) await sleep(backoff(rounds), this.closed);
    // A slow link gets more time in later rounds.
    const patience = Math.min(2000 + 500 * rounds, 5000);
    if (this.#untried.length === 0) this.#index = (this.#index + 1) % this.endpoints.length;
    const endpoint = this.endpoints[this.#index] as Endpoint;
    if (this.#untried.length === 0) this.#untried = await this.#resolve(endpoint);
    this.#lastHost = this.#untried.shift() as string;
    const connection = new Connection(endpoint, this.#lastHost, this.closed);
    this.#connection = await within(connection.ready, patience);
    if (this.#connection) return connection;
    connection.retire();
    throw new Failure(connection.address, "UNAVAILABLE", "no answer in time", true);
  }

  /** The address that has just failed comes last. */
  async #resolve({ host, port }: Endpoint): Promise<string[]> {
    const found = await within(lookup(host, { all: true }), 10_000, this.closed).catch((error: Error) => error.message);
    if (!Array.isArray(found)) throw new Failure(`${host}:${port}`, "UNAVAILABLE", found ?? "the name was not resolved in time", true);
    const hosts = found.map((each) => each.address);
    return hosts.sort((a, b) => Number(a === this.#lastHost) - Number(b === this.#lastHost));
  }
}
