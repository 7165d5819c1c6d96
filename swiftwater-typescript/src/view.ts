// Two recipes that follow a prefix: the live view, and the observer of an election.

import { type Last, optionsOf } from "./arguments.js";
import { Compacted, Refused, SwiftwaterError, Unavailable } from "./errors.js";
import { list } from "./listing.js";
import type { Retry } from "./retry.js";
import type { Transport } from "./transport.js";
import { type Data, encodeBytes, type Value } from "./values.js";
import { backoff, type CallOptions, childOf, ignore, sleep } from "./waiting.js";
import { type Change, revisions } from "./watch.js";

export interface ViewOptions extends CallOptions {
  /** Runs after each listing, including the first, and after each revision that changes the view. */
  onChange?: (view: View) => unknown;
}

/** The keys under a prefix, always as of one revision. It keeps the process alive until it is closed. */
export interface View extends ReadonlyMap<string, Value> {
  /** The revision of the latest listing or change. */
  readonly revision: number;
  /** True while the view keeps its last contents: after `close`, and from some seconds into an outage until its end. */
  readonly isCutOff: boolean;
  /** Resolves once the view shows every write that was acknowledged before the call. It throws `Unavailable` after the client's timeout. */
  sync(options?: CallOptions): Promise<void>;
  close(): void;
}

/** One listing, and the watch that continues it. */
interface Round {
  readonly began: number;
  readonly clusterId: string;
  /** The view has applied all changes up to and including this revision. */
  through: number;
  /** Ends the watch, so that the next round begins. */
  end(): void;
}

/** A listing comes with its `round`, and replaces all earlier keys. Any other update without changes reports progress. */
type Update = { round?: Round; changes: Change[]; revision: number };
type Progress = { revision: number; last_change: number; cluster_id: string };

/** Yields a listing and then each revision, and lists again when the watch ends. `timeout` applies to the first listing. */
async function* updates(
  transport: Transport,
  prefix: Data,
  signal: AbortSignal,
  timeout: number,
  setCutOff: (isCutOff: boolean) => void = ignore,
): AsyncGenerator<Update> {
  for (let failures = 0; ; failures++) {
    const began = performance.now();
    const after = await list(transport, prefix, { signal }, failures === 0 ? timeout : Infinity);
    const scope = childOf(signal);
    // A member without a quorum accepts a watch, but not a read.
    async function onBreak(): Promise<void> {
      scope.signal.throwIfAborted();
      setCutOff(true);
      await list(transport, prefix, { limit: 1, keysOnly: true, signal: scope.signal }, Infinity);
    }
    try {
      setCutOff(false);
      const round = { began, clusterId: after.clusterId, through: after.revision, end: () => scope.abort() };
      yield { round, changes: after, revision: after.revision };
      for await (const { complete, through } of revisions(transport, prefix, { after, signal: scope.signal, onBreak })) {
        setCutOff(false);
        for (const changes of complete) {
          signal.throwIfAborted();
          yield { changes, revision: (changes[0] as Change).revision };
        }
        yield { changes: [], revision: through };
      }
    } catch (error) {
      signal.throwIfAborted();
      if (scope.signal.aborted) continue;
      if (!(error instanceof Compacted)) throw error;
    } finally {
      scope.abort();
    }
    setCutOff(true);
    await sleep(backoff(failures), signal);
  }
}

function refuseChange(): never {
  throw new TypeError("a view is read-only: write through the client");
}

export class LiveView extends Map<string, Value> implements View {
  readonly #transport: Transport;
  readonly #prefix: Data;
  readonly #scope: AbortController;
  /** Each wakes a call of `sync` after the next update. */
  readonly #sleepers = new Set<() => void>();
  /** `open` resolves only after the first listing has set this. */
  #round!: Round;
  #revision = 0;
  #isCutOff = false;

  private constructor(transport: Transport, prefix: Data, signal: AbortSignal | undefined) {
    super();
    this.#transport = transport;
    this.#prefix = prefix;
    this.#scope = childOf(signal, transport.closing);
  }

