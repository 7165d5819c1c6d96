// The driver of the TypeScript package. Tests/python/clients/client_drivers.py has the protocol.

import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, Compacted, LockLost, LockTimeout, OutcomeUnknown, Refused, Unavailable } from "../../swiftwater-typescript/dist/index.js";

const ERRORS = [Unavailable, OutcomeUnknown, Refused, Compacted, LockLost, LockTimeout];
const { endpoints, ...settings } = JSON.parse(process.argv[2]);
const db = new Client(endpoints, settings);
const commands = new Map();

const say = (id, fields) => console.log(JSON.stringify({ id, ...fields }));
const untilAborted = (signal) => sleep(2 ** 31 - 1, null, { signal });

async function hold({ id, name, ttl, wait, value }, signal) {
  const released = new Promise((resolve) => {
    commands.get(id).release = resolve;
  });
  async function block(lock) {
    say(id, { event: "held", token: lock.token, key: lock.key });
    await Promise.race([released, untilAborted(signal), untilAborted(lock.lost).catch(() => say(id, { event: "lost" }))]);
  }
  await db.withLock(name, block, { ttl, wait: wait ?? undefined, value, signal });
}

async function perform(command, signal) {
  const { id, op, key, value, prefix, target } = command;
  switch (op) {
    case "get":
    case "exists":
      return db[op](key, { signal });
    case "set":
    case "append":
      return void (await db[op](key, value, { signal }));
    case "set_if_absent":
      return db.setIfAbsent(key, value, { signal });
    case "increment":
      return db.increment(key, 1, { signal });
    case "delete_prefix":
      return void (await db.deleteRange(prefix, { signal }));
    case "delete_all":
      return void (await db.deleteAll({ signal }));
    case "watch":
      for await (const change of await db.watch(prefix, { fromRevision: command.from, signal })) {
        say(id, { event: "change", key: change.key, value: change.value ?? null, revision: change.revision });
      }
      return;
    case "view":
      await db.view(prefix, { signal, onChange: (view) => say(id, { event: "view", entries: Object.fromEntries(view) }) });
      return untilAborted(signal);
    case "observe":
      for await (const leader of db.observe(command.name, { signal })) say(id, { event: "leader", value: leader ?? null });
      return;
    case "register":
      await db.register(key, value, command.ttl, { signal });
      return say(id, { event: "registered" });
    case "lock":
      return hold(command, signal);
    case "release":
      return commands.get(target).release();
    case "cancel":
      return commands.get(target).controller.abort();
    case "close":
      return db.close();
    default:
      throw new Error(`unknown op ${op}`);
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  const command = JSON.parse(line);
  const controller = new AbortController();
  commands.set(command.id, { controller });
  perform(command, controller.signal).then(
    (result) => say(command.id, { result: result ?? null }),
    (error) => {
      const kind = error.name === "AbortError" ? "Cancelled" : ERRORS.find((type) => error instanceof type)?.name;
      say(command.id, { error: kind ?? "Error", message: error.message });
    },
  );
}
process.exit(0);
