import { Refused } from "./errors.js";
import { Retry } from "./retry.js";
import type { Transport } from "./transport.js";
import { decodeEntry, type Entry, encodeKeys, type Keys, type WireBytes, type WireEntry } from "./values.js";
import { backoff, type CallOptions, sleep } from "./waiting.js";

const PAGE = 10_000;

export interface ReadOptions extends CallOptions {
  /** Reads an earlier revision. */
  at?: number;
  consistency?: "linearizable" | "lease" | "local";
}

export interface RangeOptions extends ReadOptions {
  limit?: number;
  /** Leaves the values empty. */
  keysOnly?: boolean;
}

/** Entries in key order, as of one `revision`. A watch with `after: listing` misses no later change. */
export type Listing = Entry[] & { readonly revision: number; readonly clusterId: string };

type Page = { entries?: WireEntry[]; more?: boolean; revision: number; cluster_id: string };

export function encodeRead({ at, consistency }: ReadOptions = {}): object {
  return { at_revision: at, consistency: consistency?.toUpperCase() };
}

/** Reads all pages at the first one's revision. Starts again if that revision is compacted, or the store replaced, meanwhile. */
export async function list(transport: Transport, keys: Keys, options: RangeOptions = {}, timeout = transport.timeout): Promise<Listing> {
  const request = { ...encodeKeys(keys), ...encodeRead(options), keys_only: options.keysOnly };
  const limit = options.limit || Infinity;
  const deadline = performance.now() + timeout;
  const retry = () => new Retry(performance.now() + timeout, options.signal);
  const read = (count: number, position?: { start_after: WireBytes | undefined; at_revision: number }) =>
    transport.call<Page>("/v1/kv/range", { ...request, ...position, limit: Math.min(PAGE, limit - count) }, retry());
  for (let failures = 1; ; failures++) {
    let page = await read(0);
    const { revision, cluster_id: clusterId } = page;
    const entries: Entry[] = [];
    try {
      while (page.cluster_id === clusterId) {
        for (const entry of page.entries ?? []) entries.push(decodeEntry(entry));
        if (!page.more || entries.length >= limit) {
          return Object.defineProperties(entries, { revision: { value: revision }, clusterId: { value: clusterId } }) as Listing;
        }
        page = await read(entries.length, { start_after: page.entries?.at(-1)?.key, at_revision: revision });
      }
    } catch (error) {
      const isCompacted = error instanceof Refused && error.code === "OUT_OF_RANGE";
      if (!isCompacted || performance.now() >= deadline) throw error;
    }
    await sleep(backoff(failures), options.signal);
  }
}
