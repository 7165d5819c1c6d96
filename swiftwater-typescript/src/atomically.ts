// A transaction that retries (docs/use/transactions.md).

import { type Last, optionsOf, refuseExtra } from "./arguments.js";
import { LockLost, Refused, Unavailable } from "./errors.js";
import { type Listing, list } from "./listing.js";
import type { Transport } from "./transport.js";
import * as txn from "./txn.js";
import type { Data, Entry, Keys, NewValue, Value } from "./values.js";
import { asStored, bounds, bytes, decodeKey, encodeKeys, only, toWire } from "./values.js";
import { backoff, type CallOptions, ignore, sleep } from "./waiting.js";

export interface AtomicOptions extends CallOptions {
  /** A lock's `fence`. If it fails, the call throws `LockLost`, and does not try again. */
  fence?: txn.Condition | undefined;
}

/** The store at one revision, with the function's own writes. Nothing is written until the function returns. */
export interface Tx {
  get(key: Data): Promise<Value | undefined>;
  /** In key order. */
  range(keys?: Keys): Promise<Pair[]>;
  set(key: Data, value: NewValue, options?: txn.Expiry): void;
  delete(key: Data): void;
}

type Pair = Pick<Entry, "key" | "value">;
/** A deletion has no value. */
type Write = { operation: txn.Operation; value?: Value };
type Commit = { succeeded: boolean; results: { transact?: { succeeded: boolean } }[] };

/** One character for each byte, so that these strings compare as keys do. */
const idOf = (key: Data) => bytes(key).toString("latin1");

/** One run of the function. */
class Attempt implements Tx {
  readonly #transport: Transport;
  readonly #signal: AbortSignal | undefined;
  readonly #writes = new Map<string, Write>();
  /** They hold as long as nothing that was read has changed. */
  readonly #conditions = new Map<string, object>();
  #firstRead: Promise<Listing> | undefined;
  #pendingReads = 0;
  /** The revision can no longer be read. The attempt fails even if the function catches that error. */
  #isStale = false;
  #hasEnded = false;

  constructor(transport: Transport, signal: AbortSignal | undefined) {
    this.#transport = transport;
    this.#signal = signal;
  }

  async get(key: Data, ...rest: []): Promise<Value | undefined> {
    refuseExtra("tx.get", rest);
    const id = this.#identify(key);
    const own = this.#writes.get(id);
    if (own) return own.value === undefined ? undefined : asStored(own.value);
    const absent = txn.revision(key, "==", 0);
    const [entry] = await this.#read(only(key));
    if (!entry) this.#conditions.set(`key ${id}`, absent);
    return entry?.value;
  }

