import { type Last, optionsOf } from "./arguments.js";
import { type AtomicOptions, atomically, type Tx } from "./atomically.js";
import { encodeRead, type Listing, list, type RangeOptions, type ReadOptions } from "./listing.js";
import type { Transport } from "./transport.js";
import * as txn from "./txn.js";
import type { Data, Entry, Keys, NewValue, Value, WireValue } from "./values.js";
import { decodeValue, encodeBytes, encodeKeys, only } from "./values.js";
import type { CallOptions } from "./waiting.js";

const READ = ["at", "consistency", "signal"] as const;

export interface Transaction extends CallOptions {
  when?: readonly txn.Condition[];
  otherwise?: readonly txn.Operation[];
}

export interface TransactionResult {
  /** All conditions held. */
  succeeded: boolean;
  revision: number;
  /** One for each operation of the branch that ran. */
  results: (Value | number | undefined)[];
}

type Answer = { value?: WireValue; previous?: WireValue; length: number; count: number; revision: number };
type Sum = { value: number };
type Result = Partial<Record<"get" | "set" | "delete" | "delete_range" | "append" | "strlen", Answer>> & { increment?: Sum };
type Answers = { succeeded: boolean; revision: number; results: Result[] };

/** The calls on keys. */
export class Store {
  readonly #transport: Transport;

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** The value, or undefined for a missing key. */
  async get(key: Data, ...rest: Last<ReadOptions>): Promise<Value | undefined> {
    const options = optionsOf("get", rest, ...READ);
    return decodeValue((await this.#read<Answer>("get", { key: encodeBytes(key) }, options)).value);
  }

  /** Like `get`, with the key's revisions and lease. */
  async entry(key: Data, ...rest: Last<ReadOptions>): Promise<Entry | undefined> {
    const options = optionsOf("entry", rest, ...READ);
    return (await this.range(only(key), options))[0];
  }

  async exists(key: Data, ...rest: Last<ReadOptions>): Promise<boolean> {
    const options = optionsOf("exists", rest, ...READ);
    return (await this.count(only(key), options)) > 0;
  }

  /** The number of bytes or items; 0 for a missing key. */
  async length(key: Data, ...rest: Last<ReadOptions>): Promise<number> {
    const options = optionsOf("length", rest, ...READ);
    return (await this.#read<Answer>("strlen", { key: encodeBytes(key) }, options)).length;
  }

  /** Stores text, bytes or a list of strings, and returns the revision. */
  async set(key: Data, value: NewValue, ...rest: Last<txn.Expiry & CallOptions>): Promise<number> {
    const { signal, ...expiry } = optionsOf("set", rest, "ttl", "lease", "signal");
    return (await this.#transport.write<Answer>("/v1/kv/set", txn.set(key, value, expiry).set, { signal })).revision;
  }

  /** Returns whether it stored the value. */
  async setIfAbsent(key: Data, value: NewValue, ...rest: Last<txn.Expiry & CallOptions>): Promise<boolean> {
    const { signal, ...expiry } = optionsOf("setIfAbsent", rest, "ttl", "lease", "signal");
    return (await this.transact([txn.set(key, value, expiry)], { when: [txn.absent(key)], signal })).succeeded;
  }

  /** Returns the value that the key had. */
  async delete(key: Data, ...rest: Last): Promise<Value | undefined> {
    const options = optionsOf("delete", rest, "signal");
    return decodeValue((await this.#transport.write<Answer>("/v1/kv/delete", txn.delete(key).delete, options)).previous);
  }

  /** Appends to text or bytes, creating the key if needed. Returns the new length in bytes. */
  async append(key: Data, suffix: Data, ...rest: Last): Promise<number> {
    const options = optionsOf("append", rest, "signal");
    return (await this.#transport.write<Answer>("/v1/kv/append", txn.append(key, suffix).append, options)).length;
  }

  /** Appends to a list, creating the key if needed. Returns the new length. */
  async appendItem(key: Data, item: string, ...rest: Last): Promise<number> {
    const options = optionsOf("appendItem", rest, "signal");
    return (await this.#transport.write<Answer>("/v1/kv/append", txn.appendItem(key, item).append, options)).length;
  }

  /**
   * Adds to a number that is stored as decimal text, and returns the sum. A missing key is 0, and expires after `ttl` if that is given.
   * An existing key keeps its lease.
   */
  async increment(key: Data, by = 1, ...rest: Last<Pick<txn.Expiry, "ttl"> & CallOptions>): Promise<number> {
    const { signal, ttl } = optionsOf("increment", rest, "ttl", "signal");
    return (await this.#transport.write<Sum>("/v1/kv/increment", txn.increment(key, by, { ttl }).increment, { signal })).value;
  }

  async keys(keys: Keys = "", ...rest: Last<RangeOptions>): Promise<string[]> {
    const options = optionsOf("keys", rest, ...READ, "limit", "keysOnly");
    return (await this.range(keys, { ...options, keysOnly: true })).map((entry) => entry.key);
  }

  async range(keys: Keys = "", ...rest: Last<RangeOptions>): Promise<Listing> {
    const options = optionsOf("range", rest, ...READ, "limit", "keysOnly");
    return list(this.#transport, keys, options);
  }

  async count(keys: Keys = "", ...rest: Last<ReadOptions>): Promise<number> {
    const options = optionsOf("count", rest, ...READ);
    return (await this.#read<{ count: number }>("range", { ...encodeKeys(keys), count_only: true }, options)).count;
  }

  /** Deletes the keys in one revision, and returns their number. It throws `TypeError` for an empty prefix or bound. */
  async deleteRange(keys: Keys, ...rest: Last): Promise<number> {
    const options = optionsOf("deleteRange", rest, "signal");
    return (await this.transact([txn.deleteRange(keys)], options)).results[0] as number;
  }

  /** Like `deleteRange`, for every key. */
  async deleteAll(...rest: Last): Promise<number> {
    const options = optionsOf("deleteAll", rest, "signal");
    return (await this.transact([{ delete_range: encodeKeys("") }], options)).results[0] as number;
  }

  /** Atomically runs `operations` if all conditions in `when` hold, and else those in `otherwise`. `txn` makes both. */
  async transact(operations: readonly txn.Operation[], ...rest: Last<Transaction>): Promise<TransactionResult> {
    const options = optionsOf("transact", rest, "when", "otherwise", "signal");
    if (!Array.isArray(operations)) throw new TypeError("transact: the first argument must be an array of operations");
    const request = { operations, compare: options.when, otherwise: options.otherwise };
    const { succeeded, revision, results } = await this.#transport.write<Answers>("/v1/kv/transact", request, options);
    const decode = ({ get, set, delete: deleted, delete_range, append, strlen, increment }: Result) =>
      set
        ? revision
        : (increment?.value ?? (append ?? strlen)?.length ?? delete_range?.count ?? decodeValue(get?.value ?? deleted?.previous));
    return { succeeded, revision, results: results.map(decode) };
  }

  /**
   * Runs `body` on one revision, and commits its writes if nothing that it read has changed. Otherwise `body` runs again, until the
   * timeout, so it should have no other effects. Returns its result.
   */
  async atomically<T>(body: (tx: Tx) => T | Promise<T>, ...rest: Last<AtomicOptions>): Promise<T> {
    return atomically(this.#transport, body, optionsOf("atomically", rest, "fence", "signal"));
  }

  #read<T>(name: string, request: object, options: ReadOptions): Promise<T> {
    return this.#transport.call(`/v1/kv/${name}`, { ...request, ...encodeRead(options) }, this.#transport.retry(options));
  }
}
