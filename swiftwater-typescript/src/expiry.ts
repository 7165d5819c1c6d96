import type { Lease } from "./lease.js";
import { milliseconds } from "./values.js";

export interface Expiry {
  /** The key expires after this many seconds. */
  ttl?: number | undefined;
  /** The key is deleted when this lease ends. */
  lease?: Lease | bigint | undefined;
}

export interface SetOptions extends Expiry {
  /** An existing key keeps its expiry, or stays permanent. `ttl` or `lease` then applies only to a new key. */
  keepTtl?: boolean | undefined;
}

/** The fields of a set that say when its key expires. */
export type WireExpiry = { lease?: string | undefined; ttl_ms?: number | undefined; keep_lease?: boolean; may_create?: boolean };

export function encodeExpiry({ ttl, lease, keepTtl }: SetOptions): WireExpiry {
  if (typeof lease === "object") lease.check();
  const id = typeof lease === "object" ? lease.id : lease;
  const expiry = { lease: id?.toString(), ttl_ms: ttl === undefined ? undefined : milliseconds(ttl) };
  return keepTtl ? { ...expiry, keep_lease: true, may_create: true } : expiry;
}
