import { fireDueAlarms } from "./alarms.js";
import { type Connection, SIGN_IN } from "./connection.js";
import { Dialer } from "./dialer.js";
import { LeaseLost, Refused, SwiftwaterError } from "./errors.js";
import { Gatherer } from "./gather.js";
import { Failure, Retry } from "./retry.js";
import { Session } from "./session.js";
import { parseEndpoints, parseToken, type Settings } from "./settings.js";
import { toJSON } from "./values.js";
import { backoff, type CallOptions, sleep, within } from "./waiting.js";

/** Milliseconds for which a caller waits for a lease's revocation. */
export const CLEANUP_LIMIT = 5000;

/** A value that one call fetches for all. If that call gives up, another takes over. */
class Shared<T> {
  value: T | undefined;
  #fetching: Promise<unknown> | undefined;

  constructor(private readonly fetch: (retry: Retry) => Promise<T>) {}

  async get(retry: Retry): Promise<T> {
    while (this.value === undefined) {
      retry.check();
      if (this.#fetching) {
        const error = await retry.wait(this.#fetching);
        if (error instanceof Refused) throw error;
        continue;
      }
      const fetching = this.fetch(new Retry(retry.deadline, retry.signal));
      this.#fetching = fetching.catch((error) => error);
      try {
        this.value = await fetching;
      } finally {
        this.#fetching = undefined;
      }
    }
    return this.value;
  }

  discard(value: T): void {
    if (this.value === value) this.value = undefined;
  }
}

/** Takes calls to whichever member works, signs in, and numbers writes. */
export class Transport {
  /** In milliseconds. */
  readonly timeout: number;
  readonly warn: (message: string) => void;
  /** Each revokes one lease. */
  readonly cleanups = new Set<() => Promise<unknown>>();
  readonly #closing = new AbortController();
  readonly #closed = new AbortController();
  #closure: Promise<void> | undefined;
  readonly #dialer: Dialer;
  readonly #gatherer = new Gatherer();
  readonly #login: object | undefined;
  readonly #token = new Shared((retry) => this.#signIn(retry));
  readonly #session = new Shared(async (retry) => {
    return new Session((await this.call<{ session_id: string }>("/v1/cluster/open-session", {}, retry)).session_id);
  });

  constructor(endpoints: string | readonly string[], settings: Settings) {
    const { timeout = 30, user, password, token = "" } = settings;
    if (!(timeout > 0)) throw new RangeError(`timeout must be a positive number of seconds, not ${timeout}`);
    if ((user === undefined) !== (password === undefined)) throw new TypeError("user and password must be given together");
    this.timeout = timeout * 1000;
    this.warn = settings.onWarning ?? ((message) => process.emitWarning(message, "SwiftwaterWarning"));
    this.#dialer = new Dialer(parseEndpoints(endpoints, settings, this.warn), this.#closed.signal, this.warn);
    if (user === undefined) this.#token.value = parseToken(token);
    else this.#login = { user, password };
  }

  /** Aborts when `close` begins. Calls still work until the leases are revoked. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  close(): Promise<void> {
    this.#closure ??= this.#close();
    return this.#closure;
  }

  async #close(): Promise<void> {
    this.#closing.abort(new SwiftwaterError("the client is closed"));
    await within(Promise.all(Array.from(this.cleanups, (cleanup) => cleanup())), CLEANUP_LIMIT);
    this.#closed.abort(this.closing.reason);
  }

  retry({ signal }: CallOptions = {}, kind?: Retry["kind"]): Retry {
    return new Retry(performance.now() + this.timeout, signal, kind);
  }

  /** Without a request, or for `LOCK`, it opens an event stream. */
  async call<T>(path: string, request: object | undefined, retry: Retry): Promise<T> {
    const body = request && toJSON(request);
    let hasNewToken = false;
    try {
      for (let failures = 1; ; failures++) {
        this.#closed.signal.throwIfAborted();
        retry.check();
        const token = path === SIGN_IN ? "" : (this.#token.value ?? (await this.#token.get(retry)));
        let connection: Connection | undefined;
        try {
          connection = this.#dialer.current ?? (await retry.wait(this.#dialer.dial()));
          if (!connection?.isUsable) continue;
          // The signal may depend on a lease whose timer is late, also through `AbortSignal.any`.
          if (retry.signal) fireDueAlarms();
          retry.signal?.throwIfAborted();
          retry.sentAt = performance.now();
          const response = await this.#gatherer.send<T>(connection, path, body, token, retry);
          this.#dialer.noteSuccess();
          return response;
        } catch (failure) {
          retry.signal?.throwIfAborted();
          if (!(failure instanceof Failure)) throw failure;
          const maySignIn: boolean = this.#login !== undefined && path !== SIGN_IN && !hasNewToken;
          hasNewToken = maySignIn && failure.code === "UNAUTHENTICATED";
          if (hasNewToken) this.#token.discard(token);
          else if (retry.judge(failure, this.#dialer.endpointCount) === "leave") connection?.retire();
          // The dialer pauses between connections, but other calls that succeed reset its pause.
          if (connection) await sleep(Math.min(backoff(failures), retry.deadline - performance.now()), retry.signal);
        }
      }
    } catch (error) {
      throw retry.final(error);
    }
  }

  async write<T>(path: string, request: object, options?: CallOptions, timeout = this.timeout): Promise<T> {
    const retry = new Retry(performance.now() + timeout, options?.signal, "write");
    for (;;) {
      const session = this.#session.value ?? (await this.#session.get(retry));
      try {
        return await session.number(retry, (request_id) => this.call<T>(path, { ...request, request_id }, retry));
      } catch (error) {
        if (!(error instanceof Refused)) throw error;
        // In a write, only a lease can be missing.
        if (error.code === "NOT_FOUND") throw new LeaseLost(error.message);
        if (error.code !== "SESSION_EXPIRED") throw error;
        this.#session.discard(session);
      }
    }
  }

  async #signIn(retry: Retry): Promise<string> {
    try {
      return (await this.call<{ token: string }>(SIGN_IN, this.#login, retry)).token;
    } catch (error) {
      // Clients get their passwords before an operator turns authentication on.
      if (error instanceof Refused && error.code === "FAILED_PRECONDITION") return "";
      throw error;
    }
  }
}
