import { LeaseLost } from "./errors.js";
import { encodeExpiry } from "./expiry.js";
import { Lease } from "./lease.js";
import type { Transport } from "./transport.js";
import { encodeBytes, type WireValue } from "./values.js";
import { type CallOptions, childOf, ignore, sleep } from "./waiting.js";
import { untilGone } from "./watch.js";

/** A leased key that returns after any loss. It keeps the process alive until it is closed. */
export interface Registration {
  /** Deletes the key, unless another client has overwritten it. */
  close(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

export async function register(
  transport: Transport,
  key: string,
  value: WireValue,
  ttl: number,
  options: CallOptions,
): Promise<Registration> {
  const scope = childOf(options.signal, transport.closing);
  const { signal } = scope;
  let lease: Lease | undefined;

  async function publish(timeout: number | undefined): Promise<void> {
    // A lost lease is left to expire. If it still has the key, the key moves to the new lease without a gap.
    if (!lease || lease.ended.aborted) lease = await Lease.grant(transport, ttl, { signal, timeout });
    const request = { key: encodeBytes(key), value, ...encodeExpiry({ lease }) };
    await transport.write("/v1/kv/set", request, transport.retry({ signal, timeout }, "write"));
  }

  async function maintain(): Promise<void> {
    for (let isPublished = true; !signal.aborted; isPublished = false) {
      let held: AbortController | undefined;
      try {
        if (!isPublished) await publish(Infinity);
        held = childOf(signal, lease?.ended);
        // Only a deletion counts. Two registrations that answered each other's writes would never rest.
        await untilGone(transport, key, held.signal);
        await sleep(100, signal);
      } catch (error) {
        if (error instanceof LeaseLost) lease?.lose("is gone");
        else if (!signal.aborted) transport.warn(`could not register ${key}, and will try again: ${(error as Error).message}`);
        await sleep(error instanceof LeaseLost ? 100 : 1000, signal).catch(ignore);
      } finally {
        held?.abort();
      }
    }
    await lease?.release();
  }

  try {
    await publish(options.timeout);
  } catch (error) {
    scope.abort();
    await lease?.release();
    throw error;
  }
  const maintained = maintain();
  function close(): Promise<void> {
    scope.abort();
    return maintained;
  }
  return { close, [Symbol.asyncDispose]: close };
}
