import { type Last, optionsOf } from "./arguments.js";
import { Lease } from "./lease.js";
import { type Lock, type LockOptions, Waiter } from "./lock.js";
import { type Registration, register } from "./registration.js";
import { environment, type Settings } from "./settings.js";
import { Store } from "./store.js";
import { CLEANUP_LIMIT, Transport } from "./transport.js";
import type { Data, NewValue, Value } from "./values.js";
import { LiveView, observe, type View, type ViewOptions } from "./view.js";
import { ignore, within } from "./waiting.js";
import { type Watch, type Watched, type WatchOptions, watch } from "./watch.js";

const LOCK = ["wait", "ttl", "value", "signal"] as const;

/** A client of one cluster. All durations are in seconds. An idle client does not keep the process alive. */
export class Client extends Store {
  readonly #transport: Transport;

  /** `endpoints` lists the members, as in "n1:7401,n2:7401". Without it, the command line's environment variables are the defaults. */
  constructor(endpoints?: string | readonly string[], ...rest: Last<Settings>) {
    if (typeof endpoints === "object" && !Array.isArray(endpoints)) throw new TypeError("the endpoints come first, and may be undefined");
    const settings = optionsOf("Client", rest, "timeout", "ca", "cert", "key", "user", "password", "token", "onWarning");
    const transport = new Transport(endpoints ?? environment().endpoints, { ...(endpoints ? {} : environment()), ...settings });
    super(transport);
    this.#transport = transport;
  }

  /** Ends all calls and watches, and revokes the leases, locks and registrations. In an outage, it gives up after five seconds. */
  close(): Promise<void> {
    return this.#transport.close();
  }

  /** Watches a prefix, or `{ key }`. By default it reports the changes after the promise resolves. */
  async watch(keys: Watched = "", ...rest: Last<WatchOptions>): Promise<Watch> {
    const options = optionsOf("watch", rest, "fromRevision", "after", "withPrevious", "signal");
    return watch(this.#transport, keys, options);
  }

  /** A read-only map of the keys under a prefix, which follows their changes. */
  async view(prefix: Data, ...rest: Last<ViewOptions>): Promise<View> {
    const options = optionsOf("view", rest, "onChange", "signal");
    return LiveView.open(this.#transport, prefix, options);
  }

  /** Grants a lease, and keeps it alive. */
  async lease(ttl = 10, ...rest: Last): Promise<Lease> {
    const options = optionsOf("lease", rest, "signal");
    return Lease.grant(this.#transport, ttl, options.signal);
  }

  /** Sets a key that exists while this process runs. It returns after an outage, a lost lease or a deletion. */
  async register(key: Data, value: NewValue, ttl = 10, ...rest: Last): Promise<Registration> {
    const options = optionsOf("register", rest, "signal");
    return register(this.#transport, key, value, ttl, options);
  }

  /** Waits for a lock, in order of arrival. Locks are not reentrant. The signal ends only the wait. */
  async lock(name: string, ...rest: Last<LockOptions>): Promise<Lock> {
    const options = optionsOf("lock", rest, ...LOCK);
    return new Waiter(this.#transport, name, options).acquire();
  }

  /** Runs `block` with the lock, and then releases it. Throws `LockLost` if the lock was lost, or no member confirms the release. */
  async withLock<T>(name: string, block: (lock: Lock) => T | Promise<T>, ...rest: Last<LockOptions>): Promise<T> {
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
    // A release that fails aborts `lost`.
    await lock.release().catch(ignore);
    lock.lost.throwIfAborted();
    return result;
  }

  /** Waits to become the leader, and publishes `value` until the lock is released. */
  async campaign(name: string, value: NewValue, ...rest: Last<Omit<LockOptions, "value">>): Promise<Lock> {
    const options = optionsOf("campaign", rest, "wait", "ttl", "signal");
    return this.lock(name, { ...options, value });
  }

  /** The current leader's value and each later one, with undefined for nobody. */
  observe(name: string, ...rest: Last): AsyncGenerator<Value | undefined, void> {
    if (typeof name !== "string" || !name) throw new TypeError("an election needs a name");
    const options = optionsOf("observe", rest, "signal");
    return observe(this.#transport, name, options);
  }
}
