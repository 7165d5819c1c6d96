// A transaction that retries (docs/use/transactions.md).

import { checkKeyList, type Last, optionsOf, refuseExtra } from "./arguments.js";
import { endOfTurn, now } from "./clock.js";
import { add, encodeIncrement, type IncrementOptions } from "./counter.js";
import { LockLost, Refused, Unavailable } from "./errors.js";
import { encodeExpiry, type SetOptions, type WireExpiry } from "./expiry.js";
import type { Input } from "./formats.js";
import type { Page } from "./listing.js";
import type { Namespace } from "./namespace.js";
import type { Payload, PutOptions, Queue } from "./queue.js";
import { Snapshot } from "./snapshot.js";
import { encodeCondition, TRANSACT, writeTransaction } from "./transact.js";
import type { Transport } from "./transport.js";
import { type Condition, put } from "./txn.js";
import type { Data, Entry, Keys, TextKeys, Value, WireValue } from "./values.js";
import { asStored, asText, bounds, bytes, decodeKey, encodeBytes, encodeKeys, textKeys, toWire } from "./values.js";
import { backoff, type CallOptions, sleep } from "./waiting.js";

export interface AtomicOptions extends CallOptions {
  /** A lock's `fence`. If it fails, the call throws `LockLost`, and does not try again. */
  fence?: Condition | undefined;
}

/** The store at one revision, with the function's own writes. Nothing is written until the function returns. */
export interface Tx<V = Value> {
  get(key: Data): Promise<V | undefined>;
  getMany(keys: readonly Data[]): Promise<(V | undefined)[]>;
  /** In key order. With a `limit`, changes after the last key that it returns are no conflict. */
  range(keys?: Keys, options?: Page): Promise<Pair<V>[]>;
  set(key: Data, value: Input<V>, options?: SetOptions): void;
  delete(key: Data): void;
  /** Reads a counter, and writes the sum, which it returns. An existing key keeps its lease. */
  increment(key: Data, by?: number, options?: IncrementOptions): Promise<number>;
  /** Adds a job when the transaction commits. The queue may be of any scope of the same client. */
  put<P, W>(queue: Queue<P, W>, payload: Payload<P>, options?: PutOptions): void;
}

type Pair<V> = Pick<Entry<V>, "key" | "value">;
/** A deletion has no value. */
type Write = { value?: WireValue; expiry?: WireExpiry };
type Commit = { succeeded: boolean; results: { transact?: { succeeded: boolean } }[] };

/** One character for each byte, so that these strings compare as keys do. */
const idOf = (key: Data) => bytes(key).toString("latin1");
const keyOf = (id: string) => asText(Buffer.from(id, "latin1"));

/** One run of the function. */
class Attempt<V> implements Tx<V> {
  readonly #transport: Transport;
  readonly #space: Namespace<V>;
  readonly #options: CallOptions;
  readonly #snapshot: Snapshot;
  readonly #writes = new Map<string, Write>();
  /** The steps of queues, which follow the writes. */
  readonly #jobSteps: object[];
  /** They hold as long as nothing that was read has changed. */
  readonly #conditions = new Map<string, object>();
  #pendingReads = 0;
  /** The revision can no longer be read. The attempt fails even if the function catches that error. */
  #isStale = false;
  #hasEnded = false;
  #wasUsedLate = false;

  constructor(transport: Transport, space: Namespace<V>, options: CallOptions, finish?: object) {
    this.#jobSteps = finish ? [finish] : [];
    this.#transport = transport;
    this.#space = space;
    this.#options = options;
    this.#snapshot = new Snapshot(transport, options);
  }

  async get(key: Data, ...rest: []): Promise<V | undefined> {
    refuseExtra("tx.get", rest);
    const id = this.#identify(key);
    const own = this.#writes.get(id);
    return this.#space.decode(key, own ? asStored(own.value) : await this.#readKey(id));
  }

