import { randomBytes } from "node:crypto";
import { Alarm, fireDueAlarms, punctualController } from "./alarms.js";
import { type Last, optionsOf } from "./arguments.js";
import { LeaseLost, Refused } from "./errors.js";
import { Retry } from "./retry.js";
import { CLEANUP_LIMIT, type Transport } from "./transport.js";
import { milliseconds } from "./values.js";
import { childOf, sleep, within } from "./waiting.js";

// The holder gives up a little before the cluster does, because its timer may be late.
const TRUSTED_SHARE = 0.98;
const LONGEST_RENEWAL_PAUSE = 3_600_000;

/** A lease that is renewed in the background, and keeps the process alive, until it is revoked or lost. */
export class Lease {
  // The client chooses the ID, so that it can repeat or revoke a grant that was never answered. With 53 bits, it survives a double.
  readonly id = randomBytes(8).readBigUInt64BE() >> 11n || 1n;
  readonly #transport: Transport;
  readonly #ttl: number;
  readonly #lost = punctualController();
  readonly #ended = new AbortController();
  #renewedAt = Infinity;
  #expiry: Alarm | undefined;
  #release: Promise<boolean> | undefined;

  private constructor(transport: Transport, ttl: number) {
    this.#transport = transport;
    this.#ttl = milliseconds(ttl);
  }

  /** @internal */
  static async grant(transport: Transport, ttl: number, signal?: AbortSignal, timeout = transport.timeout): Promise<Lease> {
    const lease = new Lease(transport, ttl);
    const scope = childOf(signal, transport.closing);
    const retry = new Retry(performance.now() + timeout, scope.signal);
    transport.cleanups.add(lease.#revokeAtClose);
    try {
      await lease.#renew("grant", retry).catch((error) => {
        if (error instanceof Refused && error.code === "ALREADY_EXISTS") return lease.#renew("keep-alive", retry);
        throw error;
      });
      scope.signal.throwIfAborted();
    } catch (error) {
      if (scope.signal.aborted && retry.sentAt) await lease.release();
      else transport.cleanups.delete(lease.#revokeAtClose);
      throw error;
    } finally {
      scope.abort();
    }
    void lease.#keepAlive();
    return lease;
  }

  /** Aborts with `LeaseLost` when the lease expires, another client revokes it, or no renewal has succeeded for its time to live. */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** @internal Also aborts at `revoke`. */
  get ended(): AbortSignal {
    return this.#ended.signal;
  }

  /** Throws `LeaseLost` unless the lease is still alive. It makes no call. */
  check(): void {
    fireDueAlarms();
    this.ended.throwIfAborted();
  }

  /** Ends the lease, and deletes its keys. */
  async revoke(...rest: Last): Promise<void> {
    return this.#revoke(this.#transport.retry(optionsOf("revoke", rest, "signal"), "write"));
  }

  /**
   * @internal Like `revoke`, but in an outage it soon returns, and goes on trying in the background.
   * If the lease is still alive, `first` runs before the revocation, with a timeout in milliseconds.
   * Returns whether a member has confirmed the revocation.
   */
  async release(first?: (timeout: number) => Promise<unknown>): Promise<boolean> {
    const timeout = Math.min(this.#ttl, this.#transport.timeout);
    const isClosing = this.#transport.closing.aborted;
    const retry = new Retry(performance.now() + timeout);
    this.#release ??= this.#revoke(retry, first && (() => first(timeout))).then(
      () => true,
      (error: Error) => {
        if (!isClosing) this.#transport.warn(`could not revoke lease ${this.id}, which expires by itself: ${error.message}`);
        return false;
      },
    );
    return (await within(this.#release, CLEANUP_LIMIT)) ?? false;
  }

  /** @internal */
  lose(why: string): void {
    if (this.ended.aborted) return;
    this.#end(why);
    this.#transport.cleanups.delete(this.#revokeAtClose);
    this.#lost.abort(this.ended.reason);
  }

  readonly #revokeAtClose = () => {
    this.lose("was revoked when the client closed");
    return this.release();
  };

  #end(why: string): void {
    this.#expiry?.cancel();
    this.#ended.abort(new LeaseLost(`lease ${this.id} ${why}`));
  }

  async #revoke(retry: Retry, first?: () => Promise<unknown>): Promise<void> {
    fireDueAlarms();
    const wasAlive = !this.ended.aborted;
    this.#end("was revoked");
    try {
      if (wasAlive && first) await first();
      await this.#transport.call("/v1/lease/revoke", { id: String(this.id) }, retry);
    } catch (error) {
      if (!(error instanceof Refused && error.code === "NOT_FOUND")) throw error;
    } finally {
      this.#transport.cleanups.delete(this.#revokeAtClose);
    }
  }

  async #renew(call: "grant" | "keep-alive", retry: Retry): Promise<void> {
    // Leaves time for another member when one has lost its leader.
    retry.patience = Math.min(retry.patience, this.#ttl / 4);
    const request = { id: String(this.id), ttl_ms: call === "grant" ? this.#ttl : undefined };
    const { ttl_ms } = await this.#transport.call<{ ttl_ms: number }>(`/v1/lease/${call}`, request, retry);
    if (!ttl_ms) return this.lose("has expired, or was revoked by another client");
    // Counted from the request, the time to live ends here before it does in the cluster.
    this.#renewedAt = retry.sentAt;
  }

  async #keepAlive(): Promise<void> {
    try {
      while (!this.ended.aborted) {
        const age = performance.now() - this.#renewedAt;
        this.#expiry?.cancel();
        this.#expiry = new Alarm(this.#renewedAt + this.#ttl * TRUSTED_SHARE, () => this.lose("was not renewed in time"));
        await sleep(Math.min(this.#ttl / 3, LONGEST_RENEWAL_PAUSE) - age, this.ended);
        await this.#renew("keep-alive", new Retry(Infinity, this.ended));
      }
    } catch (error) {
      this.lose(`could not be renewed: ${(error as Error).message}`);
    }
  }
}
