// The ways in which a scope stores its values.

import { bytes, type Data, decodeValue, encodeBytes, encodeValue, isEscaped, type NewValue, type WireValue } from "./values.js";

/** What a scope with values of type `V` can store. */
export type Input<V> = V | (V extends Buffer ? Data : V extends string[] ? readonly string[] : never);

export interface Format {
  /** Throws `TypeError` for a value of another type. */
  encode(value: unknown): WireValue;
  /** Throws an error that says what the value is instead. */
  decode(value: WireValue): unknown;
}

/** The format of the client itself: text, other bytes, or a list. */
export const ANY: Format = { encode: (value) => encodeValue(value as NewValue), decode: decodeValue };

function decodeData(value: WireValue): string | Buffer {
  const decoded = decodeValue(value);
  if (Array.isArray(decoded)) throw new Error("it is a list");
  return decoded;
}

function encodeText(value: unknown): WireValue {
  if (typeof value !== "string" || isEscaped(value)) throw new TypeError("a scope with text values stores only well-formed strings");
  return { data: encodeBytes(value) };
}

function decodeText(value: WireValue): string {
  const decoded = decodeData(value);
  if (typeof decoded !== "string") throw new Error("it is not valid UTF-8");
  return decoded;
}

function refuseNonFinite(_: string, value: unknown): unknown {
  if (typeof value === "number" && !Number.isFinite(value)) throw new TypeError(`JSON cannot represent ${value}`);
  return value;
}

function encodeJSON(value: unknown): WireValue {
  const text: string | undefined = JSON.stringify(value, refuseNonFinite);
  if (text === undefined) throw new TypeError(`JSON cannot represent a value of type ${typeof value}`);
  return { data: encodeBytes(text) };
}

function decodeJSON(value: WireValue): unknown {
  const text = decodeText(value);
  try {
    return JSON.parse(text);
  } catch {
    // The parser's message quotes the value, which may be a secret.
    throw new Error("it is not valid JSON");
  }
}

export const FORMATS = {
  bytes: { encode: (value) => ({ data: encodeBytes(value as Data) }), decode: (value) => bytes(decodeData(value)) },
  text: { encode: encodeText, decode: decodeText },
  json: { encode: encodeJSON, decode: decodeJSON },
} satisfies Record<string, Format>;
