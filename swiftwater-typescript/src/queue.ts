// A work queue (docs/use/queues.md).

import { CALL, type Last, optionsOf } from "./arguments.js";
import type { Input } from "./formats.js";
import { decodePayload, type Handler, type QueueContext, type WireJob } from "./job.js";
import { type Namespace, setDecoded } from "./namespace.js";
import { decodePut, type PutResult, type WirePut } from "./transact.js";
import type { Transport } from "./transport.js";
import { asText, bytes, type Data, decodeKey, encodeBytes, type WireBytes } from "./values.js";
import type { CallOptions } from "./waiting.js";
import { Worker, type WorkOptions } from "./worker.js";

const SHOW = "/v1/queue/show";
const LONGEST_NAME = 1024;
const LONGEST_DELAY = 365 * 86400;
const RESERVED = /\/\.(jobs|claims|delays|ids|dead)(\/|$)/;

/** These settings are not stored. Give every worker of a queue the same ones. */
export interface QueueOptions {
  /** How often a job is taken before it becomes a dead letter. The default is 5. */
  attempts?: number | undefined;
  /** Seconds before the first retry, doubled for each later one. The default is 1. */
  backoff?: number | undefined;
  /** The most jobs that run at a time, in all workers together. The default is no limit. */
  limit?: number | undefined;
  /** Seconds for which a successful job's ID still makes a duplicate. The default is 0. */
  keep?: number | undefined;
}

export interface PutOptions {
  /** While the queue has a job or a dead letter with this ID, the put adds nothing. */
  id?: string | undefined;
  /** Seconds before the job may run. */
  delay?: number | undefined;
}

/** What a queue takes. The index keeps the compiler from widening `P` to fit a wrong payload. */
export type Payload<P> = [Input<P>][P extends unknown ? 0 : never];
export type QueueCounts = { waiting: number; running: number; delayed: number; dead: number };
/** Reading a `payload` that does not decode throws `InvalidValue`. */
export type DeadJob<P> = { id: string; payload: P; attempt: number; error: string };

type WirePage = { counts: QueueCounts; jobs: WireJob[]; next?: WireBytes };

function checkedName(subject: string, name: string): Buffer {
  const encoded = bytes(name);
  if (encoded.length >= 1 && encoded.length <= LONGEST_NAME) return encoded;
  throw new RangeError(`${subject} must have 1 to ${LONGEST_NAME} bytes, not ${encoded.length}`);
}

/** In base 64, because `toJSON` would take an ID of digits for a lease's. */
const encodeID = (id: string): WireBytes => ({ base64: checkedName("a job's ID", id).toString("base64") });

function encodeDelay(name: string, seconds: number): number {
  if (!(seconds >= 0 && seconds <= LONGEST_DELAY)) throw new RangeError(`${name} must be from 0 to 365 days, not ${seconds} seconds`);
  return Math.ceil(seconds * 1000);
}

function encodeCount(name: string, count: number): number {
  if (count < 1 || count >= 2 ** 32) throw new RangeError(`${name} must be from 1 to ${2 ** 32 - 1}, not ${count}`);
  return count;
}

/** Jobs with payloads of type `P`, in a scope with values of type `V`. Each job runs at least once, and commits exactly once. */
export class Queue<P, V = P> {
  readonly #context: QueueContext<V>;

  /** @internal */
  constructor(transport: Transport, space: Namespace<V>, name: Data, options: QueueOptions) {
    const { attempts = 5, backoff = 1, limit = Infinity, keep = 0 } = options;
    const stored = asText(name) && space.key(name);
    checkedName("a queue's name", stored);
    if (RESERVED.test(stored))
      throw new RangeError("no part of a queue's name after a slash may be .jobs, .claims, .delays, .ids or .dead");
    const shared = { queue: encodeBytes(stored), attempts: encodeCount("attempts", attempts) };
    const take = { ...shared, limit: limit === Infinity ? undefined : encodeCount("limit", limit) };
    const finish = { ...shared, backoff_ms: encodeDelay("backoff", backoff), keep_ms: encodeDelay("keep", keep) };
    this.#context = { transport, space, name: asText(name), queue: shared.queue, take, finish };
  }

  /** Adds a job. In a transaction, use `txn.put` or `tx.put`. */
  async put(payload: Input<P>, ...rest: Last<PutOptions & CallOptions>): Promise<PutResult> {
    const { transport } = this.#context;
    const options = optionsOf("put", rest, "id", "delay", ...CALL);
    const request = this.encodePut(payload, options);
    const retry = transport.retry(options, "write");
    retry.mayGather = true;
    return decodePut(await transport.write<WirePut>("/v1/queue/put", request, retry));
  }

  /**
   * Runs `handler` for each job. Returning finishes the job, and throwing retries it. The promise resolves once `signal` has aborted and
   * the running handlers have returned. It outlasts any outage, and rejects only for a permanent refusal or a closed client.
   */
  async work(handler: Handler<P, V>, ...rest: Last<WorkOptions>): Promise<void> {
    if (typeof handler !== "function") throw new TypeError("work: the first argument must be a function");
    const options = optionsOf("work", rest, "concurrency", "ttl", "jobTimeout", "untilEmpty", "signal");
    return new Worker(this.#context, handler, options, (signal) => this.counts({ signal })).run();
  }

  async counts(...rest: Last): Promise<QueueCounts> {
    const { waiting, running, delayed, dead } = (await this.#show({}, optionsOf("counts", rest, ...CALL))).counts;
    return { waiting, running, delayed, dead };
  }

  /** The jobs that have used up their attempts, oldest first. */
  async *dead(...rest: Last): AsyncGenerator<DeadJob<P>, void> {
    const options = optionsOf("dead", rest, ...CALL);
    let page: WirePage | undefined;
    do {
      page = await this.#show({ state: "DEAD", start_after: page?.next }, options);
      for (const job of page.jobs) {
        const letter = { id: decodeKey(job.id), attempt: job.attempt, error: job.error ?? "" } as DeadJob<P>;
        setDecoded(letter, "payload", () => decodePayload(this.#context, ".dead", job) as P);
        yield letter;
      }
    } while (page.next);
  }

  /** Puts a dead letter at the end of the queue, with all of its attempts. Returns false if no dead letter has this ID. */
  async retry(id: string, ...rest: Last): Promise<boolean> {
    return (await this.#change<{ retried: boolean }>("retry", id, rest)).retried;
  }

  /** Deletes a job in any state. A running job can then no longer commit. Returns false if no job has this ID. */
  async cancel(id: string, ...rest: Last): Promise<boolean> {
    return (await this.#change<{ cancelled: boolean }>("cancel", id, rest)).cancelled;
  }

  /** @internal */
  encodePut(payload: unknown, { id, delay = 0 }: PutOptions): object {
    const { space, queue } = this.#context;
    const value = space.encode(payload);
    if (!("data" in value)) throw new TypeError("put: a payload cannot be a list; use a scope with JSON values");
    return { queue, payload: value.data, id: id === undefined ? undefined : encodeID(id), delay_ms: encodeDelay("delay", delay) };
  }

  #show(request: object, options: CallOptions): Promise<WirePage> {
    const { transport, queue } = this.#context;
    return transport.read(SHOW, { queue, ...request }, transport.retry(options));
  }

  #change<T>(call: string, id: string, rest: Last): Promise<T> {
    const { transport, queue } = this.#context;
    return transport.write(`/v1/queue/${call}`, { queue, id: encodeID(id) }, transport.retry(optionsOf(call, rest, ...CALL), "write"));
  }
}
