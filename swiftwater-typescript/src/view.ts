// Two recipes that follow a prefix: the live view, and the observer of an election.

import { Compacted } from "./errors.js";
import { list } from "./listing.js";
import type { Transport } from "./transport.js";
import type { Data, Value } from "./values.js";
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
  close(): void;
}

/** A listing replaces all earlier keys. */
type Update = { isListing: boolean; changes: Change[]; revision: number };

/** Yields a listing and then each revision, and lists again when the watch ends. `timeout` applies to the first listing. */
async function* updates(
  transport: Transport,
  prefix: Data,
  signal: AbortSignal,
  timeout: number,
  setCutOff: (isCutOff: boolean) => void = ignore,
): AsyncGenerator<Update> {
  // A member without a quorum accepts a watch, but not a read.
  async function onBreak(): Promise<void> {
    setCutOff(true);
    await list(transport, prefix, { limit: 1, keysOnly: true, signal }, Infinity);
  }
  for (let failures = 0; ; failures++) {
    const after = await list(transport, prefix, { signal }, failures === 0 ? timeout : Infinity);
    setCutOff(false);
    yield { isListing: true, changes: after, revision: after.revision };
    try {
      for await (const batch of revisions(transport, prefix, { after, signal, onBreak })) {
        setCutOff(false);
        for (const changes of batch) {
          signal.throwIfAborted();
          yield { isListing: false, changes, revision: (changes[0] as Change).revision };
        }
      }
    } catch (error) {
      if (!(error instanceof Compacted)) throw error;
    }
    setCutOff(true);
    await sleep(backoff(failures), signal);
  }
}

function refuseChange(): never {
  throw new TypeError("a view is read-only: write through the client");
}

export class LiveView extends Map<string, Value> implements View {
  readonly #scope: AbortController;
  #revision = 0;
  #isCutOff = false;

  private constructor(scope: AbortController) {
    super();
    this.#scope = scope;
  }

  /** Resolves after the first listing. */
  static open(transport: Transport, prefix: Data, { signal, onChange }: ViewOptions): Promise<View> {
    const view = new LiveView(childOf(signal, transport.closing));
    return new Promise((resolve, reject) => {
      const notify = async () => {
        resolve(view);
        await onChange?.(view);
      };
      // A callback's error is an unhandled rejection, as in an event listener. It does not stop the view.
      view.#follow(transport, prefix, notify).catch((error) => {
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

  close(): void {
    this.#scope.abort();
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

  async #follow(transport: Transport, prefix: Data, notify: () => void): Promise<never> {
    const { signal } = this.#scope;
    const setCutOff = (isCutOff: boolean) => {
      this.#isCutOff = isCutOff;
    };
    let hasListed = false;
    for (;;) {
      try {
        for await (const update of updates(transport, prefix, signal, hasListed ? Infinity : transport.timeout, setCutOff)) {
          if (update.isListing) super.clear();
          for (const { key, value } of update.changes) {
            if (value === undefined) super.delete(key);
            else super.set(key, value);
          }
          this.#revision = update.revision;
          hasListed = true;
          notify();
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
  const queue = new Map<string, Change>();
  let reported: string | undefined;
  try {
    for await (const { isListing, changes } of updates(transport, `${name}/`, scope.signal, transport.timeout)) {
      if (isListing) queue.clear();
      for (const change of changes) {
        if (change.value === undefined) queue.delete(change.key);
        else queue.set(change.key, change);
      }
      const [leader] = [...queue.values()].sort((a, b) => a.created - b.created);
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
