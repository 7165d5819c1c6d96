import { Alarm, punctualController } from "./alarms.js";
import { bootTime } from "./clock.js";
import { LockLost, OutcomeUnknown, Unavailable } from "./errors.js";
import type { Input } from "./formats.js";
import type { Lease } from "./lease.js";
import { Retry } from "./retry.js";
import { TRANSACT } from "./transact.js";
import type { Transport } from "./transport.js";
import * as txn from "./txn.js";
import { decodeKey, encodeBytes, type Value, type WireBytes } from "./values.js";
import { type CallOptions, ignore, onAbort } from "./waiting.js";
import { untilGone } from "./watch.js";

// A lock that is released within so many milliseconds needs no watch. The release itself finds out whether it was broken.
const WATCH_AFTER = 50;

export type LockResponse = { held?: boolean; key: WireBytes; token: number; revision: number; cluster_id: string; obstacle?: string };

/** A place in a lock's queue. After `Lease.Contend`, the lease ends with the key. */
export type Place = { lease: Lease; endsWithKey: boolean };

export interface LockOptions<V = Value> extends CallOptions {
  /** Seconds after which the wait ends with `LockTimeout`. The default is no limit. `timeout` limits only the time to join the queue. */
  wait?: number | undefined;
  /** Seconds for which a dead holder blocks the others. The default is 10. */
  ttl?: number | undefined;
  /** `observe` and `swiftwater elect NAME` show the holder's value. */
  value?: Input<V> | undefined;
}

/** A lock that is held. It keeps the process alive until it is released or lost. */
export class Lock {
  /** A fencing token, greater than that of every earlier holder. */
  readonly token: number;
  readonly #transport: Transport;
  readonly #lease: Lease;
  readonly #endsWithKey: boolean;
  readonly #storedKey: string;
  readonly #lost = punctualController();
  #deletion: Promise<boolean> | undefined;
  /** Why no member has confirmed the deletion. */
  #failure: Error | undefined;

  /** @internal */
  constructor(
    transport: Transport,
    { lease, endsWithKey }: Place,
    readonly name: string,
    /** Like the name, it is relative to the scope that took the lock. */
    readonly key: string,
    response: LockResponse,
  ) {
    this.token = response.token;
    this.#transport = transport;
    this.#lease = lease;
    this.#endsWithKey = endsWithKey;
    this.#storedKey = decodeKey(response.key);
    onAbort(lease.lost, () => this.#lose(`its ${lease.lost.reason.message}`));
    const alarm = new Alarm(bootTime() + WATCH_AFTER, () => this.#watchKey(response));
    onAbort(lease.ended, () => alarm.cancel());
  }

  /** Aborts with `LockLost` when the lock's key is deleted or its lease is lost. Pass it to the work that needs the lock. */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** A condition for `transact`, in any scope. The cluster evaluates it, so it also stops a holder that was paused. */
  get fence(): txn.Condition {
    return { ...txn.created(this.#storedKey, "==", this.token), isAbsolute: true };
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
    const isRevoked = await this.#lease.release((deadline) => {
      this.#deletion = this.#deleteKey(deadline);
      return this.#deletion;
    });
    await this.#deletion;
    const failure = this.#failure;
    if (!failure || isRevoked) return;
    const message = `could not release the lock "${this.name}", which expires after its time to live: ${failure.message}`;
    throw failure instanceof OutcomeUnknown ? new OutcomeUnknown(message) : new Unavailable(message);
  }

  /** Ends a block as `withLock` does: it releases the lock, and throws `LockLost` if that was lost, or no member confirms the release. */
  async [Symbol.asyncDispose](): Promise<void> {
    // A release that fails aborts `lost`.
    await this.release().catch(ignore);
    this.lost.throwIfAborted();
  }

  #lose(why: string): void {
    this.#lost.abort(new LockLost(`the lock "${this.name}" is lost: ${why}`));
  }

  #watchKey({ revision, cluster_id: clusterId }: LockResponse): void {
    const lease = this.#lease;
    untilGone(this.#transport, this.#storedKey, lease.ended, { revision, clusterId, created: this.token }).then(
      () => lease.lose("no longer has the lock's key"),
      (error) => lease.lose(`was given up, because the lock's key cannot be watched: ${error.message}`),
    );
  }

  /** Returns whether the lease has ended with the key. It never throws, so that the lease's revocation still follows. */
  async #deleteKey(deadline: number): Promise<boolean> {
    const key = encodeBytes(this.#storedKey);
    // The watch may not have reported a deletion yet. In the session, a repeated request gets the first answer.
    const request = { compare: [{ key, created: this.token }], operations: [{ delete_range: { key } }] };
    try {
      const { succeeded } = await this.#transport.release<{ succeeded: boolean }>(
        TRANSACT,
        request,
        new Retry(deadline, undefined, "write"),
      );
      if (!succeeded) this.#lose("its key was deleted before the release");
      return succeeded && this.#endsWithKey;
    } catch (error) {
      this.#failure = error as Error;
      this.#lose(`no member confirmed that it was held until the release: ${this.#failure.message}`);
      return false;
    }
  }
}
