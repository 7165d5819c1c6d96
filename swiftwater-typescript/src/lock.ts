// Locks and elections. The members keep the queue (Lease.Lock in lease.proto), and the client keeps its lease alive.

import { punctualController } from "./alarms.js";
import { LOCK } from "./connection.js";
import { LeaseLost, LockLost, LockTimeout, OutcomeUnknown, Refused, Unavailable } from "./errors.js";
import { Lease } from "./lease.js";
import { Retry } from "./retry.js";
import type { Transport } from "./transport.js";
import * as txn from "./txn.js";
import { decodeKey, encodeBytes, encodeValue, type NewValue, type WireBytes } from "./values.js";
import { after, backoff, type CallOptions, childOf, onAbort, sleep } from "./waiting.js";
import { messages, untilGone } from "./watch.js";

type LockResponse = { held?: boolean; key: WireBytes; token: number; revision: number; cluster_id: string; obstacle?: string };

export interface LockOptions extends CallOptions {
  /** Seconds after which the wait ends with `LockTimeout`. The default is no limit. */
  wait?: number | undefined;
  /** Seconds for which a dead holder blocks the others. The default is 10. */
  ttl?: number | undefined;
  /** `observe` and `swiftwater elect NAME` show the holder's value. */
  value?: NewValue | undefined;
}

/** A lock that is held. It keeps the process alive until it is released or lost. */
export class Lock {
  readonly key: string;
  /** A fencing token, greater than that of every earlier holder. */
  readonly token: number;
  readonly #transport: Transport;
  readonly #lease: Lease;
  readonly #lost = punctualController();
  #deletion: Promise<Error | undefined> | undefined;

  /** @internal */
  constructor(
    transport: Transport,
    lease: Lease,
    readonly name: string,
    { key, token, revision, cluster_id }: LockResponse,
  ) {
    this.key = decodeKey(key);
    this.token = token;
    this.#transport = transport;
    this.#lease = lease;
    onAbort(lease.lost, () => this.#lost.abort(new LockLost(`the lock "${name}" is lost: its ${lease.lost.reason.message}`)));
    untilGone(transport, this.key, lease.ended, { revision, clusterId: cluster_id, created: token }).then(
      () => lease.lose("no longer has the lock's key"),
      (error) => lease.lose(`was given up, because the lock's key cannot be watched: ${error.message}`),
    );
  }

  /** Aborts with `LockLost` when the lock's key is deleted or its lease is lost. Pass it to the work that needs the lock. */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** A condition for `transact`. The cluster evaluates it, so it also stops a holder that was paused. */
  get fence(): txn.Condition {
    return txn.created(this.key, "==", this.token);
  }

  /** Throws `LockLost` unless the lock is still held, as far as this client knows. It makes no call. */
  check(): void {
    try {
      this.#lease.check();
    } catch {
      throw this.lost.reason ?? new LockLost(`the lock "${this.name}" was released`);
    }
  }

  /**
   * Frees the lock, and aborts `lost` if it turns out to be broken. If no member confirms the release, it also throws `Unavailable` or
   * `OutcomeUnknown`, and the lock expires after its time to live. It does not throw for a lock that was already lost.
   */
  async release(): Promise<void> {
    const isRevoked = await this.#lease.release((timeout) => {
      this.#deletion = this.#deleteKey(timeout);
      return this.#deletion;
    });
    const failure = await this.#deletion;
    if (!failure || isRevoked) return;
    const message = `could not release the lock "${this.name}", which expires after its time to live: ${failure.message}`;
    throw failure instanceof OutcomeUnknown ? new OutcomeUnknown(message) : new Unavailable(message);
  }

  /** Returns its error, so that the lease's revocation still follows. */
  async #deleteKey(timeout: number): Promise<Error | undefined> {
    const lose = (why: string) => this.#lost.abort(new LockLost(`the lock "${this.name}" is lost: ${why}`));
    // The watch may not have reported a deletion yet. In the session, a repeated request gets the first answer.
    const request = { compare: [this.fence], operations: [txn.delete(this.key)] };
    try {
      const { succeeded } = await this.#transport.write<{ succeeded: boolean }>("/v1/kv/transact", request, {}, timeout);
      if (!succeeded) lose("its key was deleted before the release");
      return undefined;
    } catch (error) {
      lose(`no member confirmed that it was held until the release: ${(error as Error).message}`);
      return error as Error;
    }
  }
}

/** One call's wait for a lock. */
export class Waiter {
  readonly #scope: AbortController;
  readonly #until: number;
  #timer: NodeJS.Timeout | undefined;
  /** Why the lock is not free. Once a member has told the waiter, it outlasts any outage. */
  #obstacle: string | undefined;

  constructor(
    private readonly transport: Transport,
    private readonly name: string,
    private readonly options: LockOptions,
  ) {
    const { wait = Infinity } = options;
    if (typeof name !== "string" || !name) throw new TypeError("a lock needs a name");
    if (!(wait >= 0)) throw new RangeError(`wait must be a number of seconds, not ${wait}`);
    this.#until = performance.now() + wait * 1000;
    this.#scope = childOf(options.signal, transport.closing);
  }

  get #timeout(): number {
    return this.#obstacle ? Infinity : this.transport.timeout;
  }

  async acquire(): Promise<Lock> {
    try {
      for (;;) {
        const lease = await Lease.grant(this.transport, this.options.ttl ?? 10, this.#scope.signal, this.#timeout);
        try {
          return await this.#queue(lease);
        } catch (error) {
          await lease.release();
          this.#scope.signal.throwIfAborted();
          // A waiter that loses its place, as in a long outage, joins the queue again.
          const hasLostPlace = error instanceof LeaseLost || (error instanceof Refused && error.code === "NOT_FOUND");
          if (!hasLostPlace) throw error;
        }
      }
    } finally {
      clearTimeout(this.#timer);
      this.#scope.abort();
    }
  }

  async #queue(lease: Lease): Promise<Lock> {
    const { transport, name } = this;
    const scope = childOf(this.#scope.signal, lease.ended);
    const { signal } = scope;
    try {
      const request = { name: encodeBytes(name), lease: String(lease.id), value: encodeValue(this.options.value ?? "") };
      const began = performance.now();
      let token: number | undefined;
      // A repeated call with the same lease keeps the place in the queue.
      for (let breaks = 0; ; breaks++) {
        const chunks = await transport.call<AsyncIterable<string>>(LOCK, request, new Retry(began + this.#timeout, signal, "wait"));
        for await (const response of messages<LockResponse>(chunks)) {
          lease.check();
          signal.throwIfAborted();
          // An event stream cannot end with NOT_FOUND. If the key was deleted, the repeated call has created another.
          token ??= response.token;
          if (response.token !== token) throw new LeaseLost(`the key of lease ${lease.id} was deleted`);
          if (response.held) return new Lock(transport, lease, name, response);
          this.#noteObstacle(response.obstacle);
        }
        await sleep(backoff(breaks), signal);
      }
    } finally {
      scope.abort();
    }
  }

  #noteObstacle(named: string | undefined): void {
    const obstacle = named || `another client holds the lock "${this.name}"`;
    if (performance.now() >= this.#until) throw new LockTimeout(obstacle);
    if (named && obstacle !== this.#obstacle) this.transport.warn(obstacle);
    this.#obstacle = obstacle;
    if (this.#until === Infinity) return;
    this.#timer ??= after(this.#until - performance.now(), () => this.#scope.abort(new LockTimeout(this.#obstacle)));
  }
}
