// Keys and values, as programs see them and as the JSON API carries them.

import { optionsOf } from "./arguments.js";

/** Text is stored as UTF-8. */
export type Data = string | Uint8Array;
export type NewValue = Data | readonly string[];
/** Text, bytes that are not valid UTF-8, or a list. */
export type Value = string | Buffer | string[];
/** A prefix, or the keys from `start` up to but excluding `end`. */
export type Keys = Data | { start?: Data; end?: Data };

export interface Entry {
  /** If a key is not valid UTF-8, its bytes above 127 appear as U+DC80 to U+DCFF. Every call accepts such a string. */
  key: string;
  value: Value;
  /** The revision that last changed the key. */
  revision: number;
  /** The revision that created the key. */
  created: number;
  /** The number of writes to the key. */
  version: number;
  /** The ID of the key's lease, if it has one. */
  lease: bigint | undefined;
}

export type WireBytes = string | { base64: string };
export type WireValue = { data: WireBytes } | { list: readonly string[] };
export type WireEntry = { key: WireBytes; value?: WireValue; revision: number; created: number; version: number; lease?: string };

// With the flag "u", half of a surrogate pair does not match.
const ESCAPED_BYTE = /([\udc80-\udcff])/u;

/** The exact bytes of a key, or of a value that is not a list. */
export function bytes(data: NewValue): Buffer {
  if (data instanceof Uint8Array) return Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  if (typeof data !== "string") throw new TypeError(`expected a string or a Uint8Array, not ${Array.isArray(data) ? "a list" : data}`);
  return Buffer.concat(data.split(ESCAPED_BYTE).map((part, index) => Buffer.from(part, index % 2 ? "latin1" : "utf8")));
}

export function encodeBytes(data: Data): WireBytes {
  return typeof data === "string" && !ESCAPED_BYTE.test(data) ? data : { base64: bytes(data).toString("base64") };
}

export function encodeValue(value: NewValue): WireValue {
  return Array.isArray(value) ? { list: [...value] } : { data: encodeBytes(value as Data) };
}

export function encodeKeys(keys: Keys): object {
  if (typeof keys !== "object" || keys instanceof Uint8Array) return { prefix: encodeBytes(keys) };
  const { start, end } = bounds(keys);
  return { span: { start: encodeBytes(start), end: encodeBytes(end) } };
}

/** Like `encodeKeys`, but an empty variable must not select every key. */
export function encodeDeletion(keys: Keys): object {
  const given = typeof keys === "object" && !(keys instanceof Uint8Array) ? [keys?.start, keys?.end] : [keys];
  if (given.some((each) => each === null || each?.length === 0)) {
    throw new TypeError("the prefix, start or end is empty; leave out an open bound, or call deleteAll to delete every key");
  }
  return encodeKeys(keys);
}

/** The range of one key. */
export function only(key: Data): Keys {
  return { start: key, end: Buffer.concat([bytes(key), Buffer.of(0)]) };
}

/** An empty `end` means no limit. */
export function bounds(keys: Keys): { start: Buffer; end: Buffer } {
  if (typeof keys === "object" && !(keys instanceof Uint8Array)) {
    if ((keys?.start ?? keys?.end ?? null) === null) throw new TypeError("a range needs a start or an end");
    const { start = "", end = "" } = optionsOf("a range", [keys], "start", "end");
    return { start: bytes(start), end: bytes(end) };
  }
  const start = bytes(keys);
  let length = start.length;
  while (start[length - 1] === 0xff) length--;
  return { start, end: Buffer.from(start.subarray(0, length).map((byte, index) => (index === length - 1 ? byte + 1 : byte))) };
}

/** The form in which a member would send these bytes. */
export function toWire(data: Buffer): WireBytes {
  const text = data.toString();
  return Buffer.from(text).equals(data) ? text : { base64: data.toString("base64") };
}

/** A copy of the value, as `get` would return it. */
export function asStored(value: NewValue): Value {
  return Array.isArray(value) ? [...value] : (decodeValue({ data: toWire(bytes(value)) }) as Value);
}

export function decodeKey(key: WireBytes): string {
  if (typeof key === "string") return key;
  return Array.from(Buffer.from(key.base64, "base64"), (byte) => String.fromCharCode(byte < 0x80 ? byte : 0xdc00 + byte)).join("");
}

export function decodeValue(value: WireValue | undefined): Value | undefined {
  if (!value) return undefined;
  if ("list" in value) return value.list as string[];
  return typeof value.data === "string" ? value.data : Buffer.from(value.data.base64, "base64");
}

export function decodeEntry({ key, value, revision, created, version, lease }: WireEntry): Entry {
  return { key: decodeKey(key), value: decodeValue(value) ?? "", revision, created, version, lease: lease ? BigInt(lease) : undefined };
}

// Lease IDs are 64-bit JSON numbers, which JavaScript would round, so they are strings on this side of the text.
// Neither pattern can match inside a JSON string, where quotes are escaped.
export function toJSON(request: object): string {
  return JSON.stringify(request).replace(/("(?:id|lease)":)"(\d+)"/g, "$1$2");
}

export function fromJSON<T>(text: string): T {
  return JSON.parse(text.replace(/("lease": ?)(\d+)/g, '$1"$2"'));
}

export function milliseconds(ttl: number): number {
  if (typeof ttl !== "number") throw new TypeError("ttl must be a number of seconds");
  if (!(ttl >= 1 && ttl <= 365 * 86400)) throw new RangeError(`ttl must be from 1 second to 365 days, not ${ttl} seconds`);
  return Math.ceil(ttl * 1000);
}
