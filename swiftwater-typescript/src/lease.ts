import { randomBytes } from "node:crypto";
import { LeaseLost, Refused } from "./errors.js";
import { Retry } from "./retry.js";
import { CLEANUP_LIMIT, type Transport } from "./transport.js";
import { milliseconds } from "./values.js";
import { after, type CallOptions, childOf, ignore, sleep, within } from "./waiting.js";

// The holder gives up a little before the cluster does, because its timer may be late.
const TRUSTED_SHARE = 0.98;
const LONGEST_RENEWAL_PAUSE = 3_600_000;

/** A lease that is renewed in the background, and keeps the process alive, until it is revoked or lost. */
export class Lease {
  // The client chooses the ID, so that it can repeat or revoke a grant that was never answered.
  readonly id = randomBytes(8).readBigUInt64BE() >> 1n || 1n;
  readonly #transport: Transport;
  readonly #ttl: number;
  readonly #lost = new AbortController();
  readonly #ended = new AbortController();
  #renewedAt = Infinity;
  #timer: NodeJS.Timeout | undefined;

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
    this.#expireIfDue();
    this.ended.throwIfAborted();
  }

  /** Ends the lease, and deletes its keys. */
  revoke(options?: CallOptions): Promise<void> {
    return this.#revoke(this.#transport.retry(options, "write"));
  }

  /** @internal Like `revoke`, but in an outage it soon returns, and goes on trying in the background. */
  async release(): Promise<void> {
    const retry = new Retry(performance.now() + Math.min(this.#ttl, this.#transport.timeout));
    const warn = (error: Error) => this.#transport.warn(`could not revoke lease ${this.id}, which expires by itself: ${error.message}`);
    await within(this.#revoke(retry).catch(this.#transport.closing.aborted ? ignore : warn), CLEANUP_LIMIT);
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
    clearTimeout(this.#timer);
    this.#ended.abort(new LeaseLost(`lease ${this.id} ${why}`));
  }

  /** After a pause of the whole process, the holder may run before the timer does. */
  #expireIfDue(): void {
    if (performance.now() >= this.#renewedAt + this.#ttl * TRUSTED_SHARE) this.lose("was not renewed in time");
  }

  async #revoke(retry: Retry): Promise<void> {
    this.#expireIfDue();
    this.#end("was revoked");
    try {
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
        clearTimeout(this.#timer);
        this.#timer = after(this.#ttl * TRUSTED_SHARE - age, () => this.lose("was not renewed in time"));
        await sleep(Math.min(this.#ttl / 3, LONGEST_RENEWAL_PAUSE) - age, this.ended);
        await this.#renew("keep-alive", new Retry(Infinity, this.ended));
      }
    } catch (error) {
      this.lose(`could not be renewed: ${(error as Error).message}`);
    }
  }
}
