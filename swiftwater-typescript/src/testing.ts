/** A temporary cluster for tests, run by `swiftwater up --test`. */

import { spawn } from "node:child_process";
import type { Socket } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after } from "./clock.js";
import { SwiftwaterError } from "./errors.js";

export interface Cluster {
  /** All addresses, as `Client` and SWIFTWATER_ENDPOINTS take them. */
  readonly endpoints: string;
  /** Each member's address, by name. */
  readonly members: Readonly<Record<string, string>>;
  /** Holds the members' data and logs, until the cluster ends. */
  readonly directory: string;
  /** The messages of `swiftwater up`, with the last log lines of any member that crashed. */
  readonly log: string;
  /** Waits for a leader, and returns its name. Fails unless a majority is running. */
  leader(): Promise<string>;
  /** Ends a member at once, as a crash would. */
  kill(name: string): Promise<void>;
  /** Shuts a member down. A leader hands over first. */
  stop(name: string): Promise<void>;
  /** Suspends a member. Its connections stay open. */
  freeze(name: string): Promise<void>;
  /** Lets a frozen member continue. */
  resume(name: string): Promise<void>;
  /** Starts a member with its address and data, and waits until it answers. A running member is killed first. */
  restart(name: string): Promise<void>;
  /** Ends the members, and removes their directory. */
  close(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

interface Started {
  endpoints: string;
  directory: string;
  members: { name: string; address: string }[];
}

/** Starts members named n1, n2 … on free ports, and waits for a leader. They end with `close`, or with this process. */
export async function startCluster(options: { members?: number } = {}): Promise<Cluster> {
  if (typeof options !== "object" || options === null || Object.keys(options).some((name) => name !== "members")) {
    throw new TypeError("startCluster takes only the option members, such as { members: 5 }");
  }
  const up = new Up(options.members ?? 3);
  const started = await up.answer<Started>();
  const members = Object.fromEntries(started.members.map(({ name, address }) => [name, address]));
  const order = (verb: string) => async (name: string) => {
    if (!Object.hasOwn(members, name))
      throw new SwiftwaterError(`unknown member '${name}'; members are ${Object.keys(members).join(", ")}`);
    await up.ask(`${verb} ${name}`);
  };
  return {
    endpoints: started.endpoints,
    members,
    directory: started.directory,
    get log() {
      return up.log;
    },
    leader: async () => (await up.ask<{ leader: string }>("leader")).leader,
    kill: order("kill"),
    stop: order("stop"),
    freeze: order("freeze"),
    resume: order("resume"),
    restart: order("restart"),
    close: () => up.close(),
    [Symbol.asyncDispose]: () => up.close(),
  };
}

/** The process. It answers commands in order, and keeps Node alive only while a call waits. */
class Up {
  log = "";
  readonly #child;
  readonly #lines: AsyncIterator<string>;
  /** Why no further answer comes. */
  readonly #ending: Promise<string>;

  constructor(members: number) {
    const directory = process.env.SWIFTWATER_BIN_DIR;
    const program = directory ? join(directory, "swiftwater") : "swiftwater";
    // In a session of its own, `up` survives a signal to our process group, and cleans up.
    const child = spawn(program, ["up", "--test", `--nodes=${members}`], { detached: true });
    this.#child = child;
    this.#ending = new Promise((resolve) => {
      child.on("close", () => resolve(`\`swiftwater up --test\` has ended:\n${this.log}`));
      child.on("error", (error) =>
        resolve(
          `cannot run ${program} (${error.message}); install a release's server, such as with \`pip install swiftwater_server-*.whl\`, ` +
            "and put swiftwater and swiftwaterd on PATH, or set SWIFTWATER_BIN_DIR to their directory",
        ),
      );
    });
    this.#lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    child.stderr.setEncoding("utf8").on("data", (text) => {
      this.log += text;
    });
    // The missing answer reports a failed write.
    child.stdin.on("error", () => {});
    child.unref();
    for (const stream of [child.stdin, child.stdout, child.stderr]) (stream as Partial<Socket>).unref?.();
  }

  ask<T>(command: string): Promise<T> {
    this.#child.stdin.write(`${command}\n`);
    return this.answer();
  }

  async answer<T>(): Promise<T> {
    const line = await keepingAlive(this.#lines.next());
    if (line.done) throw new SwiftwaterError(await keepingAlive(this.#ending));
    const answer = JSON.parse(line.value);
    if (answer.error) throw new SwiftwaterError(answer.error);
    return answer;
  }

  async close(): Promise<void> {
    this.#child.stdin.end();
    this.#child.kill();
    await keepingAlive(this.#ending);
  }
}

function keepingAlive<T>(promise: Promise<T>): Promise<T> {
  return promise.finally(after(Infinity, () => {}));
}
