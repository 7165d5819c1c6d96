import { Refused } from "./errors.js";
import { milliseconds, type WireValue } from "./values.js";

// As in the server: a signed 64-bit integer in decimal, of at most 20 characters.
const COUNTER = /^(?:\d{1,20}|-\d{1,19})$/;

export interface IncrementOptions {
  /** A key that the call creates expires after this many seconds. An existing key keeps its lease. */
  ttl?: number | undefined;
  /** A smaller sum is refused, with the reason "counterOutOfBounds". */
  min?: number | undefined;
  /** So is a greater sum. */
  max?: number | undefined;
}

export type WireIncrement = { by: number; ttl_ms: number | undefined; min: number; max: number };

export function encodeIncrement(by: number, { ttl, min = -Infinity, max = Infinity }: IncrementOptions): WireIncrement {
  if (typeof by !== "number") throw new TypeError("increment: by must be a number; the options come after it");
  if (!Number.isSafeInteger(by)) throw new RangeError(`by must be an integer of at most 53 bits, not ${by}`);
  // The member refuses a sum that a number would round.
  const limits = { min: Math.max(min, Number.MIN_SAFE_INTEGER), max: Math.min(max, Number.MAX_SAFE_INTEGER) };
  if (limits.min > limits.max) throw new RangeError(`no counter lies between min ${min} and max ${max}`);
  return { by, ttl_ms: ttl === undefined ? undefined : milliseconds(ttl), ...limits };
}

/** Computes the sum that a member would store, or throws its refusal. */
export function add(key: string, value: WireValue | undefined, { by, min, max }: WireIncrement): number {
  const text = value ? "data" in value && value.data : "0";
  const current = typeof text === "string" && COUNTER.test(text) ? BigInt(text) : undefined;
  if (current === undefined || current !== BigInt.asIntN(64, current)) {
    throw new Refused(`the value of "${key}" is not a counter: a 64-bit integer in decimal`, "FAILED_PRECONDITION", "notCounter");
  }
  const sum = current + BigInt(by);
  if (sum < min || sum > max) throw new Refused(`counter "${key}" would be out of bounds`, "FAILED_PRECONDITION", "counterOutOfBounds");
  return Number(sum);
}
