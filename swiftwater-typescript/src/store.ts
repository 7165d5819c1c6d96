import { Refused } from "./errors.js";
import { encodeRead, type Listing, list, type RangeOptions, type ReadOptions } from "./listing.js";
import type { Transport } from "./transport.js";
import * as txn from "./txn.js";
import type { Data, Entry, Keys, NewValue, Value, WireValue } from "./values.js";
import { bounds, bytes, decodeValue, encodeBytes, encodeKeys, only } from "./values.js";
import type { CallOptions } from "./waiting.js";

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

type Answer = { value?: WireValue; previous?: WireValue; length: number; revision: number };
type Answers = { succeeded: boolean; revision: number; results: Partial<Record<string, Answer>>[] };

/** The calls on keys. */
export class Store {
  readonly #transport: Transport;
  /** By key, the end of this client's latest increment. */
  readonly #increments = new Map<string, Promise<unknown>>();

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** The value, or undefined for a missing key. */
  async get(key: Data, options?: ReadOptions): Promise<Value | undefined> {
    return decodeValue((await this.#read<Answer>("get", { key: encodeBytes(key) }, options)).value);
  }

  /** Like `get`, with the key's revisions and lease. */
  async entry(key: Data, options?: ReadOptions): Promise<Entry | undefined> {
    return (await this.range(only(key), options))[0];
  }

  async exists(key: Data, options?: ReadOptions): Promise<boolean> {
    return (await this.count(only(key), options)) > 0;
  }

  /** The number of bytes or items; 0 for a missing key. */
  async length(key: Data, options?: ReadOptions): Promise<number> {
    return (await this.#read<Answer>("strlen", { key: encodeBytes(key) }, options)).length;
  }

  /** Stores text, bytes or a list of strings, and returns the revision. */
  async set(key: Data, value: NewValue, options?: txn.Expiry & CallOptions): Promise<number> {
    return (await this.#transport.write<Answer>("/v1/kv/set", txn.set(key, value, options).set, options)).revision;
  }

  /** Returns whether it stored the value. */
  async setIfAbsent(key: Data, value: NewValue, options?: txn.Expiry & CallOptions): Promise<boolean> {
    return (await this.transact([txn.set(key, value, options)], { when: [txn.absent(key)], signal: options?.signal })).succeeded;
  }

  /** Returns the value that the key had. */
  async delete(key: Data, options?: CallOptions): Promise<Value | undefined> {
    return decodeValue((await this.#transport.write<Answer>("/v1/kv/delete", txn.delete(key).delete, options)).previous);
  }

  /** Appends to text or bytes, creating the key if needed. Returns the new length in bytes. */
  async append(key: Data, suffix: Data, options?: CallOptions): Promise<number> {
    return (await this.#transport.write<Answer>("/v1/kv/append", txn.append(key, suffix).append, options)).length;
  }

  /** Appends to a list, creating the key if needed. Returns the new length. */
  async appendItem(key: Data, item: string, options?: CallOptions): Promise<number> {
    return (await this.#transport.write<Answer>("/v1/kv/append", txn.appendItem(key, item).append, options)).length;
  }

  /** Atomically adds to a number that is stored as decimal text, and returns the sum. A missing key is 0. The lease is kept. */
  async increment(key: Data, by = 1, options: CallOptions = {}): Promise<number> {
    if (!Number.isSafeInteger(by)) throw new RangeError(`by must be an integer, not ${by}`);
    const name = bytes(key).toString("latin1");
    const retry = this.#transport.retry(options);
    // One client's increments take turns, since all but one of them would fail their condition.
    const earlier = this.#increments.get(name) ?? Promise.resolve();
    const sum = retry.wait(earlier).then(async () => {
      for (;;) {
        retry.check();
        const entry = await this.entry(key, options);
        const text = entry?.value ?? "0";
        const next = typeof text === "string" && /^-?\d+$/.test(text) ? Number(BigInt(text) + BigInt(by)) : NaN;
        if (!Number.isSafeInteger(next)) throw new Refused(`${key} is not an integer, or the sum exceeds 53 bits`, "FAILED_PRECONDITION");
        const when = [txn.revision(key, "==", entry?.revision ?? 0)];
        if ((await this.transact([txn.set(key, String(next), { lease: entry?.lease })], { ...options, when })).succeeded) return next;
      }
    });
    const end = Promise.allSettled([earlier, sum]).then(() => {
      if (this.#increments.get(name) === end) this.#increments.delete(name);
    });
    this.#increments.set(name, end);
    return sum;
  }

  async keys(keys: Keys = "", options?: RangeOptions): Promise<string[]> {
    return (await this.range(keys, { ...options, keysOnly: true })).map((entry) => entry.key);
  }

  range(keys: Keys = "", options?: RangeOptions): Promise<Listing> {
    return list(this.#transport, keys, options);
  }

  async count(keys: Keys = "", options?: ReadOptions): Promise<number> {
    return (await this.#read<{ count: number }>("range", { ...encodeKeys(keys), count_only: true }, options)).count;
  }

  /**
   * Deletes the keys in one revision, and returns their number. It throws `OutcomeUnknown` if its member fails meanwhile, and `TypeError`
   * for an empty prefix or bound.
   */
  async deleteRange(keys: Keys, options?: CallOptions): Promise<number> {
    const given = typeof keys === "object" && !(keys instanceof Uint8Array) ? [keys.start, keys.end] : [keys];
    if (given.some((each) => each?.length === 0)) {
      throw new TypeError("the prefix, start or end is empty; leave out an open bound, or call deleteAll to delete every key");
    }
    return this.#deleteRange(keys, options);
  }

  /** Like `deleteRange`, for every key. */
  deleteAll(options?: CallOptions): Promise<number> {
    return this.#deleteRange("", options);
  }

  async #deleteRange(keys: Keys, options?: CallOptions): Promise<number> {
    // In JSON, only etcd's API has this call, and it has no sessions. There, a zero byte stands for an open end.
    const { start, end } = bounds(keys);
    const encode = (bound: Buffer) => (bound.length > 0 ? bound : Buffer.of(0)).toString("base64");
    // To the native API, an end of one zero byte selects no key.
    if (end.equals(Buffer.of(0))) return 0;
    // This finds a member that works, while a retry is still safe.
    await this.#transport.call("/v1/lease/time-to-live", { id: "1" }, this.#transport.retry(options));
    const request = { key: encode(start), range_end: encode(end) };
    const answer = await this.#transport.call<{ deleted?: string }>("/v3/kv/deleterange", request, this.#transport.retry(options, "once"));
    return Number(answer.deleted ?? 0);
  }

  /** Atomically runs `operations` if all conditions in `when` hold, and else those in `otherwise`. `txn` makes both. */
  async transact(operations: readonly txn.Operation[], options: Transaction = {}): Promise<TransactionResult> {
    const request = { operations, compare: options.when, otherwise: options.otherwise };
    const { succeeded, revision, results } = await this.#transport.write<Answers>("/v1/kv/transact", request, options);
    const decode = ({ get, set, delete: deleted, append, strlen }: Answers["results"][number]) =>
      set ? revision : ((append ?? strlen)?.length ?? decodeValue(get?.value ?? deleted?.previous));
    return { succeeded, revision, results: results.map(decode) };
  }

  #read<T>(name: string, request: object, options?: ReadOptions): Promise<T> {
    return this.#transport.call(
      `/v1/kv/${name}`,
      options ? { ...request, ...encodeRead(options) } : request,
      this.#transport.retry(options),
    );
  }
}
