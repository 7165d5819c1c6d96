// The loop of `Queue.work`: one lease, one Take at a time, and one Finish for the jobs that have ended.

import { bootOffset, endOfTurn, now } from "./clock.js";
import { OutcomeUnknown, Refused, Unavailable } from "./errors.js";
import { type Claim, type Handler, type JobResult, type QueueContext, runJob, type WireJob } from "./job.js";
import { Lease } from "./lease.js";
import type { QueueCounts } from "./queue.js";
import { Retry } from "./retry.js";
import { milliseconds } from "./values.js";
import { childOf, ignore, onAbort, sleep } from "./waiting.js";

const MOST_CLAIMS = 1024;
const TAKE_WAIT = 10_000;
// No event tells that a queue has become empty.
const EMPTY_POLL = 200;
const RETRY_PAUSE = 500;
const GRANT_PAUSE = 10_000;

export interface WorkOptions {
  /** The most handlers that run at a time, up to 1,024. The default is 1. */
  concurrency?: number | undefined;
  /** Seconds after which a dead worker's jobs return. It does not limit a handler's time. The default is 10. */
  ttl?: number | undefined;
  /** Seconds after which a job's signal aborts. The attempt then fails, unless it commits. The default is no limit. */
  jobTimeout?: number | undefined;
  /** Stops once no job is waiting, running or delayed. */
  untilEmpty?: boolean | undefined;
  /** Stops taking jobs. The running ones are not interrupted. */
  signal?: AbortSignal | undefined;
}

const hasReason = (error: unknown, ...reasons: string[]) => error instanceof Refused && reasons.includes(error.reason ?? "");
const isTransient = (error: unknown) => error instanceof Unavailable || error instanceof OutcomeUnknown || hasReason(error, "diskFull");

export class Worker<P, V> {
  readonly #concurrency: number;
  readonly #ttl: number;
  readonly #jobTimeout: number;
  readonly #untilEmpty: boolean;
  readonly #stop: AbortController;
  #failure: unknown;
  /** Undefined while the cluster refuses to grant one. Each claim then has a private lease. */
  #lease: Lease | undefined;
  #grantAt = 0;
  /** The newest token of `#lease`. */
  #after = 0;
  /** A repeated response may bring more jobs than there are free slots. */
  readonly #backlog: Claim[] = [];
  #running = 0;
  /** Results stay here until a Finish is answered, or their lease is lost. */
  #ended: { claim: Claim; result: JobResult }[] = [];
  #wake = ignore;

  constructor(
    private readonly context: QueueContext<V>,
    private readonly handler: Handler<P, V>,
    { concurrency = 1, ttl = 10, jobTimeout = Infinity, untilEmpty = false, signal }: WorkOptions,
    private readonly count: (signal: AbortSignal) => Promise<QueueCounts>,
  ) {
    if (concurrency < 1 || concurrency > MOST_CLAIMS) throw new RangeError(`concurrency must be from 1 to 1024, not ${concurrency}`);
    if (!(jobTimeout > 0)) throw new RangeError(`jobTimeout must be a positive number of seconds, not ${jobTimeout}`);
    milliseconds(ttl);
    this.#concurrency = concurrency;
    this.#ttl = ttl;
    this.#jobTimeout = jobTimeout;
    this.#untilEmpty = untilEmpty;
    this.#stop = childOf(signal);
  }

