// Conditions and operations for `Client.transact`. Each operation means, and returns, the same as the client's method of that name.

import { type Last, optionsOf, refuseExtra } from "./arguments.js";
import type { Lease } from "./lease.js";
import { type Data, encodeBytes, encodeDeletion, encodeValue, type Keys, milliseconds, type NewValue, type WireBytes } from "./values.js";

const RELATIONS = { "==": "EQUAL", "!=": "NOT_EQUAL", "<": "LESS", ">": "GREATER" };

export type Relation = keyof typeof RELATIONS;
export type Condition = { key: WireBytes; relation: string };
export type Operation =
  | { get: object }
  | { set: object }
  | { delete: object }
  | { delete_range: object }
  | { append: object }
  | { increment: object }
  | { strlen: object };

export interface Expiry {
  /** The key expires after this many seconds. */
  ttl?: number | undefined;
  /** The key is deleted when this lease ends. */
  lease?: Lease | bigint | undefined;
}

function compare(key: Data, relation: Relation, target: object, rest: []): Condition {
  refuseExtra("a condition", rest);
  if (!Object.hasOwn(RELATIONS, relation)) throw new TypeError(`the relation must be ==, !=, < or >, not ${relation}`);
  return { key: encodeBytes(key), relation: RELATIONS[relation], ...target };
}

function keyed(call: string, key: Data, rest: []): { key: WireBytes } {
  refuseExtra(call, rest);
  return { key: encodeBytes(key) };
}

/** For example, `value("color", "==", "green")`. It never holds for a missing key. */
export const value = (key: Data, relation: Relation, other: NewValue, ...rest: []) =>
  compare(key, relation, { value: encodeValue(other) }, rest);
/** Compares the revision of the key's last change. Like the next two, it is 0 for a missing key. */
export const revision = (key: Data, relation: Relation, other: number, ...rest: []) => compare(key, relation, { modified: other }, rest);
export const created = (key: Data, relation: Relation, other: number, ...rest: []) => compare(key, relation, { created: other }, rest);
export const version = (key: Data, relation: Relation, other: number, ...rest: []) => compare(key, relation, { version: other }, rest);
export const exists = (key: Data, ...rest: []) => created(key, ">", 0, ...rest);
export const absent = (key: Data, ...rest: []) => created(key, "==", 0, ...rest);

export const get = (key: Data, ...rest: []) => ({ get: keyed("txn.get", key, rest) });
export const length = (key: Data, ...rest: []) => ({ strlen: keyed("txn.length", key, rest) });
export const append = (key: Data, suffix: Data, ...rest: []) => ({
  append: { ...keyed("txn.append", key, rest), suffix: encodeBytes(suffix) },
});
export const appendItem = (key: Data, item: string, ...rest: []) => ({ append: { ...keyed("txn.appendItem", key, rest), item } });
const remove = (key: Data, ...rest: []) => ({ delete: keyed("txn.delete", key, rest) });

export { remove as delete };

export function deleteRange(keys: Keys, ...rest: []): { delete_range: object } {
  refuseExtra("txn.deleteRange", rest);
  return { delete_range: encodeDeletion(keys) };
}

export function increment(key: Data, by = 1, ...rest: Last<Pick<Expiry, "ttl">>): { increment: object } {
  const { ttl } = optionsOf("txn.increment", rest, "ttl");
  if (typeof by !== "number") throw new TypeError("increment: by must be a number; the options come after it");
  if (!Number.isSafeInteger(by)) throw new RangeError(`by must be an integer of at most 53 bits, not ${by}`);
  const ttl_ms = ttl === undefined ? undefined : milliseconds(ttl);
  // The member refuses a sum that a number would round.
  return { increment: { key: encodeBytes(key), by, ttl_ms, min: Number.MIN_SAFE_INTEGER, max: Number.MAX_SAFE_INTEGER } };
}

export function set(key: Data, value: NewValue, ...rest: Last<Expiry>): { set: object } {
  const { ttl, lease } = optionsOf("txn.set", rest, "ttl", "lease");
  if (typeof lease === "object") lease.check();
  const id = typeof lease === "object" ? lease.id : lease;
  const ttl_ms = ttl === undefined ? undefined : milliseconds(ttl);
  return { set: { key: encodeBytes(key), value: encodeValue(value), lease: id?.toString(), ttl_ms } };
}
