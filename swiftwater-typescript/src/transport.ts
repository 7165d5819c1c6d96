import { now } from "./clock.js";
import { type Connection, SIGN_IN } from "./connection.js";
import { Dialer } from "./dialer.js";
import { LeaseLost, Refused, SwiftwaterError, Unavailable } from "./errors.js";
import { Gatherer } from "./gather.js";
import { Limiter } from "./limiter.js";
import { Failure, Retry } from "./retry.js";
import { Session } from "./session.js";
import { parseEndpoints, parseToken, type Settings } from "./settings.js";
import { currentTraceparent } from "./tracing.js";
import { toJSON } from "./values.js";
import { backoff, type CallOptions, ignore, sleep, within } from "./waiting.js";

/** Milliseconds for which a caller waits for a lease's revocation. */
export const CLEANUP_LIMIT = 5000;
// The part of that time in which `close` lets pending writes finish.
const DRAIN_LIMIT = 2000;

function checkedTimeout(seconds: number): number {
  if (!(seconds > 0)) throw new RangeError(`timeout must be a positive number of seconds, not ${seconds}`);
  return seconds * 1000;
}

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
  readonly #session = new Shared((retry) => this.#openSession(retry));
  readonly #releases = new Shared((retry) => this.#openSession(retry));
  readonly #reads = new Limiter();
  /** These must not wait behind reads that find no quorum. */
  readonly #localReads = new Limiter();
  #pendingWrites = 0;
  #onDrained = ignore;

  constructor(endpoints: string | readonly string[], settings: Settings) {
    const { timeout = 30, user, password, token = "" } = settings;
    if ((user === undefined) !== (password === undefined)) throw new TypeError("user and password must be given together");
    this.timeout = checkedTimeout(timeout);
    this.warn = settings.onWarning ?? ((message) => process.emitWarning(message, "SwiftwaterWarning"));
    this.#dialer = new Dialer(parseEndpoints(endpoints, settings, this.warn), this.#closed.signal, this.warn);
    if (user === undefined) this.#token.value = parseToken(token);
    else this.#login = { user, password };
  }

  /** Aborts when `close` begins. Calls that have begun still work until the leases are revoked. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  close(): Promise<void> {
    this.#closure ??= this.#close();
    return this.#closure;
  }

  async #close(): Promise<void> {
    this.#closing.abort(new SwiftwaterError("the client is closed"));
    const deadline = now() + CLEANUP_LIMIT;
    // A write that was made under a lock should arrive before the release.
    if (this.#pendingWrites > 0) {
      const drained = new Promise<void>((resolve) => {
        this.#onDrained = resolve;
      });
      await within(drained, DRAIN_LIMIT);
    }
    await within(Promise.all(Array.from(this.cleanups, (cleanup) => cleanup())), deadline - now());
    this.#closed.abort(this.closing.reason);
  }

  /** In milliseconds. */
  timeoutOf({ timeout }: CallOptions): number {
    return timeout === undefined ? this.timeout : checkedTimeout(timeout);
  }

  /** Begins a call of the program's. */
  retry(options: CallOptions, kind?: Retry["kind"]): Retry {
    this.closing.throwIfAborted();
    const retry = new Retry(now() + this.timeoutOf(options), options.signal, kind);
    retry.traceparent = currentTraceparent();
    return retry;
  }

  /** Makes a call that is harmless to repeat, once it has its turn. */
  read<T>(path: string, request: object, retry: Retry): Promise<T> {
    return (retry.consistency === "LOCAL" ? this.#localReads : this.#reads).run(retry, () => this.call<T>(path, request, retry));
  }

  /** Makes a call in the client's session, once that has room. */
  write<T>(path: string, request: object, retry: Retry): Promise<T> {
    return this.#writeIn(this.#session, path, request, retry);
  }

  /** Like `write`, but it waits only behind other releases. */
  release<T>(path: string, request: object, retry: Retry): Promise<T> {
    return this.#writeIn(this.#releases, path, request, retry);
  }

  /** Waits in no queue. Without a request, or for `LOCK`, it opens an event stream. */
  async call<T>(path: string, request: object | undefined, retry: Retry): Promise<T> {
    const body = request && toJSON(request);
    let hasNewToken = false;
    try {
      for (let failures = 1; ; failures++) {
        this.#closed.signal.throwIfAborted();
        retry.check();
        if (retry.pinned && (failures > 1 || !retry.pinned.isUsable)) throw new Unavailable("the connection did not serve the call");
        const token = path === SIGN_IN ? "" : (this.#token.value ?? (await this.#token.get(retry)));
        let connection: Connection | undefined;
        try {
          connection = retry.pinned ?? this.#dialer.current ?? (await retry.wait(this.#dialer.dial()));
          if (!connection?.isUsable) continue;
          retry.sentAt = now();
          retry.firstSentAt ||= retry.sentAt;
          const response = await this.#gatherer.send<T>(connection, path, body, token, retry);
          this.#dialer.noteSuccess();
          retry.answeredOn = connection;
          return response;
        } catch (failure) {
          retry.signal?.throwIfAborted();
          if (!(failure instanceof Failure)) throw failure;
          const maySignIn: boolean = this.#login !== undefined && path !== SIGN_IN && !hasNewToken;
          hasNewToken = maySignIn && failure.code === "UNAUTHENTICATED";
          if (hasNewToken) this.#token.discard(token);
          else if (retry.judge(failure, this.#dialer.endpointCount) === "leave") connection?.retire();
          // The dialer pauses between connections, but other calls that succeed reset its pause.
          if (connection) await sleep(Math.min(backoff(failures), retry.deadline - now()), retry.signal, this.#closed.signal);
        }
      }
    } catch (error) {
      throw retry.final(error);
    }
  }

  async #writeIn<T>(shared: Shared<Session>, path: string, request: object, retry: Retry): Promise<T> {
    if (shared.value?.mayHaveExpired) shared.discard(shared.value);
    this.#pendingWrites++;
    try {
      for (;;) {
        const session = shared.value ?? (await shared.get(retry));
        try {
          return await session.number(retry, (request_id) => this.call<T>(path, { ...request, request_id }, retry));
        } catch (error) {
          if (!(error instanceof Refused)) throw error;
          // In a write, only a lease can be missing.
          if (error.code === "NOT_FOUND") throw new LeaseLost(error.message);
          if (error.code !== "SESSION_EXPIRED") throw error;
          shared.discard(session);
        }
      }
    } finally {
      if (--this.#pendingWrites === 0) this.#onDrained();
    }
  }

  async #openSession(retry: Retry): Promise<Session> {
    return new Session((await this.call<{ session_id: string }>("/v1/cluster/open-session", {}, retry)).session_id);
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