  async run(): Promise<void> {
    const { closing } = this.context.transport;
    const { signal } = this.#stop;
    const forget = onAbort(closing, () => signal.aborted || this.#fail(closing.reason));
    onAbort(signal, () => this.#wake());
    while (!signal.aborted) {
      if (this.#running >= this.#concurrency) await this.#nextChange();
      else await this.#step().catch((error) => this.#recover(error));
    }
    // The Take that was cancelled may have claimed jobs.
    if (this.#lease) await this.#take(this.#lease, { only_repeat: true }, 0, closing).catch(ignore);
    while (this.#isBusy) await this.#nextChange();
    forget();
    await this.#lease?.release();
    if (this.#failure) throw this.#failure;
  }

  get #isBusy(): boolean {
    return this.#running > 0 || this.#ended.length > 0;
  }

  /** Also waits for the other handlers that end in the same turn. */
  async #nextChange(): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
    });
    await endOfTurn();
  }

  #fail(error: unknown): void {
    this.#failure ??= error;
    this.#stop.abort();
  }

  async #recover(error: unknown): Promise<void> {
    if (error === this.#stop.signal.reason) return;
    if (!isTransient(error)) return this.#fail(error);
    this.context.transport.warn(`the worker of queue "${this.context.name}" will try again: ${(error as Error).message}`);
    await sleep(RETRY_PAUSE);
  }

  async #step(): Promise<void> {
    const { signal } = this.#stop;
    if (this.#lease ? this.#lease.lost.aborted : now() >= this.#grantAt) await this.#grant();
    const request = { most: this.#concurrency - this.#running };
    const wait = this.#untilEmpty ? EMPTY_POLL : TAKE_WAIT;
    const taken = await (this.#lease ? this.#take(this.#lease, request, wait, signal) : this.#takePrivately(request, wait));
    if (taken > 0) return endOfTurn();
    if (!this.#untilEmpty || this.#isBusy) return;
    const { waiting, running, delayed } = await this.count(signal);
    if (waiting + running + delayed === 0) this.#stop.abort();
  }

  async #grant(): Promise<void> {
    this.#lease = undefined;
    this.#after = 0;
    try {
      this.#lease = await Lease.grant(this.context.transport, this.#ttl, { signal: this.#stop.signal }, { failsOnRate: true });
    } catch (error) {
      if (!hasReason(error, "noSpace", "rateLimited")) throw error;
      this.#grantAt = now() + GRANT_PAUSE;
    }
  }

  /** Returns the number of jobs. */
  async #take(lease: Lease, request: object, wait: number, signal: AbortSignal): Promise<number> {
    const scope = childOf(signal, lease.lost);
    try {
      const { jobs } = await this.#sendTake({ ...request, lease: String(lease.id), after: this.#after }, wait, scope.signal);
      for (const { token } of jobs) this.#after = Math.max(this.#after, token);
      return this.#accept(jobs.map((job) => ({ job, lease, isPrivate: false })));
    } catch (error) {
      if (error instanceof Refused && error.code === "NOT_FOUND") lease.lose("has expired, or was revoked by another client");
      if (!lease.lost.aborted) throw error;
      return 0;
    } finally {
      scope.abort();
    }
  }

  /** A private lease is trusted from the request on, so the wait is short. Stopping lets it end, since nothing repeats its response. */
  async #takePrivately(request: object, wait: number): Promise<number> {
    const { transport } = this.context;
    const ttl_ms = milliseconds(this.#ttl);
    const offset = bootOffset();
    const { jobs, sentAt } = await this.#sendTake({ ...request, ttl_ms }, Math.min(wait, Math.ceil(ttl_ms / 4)), transport.closing);
    const adopt = (job: WireJob) => Lease.adopt(transport, this.#ttl, BigInt(job.lease), sentAt + offset);
    return this.#accept(jobs.map((job) => ({ job, lease: adopt(job), isPrivate: true })));
  }

  async #sendTake(request: object, wait: number, signal: AbortSignal): Promise<{ jobs: WireJob[]; sentAt: number }> {
    const { transport, take } = this.context;
    const retry = new Retry(now() + wait + transport.timeout, signal, "wait");
    retry.patience += wait;
    const { jobs } = await transport.call<{ jobs: WireJob[] }>("/v1/queue/take", { ...take, ...request, wait_ms: wait }, retry);
    return { jobs, sentAt: retry.sentAt };
  }

  #accept(claims: Claim[]): number {
    this.#backlog.push(...claims);
    this.#startHandlers();
    return claims.length;
  }

  #startHandlers(): void {
    while (this.#running < this.#concurrency && this.#backlog.length > 0) {
      const claim = this.#backlog.shift() as Claim;
      if (!claim.lease.lost.aborted) void this.#handle(claim);
    }
  }

  async #handle(claim: Claim): Promise<void> {
    this.#running++;
    const result = await runJob(this.context, claim, this.handler, this.#jobTimeout);
    this.#running--;
    if (!result) this.#forget(claim);
    else if (this.#ended.push({ claim, result }) === 1) void this.#finishAll();
    this.#startHandlers();
    this.#wake();
  }

  #forget({ lease, isPrivate }: Claim): void {
    if (isPrivate) lease.lose("has ended with its claim");
  }

  async #finishAll(): Promise<void> {
    while (this.#ended.length > 0) {
      await endOfTurn();
      const settled = await this.#finishSome();
      this.#ended = this.#ended.filter(({ claim }) => !settled.has(claim) && !claim.lease.lost.aborted);
    }
    this.#wake();
  }

  /** Returns the claims that need no further Finish. Sending a result again is harmless, because it has the claim's token. */
  async #finishSome(): Promise<Set<Claim>> {
    const { transport, finish } = this.context;
    const batch = this.#ended.filter(({ claim }) => !claim.lease.lost.aborted).slice(0, MOST_CLAIMS);
    const signal = batch[0]?.claim.lease.lost;
    if (!signal) return new Set();
    try {
      const request = { ...finish, jobs: batch.map(({ result }) => result) };
      // The program's own writes may be waiting for a rate.
      await transport.release("/v1/queue/finish", request, new Retry(Infinity, signal, "write"));
    } catch (error) {
      if (!signal.aborted) await this.#recover(error);
      if (signal.aborted || isTransient(error)) return new Set();
    }
    for (const { claim } of batch) this.#forget(claim);
    return new Set(batch.map(({ claim }) => claim));
  }
}
