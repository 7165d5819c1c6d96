// Conditions and operations for `Client.transact`. Each operation means, and returns, the same as the client's method of that name.

import type { Lease } from "./lease.js";
import { type Data, encodeBytes, encodeValue, milliseconds, type NewValue, type WireBytes } from "./values.js";

const RELATIONS = { "==": "EQUAL", "!=": "NOT_EQUAL", "<": "LESS", ">": "GREATER" };

export type Relation = keyof typeof RELATIONS;
export type Condition = { key: WireBytes; relation: string };
export type Operation = { get: object } | { set: object } | { delete: object } | { append: object } | { strlen: object };

export interface Expiry {
  /** The key expires after this many seconds. */
  ttl?: number | undefined;
  /** The key is deleted when this lease ends. */
  lease?: Lease | bigint | undefined;
}

function compare(key: Data, relation: Relation, target: object): Condition {
  if (!Object.hasOwn(RELATIONS, relation)) throw new TypeError(`the relation must be ==, !=, < or >, not ${relation}`);
  return { key: encodeBytes(key), relation: RELATIONS[relation], ...target };
}

/** For example, `value("color", "==", "green")`. It never holds for a missing key. */
export const value = (key: Data, relation: Relation, other: NewValue) => compare(key, relation, { value: encodeValue(other) });
/** Compares the revision of the key's last change. Like the next two, it is 0 for a missing key. */
export const revision = (key: Data, relation: Relation, other: number) => compare(key, relation, { modified: other });
export const created = (key: Data, relation: Relation, other: number) => compare(key, relation, { created: other });
export const version = (key: Data, relation: Relation, other: number) => compare(key, relation, { version: other });
export const exists = (key: Data) => created(key, ">", 0);
export const absent = (key: Data) => created(key, "==", 0);

export const get = (key: Data) => ({ get: { key: encodeBytes(key) } });
export const length = (key: Data) => ({ strlen: { key: encodeBytes(key) } });
export const append = (key: Data, suffix: Data) => ({ append: { key: encodeBytes(key), suffix: encodeBytes(suffix) } });
export const appendItem = (key: Data, item: string) => ({ append: { key: encodeBytes(key), item } });
const remove = (key: Data) => ({ delete: { key: encodeBytes(key) } });

export { remove as delete };

export function set(key: Data, value: NewValue, { ttl, lease }: Expiry = {}): { set: object } {
  if (typeof lease === "object") lease.check();
  const id = typeof lease === "object" ? lease.id : lease;
  const ttl_ms = ttl === undefined ? undefined : milliseconds(ttl);
  return { set: { key: encodeBytes(key), value: encodeValue(value), lease: id?.toString(), ttl_ms } };
}
