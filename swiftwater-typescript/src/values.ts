// Keys and values, as programs see them and as the JSON API carries them.

import { optionsOf } from "./arguments.js";

/** Text is stored as UTF-8. */
export type Data = string | Uint8Array;
export type NewValue = Data | readonly string[];
/** Text, bytes that are not valid UTF-8, or a list. */
export type Value = string | Buffer | string[];
/** A prefix, or the keys from `start` up to but excluding `end`. */
export type Keys = Data | { start?: Data; end?: Data };
/** Keys as `asText` gives them. An empty `end` means no limit. */
export type TextKeys = string | { start: string; end: string };

export interface Entry<V = Value> {
  /** If a key is not valid UTF-8, its bytes above 127 appear as U+DC80 to U+DCFF. Every call accepts such a string. */
  key: string;
  value: V;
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
export type WireValue = { data: WireBytes } | { list: readonly WireBytes[] };
export type WireEntry = { key: WireBytes; value?: WireValue; revision: number; created: number; version: number; lease?: string };

// With the flag "u", half of a surrogate pair does not match.
const ESCAPED_BYTE = /([\udc80-\udcff])/u;
// Any other half would silently become U+FFFD.
const BROKEN_PAIR = /[\ud800-\udc7f\udd00-\udfff]/u;
// Members refuse a JSON string with more than 1,000 combining marks in a row. All marks are above U+02FF, in any version of Unicode.
const LONGEST_RUN = 1000;
const LONG_RUN = /(?<![\u0300-\uffff])[\u0300-\uffff]{1001}/;

export const isEscaped = (text: string) => ESCAPED_BYTE.test(text);
const hasLongRun = (text: string) => text.length > LONGEST_RUN && LONG_RUN.test(text);

/** The exact bytes of a key, or of a value that is not a list. */
export function bytes(data: NewValue): Buffer {
  if (data instanceof Uint8Array) return Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  if (typeof data !== "string") throw new TypeError(`expected a string or a Uint8Array, not ${Array.isArray(data) ? "a list" : data}`);
  if (BROKEN_PAIR.test(data)) throw new TypeError("a string contains half of a surrogate pair, which UTF-8 cannot represent");
  return Buffer.concat(data.split(ESCAPED_BYTE).map((part, index) => Buffer.from(part, index % 2 ? "latin1" : "utf8")));
}

/** A key as a string, with the escapes of `Entry.key`. */
export function asText(key: Data): string {
  return typeof key === "string" ? key : decodeKey(toWire(bytes(key)));
}

export function encodeBytes(data: Data): WireBytes {
  return typeof data === "string" && !isEscaped(data) && !hasLongRun(data) ? data : { base64: bytes(data).toString("base64") };
}

export function encodeItem(item: string): WireBytes {
  if (typeof item !== "string") throw new TypeError(`the items of a list must be strings, not of type ${typeof item}`);
  return hasLongRun(item) ? encodeBytes(item) : item;
}

export function encodeValue(value: NewValue): WireValue {
  return Array.isArray(value) ? { list: Array.from(value, encodeItem) } : { data: encodeBytes(value as Data) };
}

/** Checks the keys that a program has given. */
export function textKeys(keys: Keys): TextKeys {
  if (typeof keys !== "object" || keys instanceof Uint8Array) return asText(keys);
  if ((keys?.start ?? keys?.end ?? null) === null) throw new TypeError("a range needs a start or an end");
  const { start = "", end = "" } = optionsOf("a range", [keys], "start", "end");
  return { start: asText(start), end: asText(end) };
}

/** Like `textKeys`, but an empty variable must not select every key. */
export function deletedKeys(keys: Keys): TextKeys {
  const given = typeof keys === "object" && !(keys instanceof Uint8Array) ? [keys?.start, keys?.end] : [keys];
  if (given.some((each) => each === null || each?.length === 0)) {
    throw new TypeError("the prefix, start or end is empty; leave out an open bound, or call deleteAll to delete every key");
  }
  return textKeys(keys);
}

export function encodeKeys(keys: TextKeys): object {
  return typeof keys === "string"
    ? { prefix: encodeBytes(keys) }
    : { span: { start: encodeBytes(keys.start), end: encodeBytes(keys.end) } };
}

/** The range of one key. */
export function only(key: string): TextKeys {
  return { start: key, end: `${key}\0` };
}

/** An empty `end` means no limit. */
export function bounds(keys: TextKeys): { start: Buffer; end: Buffer } {
  if (typeof keys === "object") return { start: bytes(keys.start), end: bytes(keys.end) };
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

/** A copy of a request's value, as a member would send it back. */
export function asStored(value: WireValue | undefined): WireValue | undefined {
  const restore = (data: WireBytes) => (typeof data === "string" ? data : toWire(Buffer.from(data.base64, "base64")));
  return value && ("list" in value ? { list: value.list.map(restore) } : { data: restore(value.data) });
}

export function decodeKey(key: WireBytes): string {
  if (typeof key === "string") return key;
  return Array.from(Buffer.from(key.base64, "base64"), (byte) => String.fromCharCode(byte < 0x80 ? byte : 0xdc00 + byte)).join("");
}

export function decodeValue(value: WireValue): Value {
  if ("list" in value) return value.list as string[];
  return typeof value.data === "string" ? value.data : Buffer.from(value.data.base64, "base64");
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