  /** Resolves after the first listing. */
  static open(transport: Transport, prefix: Data, { signal, onChange }: ViewOptions): Promise<View> {
    const view = new LiveView(transport, prefix, signal);
    return new Promise((resolve, reject) => {
      const notify = async () => {
        resolve(view);
        await onChange?.(view);
      };
      // A callback's error is an unhandled rejection, as in an event listener. It does not stop the view.
      view.#follow(notify).catch((error) => {
        view.close();
        reject(error);
      });
    });
  }

  get revision(): number {
    return this.#revision;
  }

  get isCutOff(): boolean {
    return this.#isCutOff || this.#scope.signal.aborted;
  }

  async sync(...rest: Last): Promise<void> {
    const scope = childOf(optionsOf("sync", rest, "signal").signal, this.#scope.signal);
    const retry = this.#transport.retry({ signal: scope.signal });
    const calledAt = performance.now();
    try {
      // A listing that began after the call has all earlier writes.
      do {
        if (await this.#catchUp(this.#round, retry)) return;
      } while (this.#round.began <= calledAt);
    } finally {
      scope.abort();
    }
  }

  close(): void {
    this.#scope.abort(new SwiftwaterError(`the view of "${this.#prefix}" is closed; open a new one`));
  }

  override set(): never {
    refuseChange();
  }

  override delete(): never {
    refuseChange();
  }

  override clear(): never {
    refuseChange();
  }

  /** Returns false if the next round begins first. */
  async #catchUp(round: Round, retry: Retry): Promise<boolean> {
    const request = { prefix: encodeBytes(this.#prefix), after_revision: round.through };
    const progress = await this.#transport.call<Progress>("/v1/kv/progress", request, retry).catch((error) => {
      if (!(error instanceof Refused && error.code === "OUT_OF_RANGE")) throw error;
    });
    // The history is compacted, or the store was replaced. The watch may never notice a compaction.
    const needsListing = progress?.cluster_id !== round.clusterId;
    if (needsListing) round.end();
    while (needsListing || round.through < progress.last_change) {
      if (this.#round !== round) return false;
      await this.#nextUpdate(retry);
    }
    round.through = Math.max(round.through, progress.revision);
    return true;
  }

  async #nextUpdate(retry: Retry): Promise<void> {
    if (performance.now() >= retry.deadline) {
      throw new Unavailable(`the view of "${this.#prefix}" did not catch up in time; try again, or raise timeout`);
    }
    let wake = ignore;
    const update = new Promise<void>((resolve) => {
      wake = resolve;
    });
    this.#sleepers.add(wake);
    await retry.wait(update).finally(() => this.#sleepers.delete(wake));
  }

  /** Returns whether the update was more than a report of progress. */
  #apply({ round, changes, revision }: Update): boolean {
    if (round) super.clear();
    for (const { key, value } of changes) {
      if (value === undefined) super.delete(key);
      else super.set(key, value);
    }
    this.#round = round ?? this.#round;
    this.#round.through = Math.max(this.#round.through, revision);
    for (const wake of this.#sleepers) wake();
    if (!round && changes.length === 0) return false;
    this.#revision = revision;
    return true;
  }

  async #follow(notify: () => void): Promise<never> {
    const transport = this.#transport;
    const prefix = this.#prefix;
    const { signal } = this.#scope;
    const setCutOff = (isCutOff: boolean) => {
      this.#isCutOff = isCutOff;
    };
    let hasListed = false;
    for (;;) {
      try {
        for await (const update of updates(transport, prefix, signal, hasListed ? Infinity : transport.timeout, setCutOff)) {
          hasListed = true;
          if (this.#apply(update)) notify();
        }
      } catch (error) {
        if (!hasListed || signal.aborted) throw error;
        transport.warn(`the view of ${prefix} is cut off, and will try again: ${(error as Error).message}`);
        setCutOff(true);
        await sleep(5000, signal);
      }
    }
  }
}

export async function* observe(transport: Transport, name: string, options: CallOptions): AsyncGenerator<Value | undefined, void> {
  const scope = childOf(options.signal, transport.closing);
  // The oldest key comes first: a listing is sorted once, and each later key is the newest.
  const queue = new Map<string, Change>();
  let reported: string | undefined;
  try {
    for await (const { round, changes } of updates(transport, `${name}/`, scope.signal, transport.timeout)) {
      if (round) queue.clear();
      for (const change of changes.sort((a, b) => a.created - b.created)) {
        if (queue.get(change.key)?.created !== change.created) queue.delete(change.key);
        if (change.value !== undefined) queue.set(change.key, change);
      }
      const [leader] = queue.values();
      const current = `${leader?.revision} ${leader?.key}`;
      if (current !== reported) yield leader?.value;
      reported = current;
    }
  } catch (error) {
    if (!transport.closing.aborted) throw error;
  } finally {
    scope.abort();
  }
}
