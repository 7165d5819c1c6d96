// One run of a job's handler.

import { inspect } from "node:util";
import { Alarm, punctualController } from "./alarms.js";
import { CALL, type Last, optionsOf } from "./arguments.js";
import { type AtomicOptions, atomically, type Tx } from "./atomically.js";
import { bootTime } from "./clock.js";
import { JobTimeout } from "./errors.js";
import type { Lease } from "./lease.js";
import type { Namespace } from "./namespace.js";
import type { Transport } from "./transport.js";
import { decodeKey, type WireBytes } from "./values.js";
import { ignore, onAbort } from "./waiting.js";

const LONGEST_ERROR = 1024;

/** A job with a payload of type `P`, in a scope with values of type `V`. */
export interface Job<P, V = P> {
  readonly id: string;
  readonly payload: P;
  /** 1 in the first run. */
  readonly attempt: number;
  /** A fencing token, greater than that of every earlier run. */
  readonly token: number;
  /** Aborts with `LeaseLost` when another worker may get the job, and with `JobTimeout` after `jobTimeout`. */
  readonly signal: AbortSignal;
  /**
   * Like `atomically` in the queue's scope, but the same transaction finishes the job. If the job was cancelled or its claim has ended,
   * it writes nothing, and throws `Refused` with the reason "claimLost".
   */
  commit<T>(body: (tx: Tx<V>) => T | Promise<T>, options?: AtomicOptions): Promise<T>;
}

export type Handler<P, V = P> = (job: Job<P, V>) => unknown;

/** `name` is relative to the scope, and `queue` is the store's form of it. `take` and `finish` are the fixed fields of those requests. */
export type QueueContext<V> = { transport: Transport; space: Namespace<V>; name: string; queue: WireBytes; take: object; finish: object };
export type WireJob = { name: WireBytes; id: WireBytes; payload: WireBytes; attempt: number; token: number; lease: string; error?: string };
/** With `isPrivate`, the lease belongs to this claim alone, and ends with it. */
export type Claim = { job: WireJob; lease: Lease; isPrivate: boolean };
export type JobResult = { name: WireBytes; token: number; error?: string };

export function decodePayload<V>({ space, name }: QueueContext<V>, folder: ".jobs" | ".dead", job: WireJob): unknown {
  return space.decode(`${name}/${folder}/${decodeKey(job.name)}`, { data: job.payload });
}

/** A handler may throw anything. The detour through bytes also repairs broken surrogate pairs. */
function describe(error: unknown): string {
  const text = error instanceof Error ? `${error.name}: ${error.message}` : inspect(error);
  return Buffer.from(text).toString("utf8", 0, LONGEST_ERROR);
}

/** Returns what Finish must report, or undefined if the job has committed. `timeout` is in seconds. */
export async function runJob<P, V>(
  context: QueueContext<V>,
  { job, lease, isPrivate }: Claim,
  handler: Handler<P, V>,
  timeout: number,
): Promise<JobResult | undefined> {
  const result = { name: job.name, token: job.token };
  const id = decodeKey(job.id);
  const controller = punctualController();
  const forgetLease = onAbort(lease.lost, () => controller.abort(lease.lost.reason));
  const expire = () => controller.abort(new JobTimeout(`job "${id}" ran for more than ${timeout} seconds`));
  const alarm = timeout < Infinity ? new Alarm(bootTime() + timeout * 1000, expire) : undefined;
  const commits = new Set<Promise<unknown>>();
  let isCommitted = false;

  // The signal does not end a commit. The cluster decides whether the claim still holds, so the outcome is known.
  async function commit<T>(body: (tx: Tx<V>) => T | Promise<T>, ...rest: Last<AtomicOptions>): Promise<T> {
    const options = optionsOf("commit", rest, "fence", ...CALL);
    const finish = { finish_jobs: { ...context.finish, jobs: [result] } };
    const committing = atomically(context.transport, context.space, body, options, finish).then((value) => {
      isCommitted = true;
      if (isPrivate) forgetLease();
      return value;
    });
    commits.add(committing);
    return committing.finally(() => commits.delete(committing));
  }

  try {
    const payload = decodePayload(context, ".jobs", job) as P;
    await handler({ id, payload, attempt: job.attempt, token: job.token, signal: controller.signal, commit });
    // A commit that the handler has not awaited must not lose a race with Finish.
    await Promise.all(commits);
    // A handler may return early because of its signal.
    controller.signal.throwIfAborted();
    return isCommitted ? undefined : result;
  } catch (error) {
    await Promise.all(commits).catch(ignore);
    return isCommitted ? undefined : { ...result, error: describe(controller.signal.reason ?? error) };
  } finally {
    forgetLease();
    alarm?.cancel();
  }
}
