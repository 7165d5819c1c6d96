import { Compacted, StoreReplaced } from "./errors.js";
import { type Listing, list, type Position } from "./listing.js";
import { type Namespace, setDecoded } from "./namespace.js";
import { Retry } from "./retry.js";
import type { Transport } from "./transport.js";
import { bytes, type Data, only, type Value, type WireEntry, type WireValue } from "./values.js";
import { backoff, type CallOptions, childOf, sleep } from "./waiting.js";

// The path contains the key, at three characters a byte, and a member accepts 16 KiB of headers.
const LONGEST_KEY = 4 << 10;

/** The effect of one revision on one key. */
export interface Change<V = Value> {
  key: string;
  /** Undefined after a deletion. Reading it throws `InvalidValue` if it does not have the scope's format. */
  value: V | undefined;
  revision: number;
  /** The revision that created the key; 0 after a deletion. */
  created: number;
  /** Needs `withPrevious`. */
  previous?: V | undefined;
}

export interface WatchOptions extends CallOptions {
  fromRevision?: number;
  /** Continues a result of `range`. */
  after?: Listing<unknown>;
  withPrevious?: boolean;
}

/** Changes in order, each once, through failovers and outages of any length. The iteration may throw `Compacted`. */
export interface Watch<V = Value> extends AsyncIterableIterator<Change<V>> {
  /** Ends the iteration, as leaving a `for await` loop does. */
  close(): void;
  [Symbol.asyncDispose](): Promise<void>;
}

/** A prefix, or one key. */
export type Watched = Data | { key: Data };

export type WireChange = Omit<WireEntry, "created"> & { created?: number; previous?: WireValue };
type Message = { revision: number; changes?: WireChange[]; compacted_revision?: number; cluster_id: string };
/** The revisions that a message completes. With them, the watch has had all changes up to and including `through`. */
type Batch = { complete: WireChange[][]; through: number };
type Following = Omit<WatchOptions, "after"> & { after?: Position; signal: AbortSignal; first?: Retry; onBreak?: () => Promise<void> };

/** Parses server-sent events, as members write them. */
export async function* messages<T>(chunks: AsyncIterable<string>): AsyncGenerator<T> {
  let rest = "";
  for await (const chunk of chunks) {
    const lines = chunk.split("\n");
    lines[0] = rest + lines[0];
    rest = lines.pop() as string;
    for (const line of lines) if (line.startsWith("data:")) yield JSON.parse(line.slice(5));
  }
}

function decodeChange<V>(space: Namespace<V>, wire: WireChange): Change<V> {
  const key = space.relative(wire.key);
  const change: Change<V> = { key, value: undefined, revision: wire.revision, created: wire.created ?? 0, previous: undefined };
  if (wire.value) setDecoded(change, "value", () => space.decode(key, wire.value));
  if (wire.previous) setDecoded(change, "previous", () => space.decode(key, wire.previous));
  return change;
}

/** Yields a batch for each message. `first` limits the calls until the first message. */
export async function* revisions(transport: Transport, keys: Watched, options: Following): AsyncGenerator<Batch, never> {
  const { after, signal, withPrevious = false } = options;
  const isKey = typeof keys === "object" && "key" in keys;
  const escaped = bytes(isKey ? keys.key : keys)
    .toString("hex")
    .replace(/../g, "%$&");
  if (escaped.length > 3 * LONGEST_KEY) throw new RangeError("a watched key or prefix may have at most 4 KiB: watch a shorter prefix");
  const path = `/v1/kv/watch?${isKey ? "key" : "prefix"}=${escaped}&previous=${withPrevious}`;
  let { first } = options;
  let clusterId = after?.clusterId;
  // Invariant: all changes before `from` have been yielded, and no others.
  let from = after ? after.revision + 1 : (options.fromRevision ?? 0);
  for (let breaks = 0; ; breaks++) {
    const chunks = await transport.call<AsyncIterable<string>>(`${path}&from=${from}`, undefined, first ?? new Retry(Infinity, signal));
    // A watch can resume only between revisions, so the parts of a large one wait here.
    const pending = new Map<number, WireChange[]>();
    for await (const message of messages<Message>(chunks)) {
      clusterId ??= message.cluster_id;
      if (message.cluster_id !== clusterId) {
        throw new StoreReplaced("the store was wiped, restored or rebuilt: read the keys again, and start a new watch");
      }
      if (message.compacted_revision) {
        throw new Compacted(`revision ${from} is compacted: read the keys again, and start a new watch`, message.compacted_revision);
      }
      for (const change of message.changes ?? []) {
        const changes = pending.get(change.revision) ?? [];
        changes.push(change);
        pending.set(change.revision, changes);
      }
      const complete = [...pending].filter(([revision]) => revision <= message.revision);
      for (const [revision] of complete) pending.delete(revision);
      from = Math.max(from, message.revision + 1);
      first = undefined;
      breaks = 0;
      yield { complete: complete.map(([, changes]) => changes), through: from - 1 };
    }
    await options.onBreak?.();
    await sleep(backoff(breaks), signal);
  }
}

/** Resolves once the watch has begun, so that it misses no later write. */
export async function watch<V>(transport: Transport, space: Namespace<V>, keys: Watched, options: WatchOptions): Promise<Watch<V>> {
  if (options.after && options.fromRevision) throw new TypeError("watch: give either after or fromRevision");
  const isObject = typeof keys === "object" && !(keys instanceof Uint8Array);
  if (isObject && Object.keys(keys ?? {}).join() !== "key") {
    throw new TypeError("watch: the first argument must be a prefix or { key }; the options come second");
  }
  const stored = isObject ? { key: space.key(keys.key) } : space.key(keys);
  const retry = transport.retry(options);
  const scope = childOf(options.signal, transport.closing);
  retry.signal = scope.signal;
  const source = revisions(transport, stored, { ...options, signal: scope.signal, first: retry });
  const close = () => scope.abort();
  const first = await source.next().catch((error) => {
    close();
    throw error;
  });
  async function* changes(): AsyncGenerator<Change<V>> {
    try {
      for (let next = first; ; next = await source.next()) {
        for (const change of next.value.complete.flat()) {
          scope.signal.throwIfAborted();
          yield decodeChange(space, change);
        }
      }
    } catch (error) {
      options.signal?.throwIfAborted();
      if (!scope.signal.aborted) throw error;
    } finally {
      close();
    }
  }
  const iterator = changes();
  const finish = iterator.return.bind(iterator);
  // A generator's own `return` would wait for a pending `next`, and would skip `finally` before the first one.
  return Object.assign(iterator, {
    close,
    [Symbol.asyncDispose]: async () => close(),
    return: () => {
      close();
      return finish(undefined);
    },
  });
}

/** Waits through outages until a key is deleted. With `known`, it follows the key that `created` made, and starts without a read. */
export async function untilGone(
  transport: Transport,
  key: string,
  signal: AbortSignal,
  known?: Position & { created: number },
): Promise<void> {
  let after: Position | undefined = known;
  for (let failures = 0; ; failures++) {
    if (!after) {
      const listing = await list(transport, only(key), { keysOnly: true, signal, timeout: Infinity });
      if (!listing.entries.some((entry) => !known || entry.created === known.created)) return;
      after = listing;
    }
    try {
      for await (const { complete } of revisions(transport, { key }, { after, signal })) {
        if (complete.flat().some((change) => change.value === undefined)) return;
      }
    } catch (error) {
      if (!(error instanceof Compacted)) throw error;
    }
    after = undefined;
    await sleep(backoff(failures), signal);
  }
}