  async range(keys: Keys = "", ...rest: []): Promise<Pair[]> {
    refuseExtra("tx.range", rest);
    this.#checkOpen();
    const span = bounds(keys);
    const start = idOf(span.start);
    const end = idOf(span.end);
    const own = [...this.#writes].filter(([id]) => id >= start && (!end || id < end));
    const encoded = encodeKeys(keys);
    const listing = await this.#read(keys);
    // This finds keys that enter the range. Only each key's own condition finds its deletion.
    this.#conditions.set(`range ${JSON.stringify(encoded)}`, { ...encoded, relation: "LESS", modified: listing.revision + 1 });
    const pairs = new Map(listing.map(({ key, value }) => [idOf(key), { key, value }]));
    for (const [id, { value }] of own) {
      if (value === undefined) pairs.delete(id);
      else pairs.set(id, { key: decodeKey(toWire(Buffer.from(id, "latin1"))), value: asStored(value) });
    }
    return [...pairs].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, pair]) => pair);
  }

  set(key: Data, value: NewValue, ...rest: Last<txn.Expiry>): void {
    const expiry = optionsOf("tx.set", rest, "ttl", "lease");
    this.#writes.set(this.#identify(key), { operation: txn.set(key, value, expiry), value: asStored(value) });
  }

  delete(key: Data, ...rest: []): void {
    refuseExtra("tx.delete", rest);
    // Unlike `delete`, this operation does not send the value back.
    this.#writes.set(this.#identify(key), { operation: { delete_range: txn.delete(key).delete } });
  }

  /** Gives undefined if the function must run again. */
  async run<T>(body: (tx: Tx) => T | Promise<T>, fence?: txn.Condition): Promise<{ result: T } | undefined> {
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
    if (this.#pendingReads > 0) throw new TypeError("atomically: the function returned before its reads ended; await each of them");
    return (await this.#commit(fence)) ? { result } : undefined;
  }

  async #commit(fence?: txn.Condition): Promise<boolean> {
    const options = { signal: this.#signal };
    const operations = Array.from(this.#writes.values(), (write) => write.operation);
    const guarded = { compare: [...this.#conditions.values()], operations };
    const send = (request: object) => this.#transport.write<Commit>("/v1/kv/transact", request, options);
    // Reads of one revision are serializable without a commit.
    const isReadOnly = operations.length === 0;
    if (!fence) return isReadOnly || (await send(guarded)).succeeded;
    const { succeeded, results } = await send({ compare: [fence], operations: isReadOnly ? [] : [{ transact: guarded }] });
    if (!succeeded) throw new LockLost("the fence failed, so the transaction wrote nothing: the lock was lost or released");
    return isReadOnly || results[0]?.transact?.succeeded === true;
  }

  async #read(keys: Keys): Promise<Listing> {
    this.#pendingReads++;
    try {
      const listing = await this.#listAtRevision(keys);
      for (const { key, revision } of listing) this.#conditions.set(`key ${idOf(key)}`, txn.revision(key, "==", revision));
      return listing;
    } catch (error) {
      if (error instanceof Refused && error.code === "OUT_OF_RANGE") this.#isStale = true;
      throw error;
    } finally {
      this.#pendingReads--;
    }
  }

  /** The first read that succeeds is linearizable, and chooses the revision. Concurrent reads wait for it. */
  async #listAtRevision(keys: Keys): Promise<Listing> {
    const signal = this.#signal;
    while (this.#firstRead) {
      const first = await this.#firstRead.catch(ignore);
      if (!first) continue;
      const listing = await list(this.#transport, keys, { at: first.revision, signal });
      if (listing.clusterId !== first.clusterId) throw new Refused("the store was wiped, restored or rebuilt", "OUT_OF_RANGE");
      return listing;
    }
    this.#firstRead = list(this.#transport, keys, { signal }).catch((error) => {
      this.#firstRead = undefined;
      throw error;
    });
    return this.#firstRead;
  }

  #identify(key: Data): string {
    this.#checkOpen();
    const id = idOf(key);
    if (!id) throw new Refused("the key is empty", "INVALID_ARGUMENT");
    return id;
  }

  #checkOpen(): void {
    if (this.#hasEnded) throw new TypeError("the transaction has ended: use tx only inside its function, and await what uses it");
  }
}

export async function atomically<T>(transport: Transport, body: (tx: Tx) => T | Promise<T>, { fence, signal }: AtomicOptions): Promise<T> {
  if (typeof body !== "function") throw new TypeError("atomically: the first argument must be a function");
  // Each call has the whole timeout, since a commit that is cut short has an unknown outcome.
  const deadline = performance.now() + transport.timeout;
  for (let runs = 1; ; runs++) {
    signal?.throwIfAborted();
    transport.closing.throwIfAborted();
    const committed = await new Attempt(transport, signal).run(body, fence);
    if (committed) return committed.result;
    await sleep(Math.min(Math.random() * backoff(runs), deadline - performance.now()), signal);
    if (performance.now() >= deadline) {
      throw new Unavailable(`the transaction conflicted with other writes in all ${runs} runs; read fewer keys, or raise timeout`);
    }
  }
}
