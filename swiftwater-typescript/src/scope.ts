import { CALL, type Last, optionsOf } from "./arguments.js";
import { FORMATS, type Input } from "./formats.js";
import { Lease } from "./lease.js";
import type { Lock, LockOptions } from "./lock.js";
import type { Namespace } from "./namespace.js";
import { Queue, type QueueOptions } from "./queue.js";
import { type Registration, register } from "./registration.js";
import { Store } from "./store.js";
import { CLEANUP_LIMIT, type Transport } from "./transport.js";
import type { Data, Value } from "./values.js";
import { LiveView, observe, type View, type ViewOptions } from "./view.js";
import { Waiter } from "./waiter.js";
import { ignore, within } from "./waiting.js";
import { type Watch, type Watched, type WatchOptions, watch } from "./watch.js";

const LOCK = ["wait", "ttl", "value", ...CALL] as const;

export interface ScopeOptions {
  /** How the scope stores its values. The default is as in its parent. */
  values?: keyof typeof FORMATS | undefined;
}

/** The keys under a prefix, with values of type `V`. Keys and lock names are relative to the prefix, and no call reaches beyond it. */
export class Scope<V = Value> extends Store<V> {
  readonly #transport: Transport;
  readonly #space: Namespace<V>;

  /** @internal */
  constructor(transport: Transport, space: Namespace<V>) {
    super(transport, space);
    this.#transport = transport;
    this.#space = space;
  }

  /** A scope inside this one, on the same connection. For JSON, `T` is not checked against the stored values. */
  scope(prefix: Data, options?: { values?: undefined }): Scope<V>;
  scope(prefix: Data, options: { values: "bytes" }): Scope<Buffer>;
  scope(prefix: Data, options: { values: "text" }): Scope<string>;
  scope<T = unknown>(prefix: Data, options: { values: "json" }): Scope<T>;
  scope(prefix: Data, ...rest: Last<ScopeOptions>): unknown {
    const { values } = optionsOf("scope", rest, "values");
    return new Scope(this.#transport, this.#space.nested(prefix, values && FORMATS[values]));
  }

  /** Watches a prefix, or `{ key }`. By default it reports the changes after the promise resolves. */
  async watch(keys: Watched = "", ...rest: Last<WatchOptions>): Promise<Watch<V>> {
    const options = optionsOf("watch", rest, "fromRevision", "after", "withPrevious", ...CALL);
    return watch(this.#transport, this.#space, keys, options);
  }

  /** A read-only map of the keys under a prefix, which follows their changes. */
  async view(prefix: Data = "", ...rest: Last<ViewOptions<V>>): Promise<View<V>> {
    const options = optionsOf("view", rest, "onChange", ...CALL);
    return LiveView.open(this.#transport, this.#space, prefix, options);
  }

  /** Grants a lease, and keeps it alive. */
  async lease(ttl = 10, ...rest: Last): Promise<Lease> {
    const options = optionsOf("lease", rest, ...CALL);
    return Lease.grant(this.#transport, ttl, options);
  }

  /** Sets a key that exists while this process runs. It returns after an outage, a lost lease or a deletion. */
  async register(key: Data, value: Input<V>, ttl = 10, ...rest: Last): Promise<Registration> {
    const options = optionsOf("register", rest, ...CALL);
    return register(this.#transport, this.#space.key(key), this.#space.encode(value), ttl, options);
  }

  /** A work queue, whose keys are under `name/`. Payloads are stored as this scope's values. `P` is not checked against them. */
  queue<P extends V = V>(name: Data, ...rest: Last<QueueOptions>): Queue<P, V> {
    return new Queue(this.#transport, this.#space, name, optionsOf("queue", rest, "attempts", "backoff", "limit", "keep"));
  }

  /** Waits for a lock, in order of arrival. Locks are not reentrant. The signal ends only the wait. */
  async lock(name: string, ...rest: Last<LockOptions<V>>): Promise<Lock> {
    const options = optionsOf("lock", rest, ...LOCK);
    return new Waiter(this.#transport, this.#space, name, options).acquire();
  }

  /** Runs `block` with the lock, and then releases it. Throws `LockLost` if the lock was lost, or no member confirms the release. */
  async withLock<T>(name: string, block: (lock: Lock) => T | Promise<T>, ...rest: Last<LockOptions<V>>): Promise<T> {
    if (typeof block !== "function") throw new TypeError("withLock: the second argument must be a function; the options come last");
    const options = optionsOf("withLock", rest, ...LOCK);
    const lock = await this.lock(name, options);
    let result: T;
    try {
      lock.check();
      result = await block(lock);
    } catch (error) {
      // Node's own calls wrap the reason of an aborted signal.
      const reason = lock.lost.aborted && (error as Error)?.cause === lock.lost.reason ? lock.lost.reason : error;
      await within(lock.release().catch(ignore), CLEANUP_LIMIT);
      throw reason;
    }
    await lock[Symbol.asyncDispose]();
    return result;
  }

  /** Waits to become the leader, and publishes `value` until the lock is released. */
  async campaign(name: string, value: Input<V>, ...rest: Last<Omit<LockOptions, "value">>): Promise<Lock> {
    const options = optionsOf("campaign", rest, "wait", "ttl", ...CALL);
    return new Waiter(this.#transport, this.#space, name, { ...options, value }).acquire();
  }

  /** The current leader's value and each later one, with undefined for nobody. */
  observe(name: string, ...rest: Last): AsyncGenerator<V | undefined, void> {
    if (typeof name !== "string" || !name) throw new TypeError("an election needs a name");
    const options = optionsOf("observe", rest, ...CALL);
    return observe(this.#transport, this.#space, name, options);
  }
}
