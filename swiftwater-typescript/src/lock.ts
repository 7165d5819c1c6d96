// The protocol of `swiftwater lock` and etcd: each waiter has a leased key under "NAME/", and the oldest key holds the lock.

import { punctualController } from "./alarms.js";
import { LeaseLost, LockLost, LockTimeout, OutcomeUnknown } from "./errors.js";
import { Lease } from "./lease.js";
import { list } from "./listing.js";
import type { Transport } from "./transport.js";
import * as txn from "./txn.js";
import type { Entry, NewValue } from "./values.js";
import { after, type CallOptions, childOf, onAbort } from "./waiting.js";
import { untilGone } from "./watch.js";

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
  readonly #transport: Transport;
  readonly #lease: Lease;
  readonly #lost = punctualController();

  /** @internal */
  constructor(
    transport: Transport,
    lease: Lease,
    readonly name: string,
    readonly key: string,
    /** A fencing token, greater than that of every earlier holder. */
    readonly token: number,
  ) {
    this.#transport = transport;
    this.#lease = lease;
    onAbort(lease.lost, () => this.#lost.abort(new LockLost(`the lock "${name}" is lost: its ${lease.lost.reason.message}`)));
    untilGone(transport, key, lease.ended, (entry) => entry.created === token).then(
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

  /** Never throws. It aborts `lost` if the lock turns out to be broken. If no member answers, the lock expires after its time to live. */
  release(): Promise<void> {
    return this.#lease.release(async (timeout) => {
      // The watch may not have reported a deletion yet. In the session, a repeated request gets the first answer.
      const request = { compare: [this.fence], operations: [txn.delete(this.key)] };
      const { succeeded } = await this.#transport.write<{ succeeded: boolean }>("/v1/kv/transact", request, {}, timeout);
      if (!succeeded) this.#lost.abort(new LockLost(`the lock "${this.name}" is lost: its key was deleted before the release`));
    });
  }
}

/** One call's wait for a lock. */
export class Waiter {
  readonly #scope: AbortController;
  readonly #until: number;
  #timer: NodeJS.Timeout | undefined;
  /** Why the lock is not free. Once the waiter has seen the queue, it outlasts any outage. */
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
          // A waiter that loses its place in an outage joins the queue again.
          if (!(error instanceof LeaseLost || error instanceof OutcomeUnknown)) throw error;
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
      const key = `${name}/${lease.id.toString(16)}`;
      const request = txn.set(key, this.options.value ?? "", { lease }).set;
      const { revision: token } = await transport.write<{ revision: number }>("/v1/kv/set", request, { signal }, this.#timeout);
      for (;;) {
        const queue = await list(transport, `${name}/`, { keysOnly: true, signal }, this.#timeout);
        lease.check();
        signal.throwIfAborted();
        if (!queue.some((entry) => entry.key === key && entry.created === token)) throw new LeaseLost(`${key} was deleted`);
        const earlier = queue.filter((entry) => entry.created < token).sort((a, b) => b.created - a.created);
        const [predecessor] = earlier;
        if (!predecessor) return new Lock(transport, lease, name, key, token);
        this.#noteObstacle(earlier);
        // Each waiter watches only its predecessor, so that a release wakes one of them.
        await untilGone(transport, predecessor.key, signal, (entry) => entry.created === predecessor.created);
      }
    } finally {
      scope.abort();
    }
  }

  #noteObstacle(earlier: Entry[]): void {
    const plain = earlier.find((entry) => !entry.lease);
    const obstacle = plain
      ? `the key "${plain.key}" has no lease, and blocks the lock "${this.name}": delete it, or choose another name`
      : `another client holds the lock "${this.name}"`;
    if (performance.now() >= this.#until) throw new LockTimeout(obstacle);
    if (plain && obstacle !== this.#obstacle) this.transport.warn(obstacle);
    this.#obstacle = obstacle;
    if (this.#until === Infinity) return;
    this.#timer ??= after(this.#until - performance.now(), () => this.#scope.abort(new LockTimeout(this.#obstacle)));
  }
}