  async getMany(keys: readonly Data[], ...rest: []): Promise<(V | undefined)[]> {
    refuseExtra("tx.getMany", rest);
    checkKeyList("tx.getMany", keys);
    return Promise.all(keys.map((key) => this.get(key)));
  }

  async range(keys: Keys = "", ...rest: Last<Page>): Promise<Pair<V>[]> {
    const options = optionsOf("tx.range", rest, "limit", "startAfter");
    this.#checkOpen();
    const limit = options.limit || Infinity;
    const span = bounds(this.#space.keys(textKeys(keys)));
    const afterStart = options.startAfter === undefined ? "" : `${idOf(this.#space.key(options.startAfter))}\0`;
    const start = afterStart > idOf(span.start) ? afterStart : idOf(span.start);
    const end = idOf(span.end);
    const own = [...this.#writes].filter(([id]) => id >= start && (!end || id < end));
    const deletions = own.filter(([, write]) => !write.value).length;
    const entries = await this.#track(this.#snapshot.list({ start: keyOf(start), end: keyOf(end) }, { limit: limit + deletions }));
    const stored = new Map(entries.map((entry) => [idOf(decodeKey(entry.key)), entry]));
    const values = new Map(Array.from(stored, ([id, entry]) => [id, entry.value]));
    for (const [id, write] of own) values.set(id, asStored(write.value));
    const ids = [...values.keys()].filter((id) => values.get(id)).sort();
    const seenEnd = ids.length >= limit ? `${ids[limit - 1]}\0` : end;
    this.#guardRange({ start: keyOf(start), end: keyOf(seenEnd) });
    for (const [id, entry] of stored) if (!seenEnd || id < seenEnd) this.#guardKey(id, entry.revision);
    return ids.slice(0, limit).map((id) => {
      const key = this.#space.relative(toWire(Buffer.from(id, "latin1")));
      return { key, value: this.#space.decode(key, values.get(id)) as V };
    });
  }

  set(key: Data, value: Input<V>, ...rest: Last<SetOptions>): void {
    const options = optionsOf("tx.set", rest, "ttl", "lease", "keepTtl");
    const id = this.#identify(key);
    const own = this.#writes.get(id);
    // The commit has one operation for each key, so an expiry that is kept comes from the function's own earlier write.
    const expiry = encodeExpiry({ ...options, keepTtl: options.keepTtl && !own });
    this.#writes.set(id, { value: this.#space.encode(value), expiry: (options.keepTtl && own?.expiry) || expiry });
  }

  delete(key: Data, ...rest: []): void {
    refuseExtra("tx.delete", rest);
    this.#writes.set(this.#identify(key), {});
  }

  async increment(key: Data, by = 1, ...rest: Last<IncrementOptions>): Promise<number> {
    const increment = encodeIncrement(by, optionsOf("tx.increment", rest, "ttl", "min", "max"));
    const id = this.#identify(key);
    const stored = this.#writes.has(id) ? undefined : await this.#readKey(id);
    this.#checkOpen();
    // Another increment may have written the key during the read.
    const { value, expiry } = this.#writes.get(id) ?? { value: stored, expiry: { keep_lease: true } };
    const sum = add(keyOf(id), asStored(value), increment);
    this.#writes.set(id, { value: { data: String(sum) }, expiry: value ? expiry : { ttl_ms: increment.ttl_ms } });
    return sum;
  }

  put<P, W>(queue: Queue<P, W>, payload: Payload<P>, ...rest: Last<PutOptions>): void {
    this.#checkOpen();
    this.#jobSteps.push(put(queue, payload, ...rest));
  }

  /** Gives undefined if the function must run again. */
  async run<T>(body: (tx: Tx<V>) => T | Promise<T>, fence?: object): Promise<{ result: T } | undefined> {
    let result: T;
    try {
      result = await body(this);
    } catch (error) {
      if (this.#isStale) return undefined;
      throw error;
    } finally {
      this.#hasEnded = true;
    }
    if (this.#isStale) return undefined;
    const wasReading = this.#pendingReads > 0;
    // One response ends many reads. The code that awaits another of them, and then writes, may not have run yet.
    await endOfTurn();
    if (wasReading || this.#wasUsedLate)
      throw new TypeError("atomically: the function returned before its reads ended; await each of them");
    return (await this.#commit(fence)) ? { result } : undefined;
  }

  async #commit(fence?: object): Promise<boolean> {
    const transport = this.#transport;
    // Reads of one revision are serializable without a commit.
    const isReadOnly = this.#writes.size === 0 && this.#jobSteps.length === 0;
    if (isReadOnly && !fence) return true;
    const operations = Array.from(this.#writes, ([id, { value, expiry }]) => {
      const key = encodeBytes(keyOf(id));
      // Unlike `delete`, `delete_range` does not send the value back.
      return value ? { set: { key, value, ...expiry } } : { delete_range: { key } };
    });
    const guarded = { compare: [...this.#conditions.values()], operations: [...operations, ...this.#jobSteps] };
    if (!fence) return (await writeTransaction<Commit>(transport, guarded, this.#options)).succeeded;
    const { succeeded, results } = isReadOnly
      ? await transport.read<Commit>(TRANSACT, { compare: [fence] }, transport.retry(this.#options))
      : await writeTransaction<Commit>(transport, { compare: [fence], operations: [{ transact: guarded }] }, this.#options);
    if (!succeeded) throw new LockLost("the fence failed, so the transaction wrote nothing: the lock was lost or released");
    return isReadOnly || results[0]?.transact?.succeeded === true;
  }

  async #readKey(id: string): Promise<WireValue | undefined> {
    const entry = await this.#track(this.#snapshot.get(keyOf(id)));
    this.#guardKey(id, entry?.revision ?? 0);
    return entry?.value;
  }

  async #track<T>(read: Promise<T>): Promise<T> {
    this.#pendingReads++;
    try {
      return await read;
    } catch (error) {
      if (error instanceof Refused && error.code === "OUT_OF_RANGE") this.#isStale = true;
      throw error;
    } finally {
      this.#pendingReads--;
    }
  }

  #guardKey(id: string, revision: number): void {
    this.#conditions.set(`key ${id}`, { key: encodeBytes(keyOf(id)), modified: revision });
  }

  /** This finds keys that enter the range. Only each key's own condition finds its deletion. */
  #guardRange(keys: TextKeys): void {
    this.#conditions.set(`range ${JSON.stringify(keys)}`, { ...encodeKeys(keys), relation: "LESS", modified: this.#snapshot.revision + 1 });
  }

  #identify(key: Data): string {
    this.#checkOpen();
    const id = idOf(this.#space.key(key));
    if (!id) throw new Refused("the key is empty", "INVALID_ARGUMENT");
    return id;
  }

  #checkOpen(): void {
    if (!this.#hasEnded) return;
    this.#wasUsedLate = true;
    throw new TypeError("the transaction has ended: use tx only inside its function, and await what uses it");
  }
}

/** `finish` is a step that ends a job with the same commit. */
export async function atomically<V, T>(
  transport: Transport,
  space: Namespace<V>,
  body: (tx: Tx<V>) => T | Promise<T>,
  { fence, ...options }: AtomicOptions,
  finish?: object,
): Promise<T> {
  if (typeof body !== "function") throw new TypeError("atomically: the first argument must be a function");
  const condition = fence && encodeCondition(space, fence);
  // Each call has the whole timeout, since a commit that is cut short has an unknown outcome.
  const deadline = now() + transport.timeoutOf(options);
  for (let runs = 1; ; runs++) {
    options.signal?.throwIfAborted();
    transport.closing.throwIfAborted();
    const committed = await new Attempt(transport, space, options, finish).run(body, condition);
    if (committed) return committed.result;
    await sleep(Math.min(Math.random() * backoff(runs), deadline - now()), options.signal, transport.closing);
    if (now() >= deadline) {
      throw new Unavailable(`the transaction conflicted with other writes in all ${runs} runs; read fewer keys, or raise timeout`);
    }
  }
}
