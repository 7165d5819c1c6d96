import { Lease } from "./lease.js";
import { type Lock, type LockOptions, Waiter } from "./lock.js";
import { type Registration, register } from "./registration.js";
import { environment, type Settings } from "./settings.js";
import { Store } from "./store.js";
import { Transport } from "./transport.js";
import type { Data, NewValue, Value } from "./values.js";
import { LiveView, observe, type View, type ViewOptions } from "./view.js";
import type { CallOptions } from "./waiting.js";
import { type Watch, type Watched, type WatchOptions, watch } from "./watch.js";

/** A client of one cluster. All durations are in seconds. An idle client does not keep the process alive. */
export class Client extends Store {
  readonly #transport: Transport;

  /** `endpoints` lists the members, as in "n1:7401,n2:7401". Without it, the command line's environment variables are the defaults. */
  constructor(endpoints?: string | readonly string[], settings: Settings = {}) {
    if (typeof endpoints === "object" && !Array.isArray(endpoints)) throw new TypeError("the endpoints come first, and may be undefined");
    const transport = new Transport(endpoints ?? environment().endpoints, { ...(endpoints ? {} : environment()), ...settings });
    super(transport);
    this.#transport = transport;
  }

  /** Ends all calls and watches, and revokes the leases, locks and registrations. In an outage, it gives up after five seconds. */
  close(): Promise<void> {
    return this.#transport.close();
  }

  /** Watches a prefix, or `{ key }`. By default it reports the changes after the promise resolves. */
  watch(keys: Watched = "", options: WatchOptions = {}): Promise<Watch> {
    return watch(this.#transport, keys, options);
  }

  /** A read-only map of the keys under a prefix, which follows their changes. */
  view(prefix: Data, options: ViewOptions = {}): Promise<View> {
    return LiveView.open(this.#transport, prefix, options);
  }

  /** Grants a lease, and keeps it alive. */
  lease(ttl = 10, options?: CallOptions): Promise<Lease> {
    return Lease.grant(this.#transport, ttl, options?.signal);
  }

  /** Sets a key that exists while this process runs. It returns after an outage, a lost lease or a deletion. */
  register(key: Data, value: NewValue, ttl = 10, options: CallOptions = {}): Promise<Registration> {
    return register(this.#transport, key, value, ttl, options);
  }

  /** Waits for a lock, in order of arrival. Locks are not reentrant. The signal ends only the wait. */
  async lock(name: string, options: LockOptions = {}): Promise<Lock> {
    return new Waiter(this.#transport, name, options).acquire();
  }

  /** Runs `block` with the lock, and then releases it. Throws `LockLost` if the lock was lost meanwhile. */
  async withLock<T>(name: string, block: (lock: Lock) => T | Promise<T>, options?: LockOptions): Promise<T> {
    const lock = await this.lock(name, options);
    let result: T;
    try {
      lock.check();
      result = await block(lock);
    } catch (error) {
      // Node's own calls wrap the reason of an aborted signal.
      throw lock.lost.aborted && (error as Error)?.cause === lock.lost.reason ? lock.lost.reason : error;
    } finally {
      await lock.release();
    }
    lock.lost.throwIfAborted();
    return result;
  }

  /** Waits to become the leader, and publishes `value` until the lock is released. */
  campaign(name: string, value: NewValue, options?: LockOptions): Promise<Lock> {
    return this.lock(name, { ...options, value });
  }

  /** The current leader's value and each later one, with undefined for nobody. */
  observe(name: string, options: CallOptions = {}): AsyncGenerator<Value | undefined, void> {
    return observe(this.#transport, name, options);
  }
}
