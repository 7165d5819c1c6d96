// Two recipes that follow a prefix: the live view, and the observer of an election.

import { CALL, type Last, optionsOf } from "./arguments.js";
import { now } from "./clock.js";
import { Compacted, InvalidValue, Refused, SwiftwaterError, Unavailable } from "./errors.js";
import { list } from "./listing.js";
import type { Namespace } from "./namespace.js";
import type { Retry } from "./retry.js";
import type { Transport } from "./transport.js";
import { type Data, encodeBytes, type Value, type WireValue } from "./values.js";
import { backoff, type CallOptions, childOf, ignore, sleep } from "./waiting.js";
import { revisions, type WireChange } from "./watch.js";

export interface ViewOptions<V = Value> extends CallOptions {
  /** Runs after each listing, including the first, and after each revision that changes the view. */
  onChange?: (view: View<V>) => unknown;
}

/**
 * The keys under a prefix, always as of one revision. It keeps the process alive until it is closed. Reading a value that does not have the
 * scope's format throws `InvalidValue`.
 */
export interface View<V = Value> extends ReadonlyMap<string, V> {
  /** The revision of the latest listing or change. */
  readonly revision: number;
  /** True while the view keeps its last contents: after `close`, and from some seconds into an outage until its end. */
  readonly isCutOff: boolean;
  /** Resolves once the view shows every write that was acknowledged before the call. It throws `Unavailable` after the timeout. */
  sync(options?: CallOptions): Promise<void>;
  close(): void;
  [Symbol.asyncDispose](): Promise<void>;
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
type Update = { round?: Round; changes: WireChange[]; revision: number };
type Progress = { revision: number; last_change: number; cluster_id: string };

/** Yields a listing and then each revision, and lists again when the watch ends. `timeout` applies to the first listing. */
async function* updates(
  transport: Transport,
  prefix: string,
  signal: AbortSignal,
  timeout: number | undefined,
  setCutOff: (isCutOff: boolean) => void = ignore,
): AsyncGenerator<Update> {
  for (let failures = 0; ; failures++) {
    const began = now();
    const { entries, ...after } = await list(transport, prefix, { signal, timeout: failures === 0 ? timeout : Infinity });
    const scope = childOf(signal);
    // A member without a quorum accepts a watch, but not a read.
    async function onBreak(): Promise<void> {
      scope.signal.throwIfAborted();
      setCutOff(true);
      await list(transport, prefix, { limit: 1, keysOnly: true, signal: scope.signal, timeout: Infinity });
    }
    try {
      setCutOff(false);
      const round = { began, clusterId: after.clusterId, through: after.revision, end: () => scope.abort() };
      // The round must not keep a second copy of all values.
      yield { round, changes: entries.splice(0), revision: after.revision };
      for await (const { complete, through } of revisions(transport, prefix, { after, signal: scope.signal, onBreak })) {
        setCutOff(false);
        for (const changes of complete) {
          signal.throwIfAborted();
          yield { changes, revision: (changes[0] as WireChange).revision };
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

/** The map holds an `InvalidValue` in the place of a value that did not decode. */
function unwrap<V>(value: V): V {
  if (value instanceof InvalidValue) throw value;
  return value;
}

/** @internal */
export class LiveView<V> extends Map<string, V> implements View<V> {
  readonly #transport: Transport;
  readonly #space: Namespace<V>;
  readonly #prefix: string;
  readonly #scope: AbortController;
  /** Each wakes a call of `sync` after the next update. */
  readonly #sleepers = new Set<() => void>();
  /** `open` resolves only after the first listing has set this. */
  #round!: Round;
  #revision = 0;
  #isCutOff = false;

  private constructor(transport: Transport, space: Namespace<V>, prefix: Data, signal: AbortSignal | undefined) {
    super();
    this.#transport = transport;
    this.#space = space;
    this.#prefix = space.key(prefix);
    this.#scope = childOf(signal, transport.closing);
  }

  /** Resolves after the first listing. */
  static open<V>(transport: Transport, space: Namespace<V>, prefix: Data, { signal, timeout, onChange }: ViewOptions<V>): Promise<View<V>> {
    const view = new LiveView(transport, space, prefix, signal);
    return new Promise((resolve, reject) => {
      const notify = async () => {
        resolve(view);
        await onChange?.(view);
      };
      // A callback's error is an unhandled rejection, as in an event listener. It does not stop the view.
      view.#follow(notify, timeout).catch((error) => {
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
    const { signal, timeout } = optionsOf("sync", rest, ...CALL);
    const scope = childOf(signal, this.#scope.signal);
    const calledAt = now();
    try {
      const retry = this.#transport.retry({ signal: scope.signal, timeout });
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

  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }

  override get(key: string): V | undefined {
    return unwrap(super.get(key));
  }

  override *entries(): Generator<[string, V], undefined> {
    for (const [key, value] of super.entries()) yield [key, unwrap(value)];
  }

  override *values(): Generator<V, undefined> {
    for (const value of super.values()) yield unwrap(value);
  }

  override [Symbol.iterator](): Generator<[string, V], undefined> {
    return this.entries();
  }

  override forEach(visit: (value: V, key: string, map: Map<string, V>) => void, thisArgument?: unknown): void {
    super.forEach((value, key) => {
      visit.call(thisArgument, unwrap(value), key, this);
    });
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
    const progress = await this.#transport.read<Progress>("/v1/kv/progress", request, retry).catch((error) => {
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
    if (now() >= retry.deadline) {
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
    for (const change of changes) {
      const key = this.#space.relative(change.key);
      if (change.value) super.set(key, this.#decode(key, change.value));
      else super.delete(key);
    }
    this.#round = round ?? this.#round;
    this.#round.through = Math.max(this.#round.through, revision);
    for (const wake of this.#sleepers) wake();
    if (!round && changes.length === 0) return false;
    this.#revision = revision;
    return true;
  }

  #decode(key: string, value: WireValue): V {
    try {
      return this.#space.decode(key, value) as V;
    } catch (error) {
      return error as V;
    }
  }

  async #follow(notify: () => void, timeout: number | undefined): Promise<never> {
    const transport = this.#transport;
    const prefix = this.#prefix;
    const { signal } = this.#scope;
    const setCutOff = (isCutOff: boolean) => {
      this.#isCutOff = isCutOff;
    };
    let hasListed = false;
    for (;;) {
      try {
        for await (const update of updates(transport, prefix, signal, hasListed ? Infinity : timeout, setCutOff)) {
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

export async function* observe<V>(
  transport: Transport,
  space: Namespace<V>,
  name: string,
  options: CallOptions,
): AsyncGenerator<V | undefined, void> {
  const scope = childOf(options.signal, transport.closing);
  // The oldest key comes first: a listing is sorted once, and each later key is the newest.
  const queue = new Map<string, WireChange>();
  let reported: string | undefined;
  try {
    for await (const { round, changes } of updates(transport, space.key(`${name}/`), scope.signal, options.timeout)) {
      if (round) queue.clear();
      for (const change of changes.sort((a, b) => (a.created ?? 0) - (b.created ?? 0))) {
        const key = space.relative(change.key);
        if (queue.get(key)?.created !== change.created) queue.delete(key);
        if (change.value) queue.set(key, change);
      }
      const [[key, leader] = [""]] = queue;
      const current = `${leader?.revision} ${key}`;
      if (current !== reported) yield space.decode(key, leader?.value);
      reported = current;
    }
  } catch (error) {
    if (!transport.closing.aborted) throw error;
  } finally {
    scope.abort();
  }
}
