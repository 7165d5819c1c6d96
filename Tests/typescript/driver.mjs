// The driver of the TypeScript package. Tests/python/clients/client_drivers.py has the protocol.

import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import {
  Client,
  Compacted,
  LockLost,
  LockTimeout,
  OutcomeUnknown,
  Refused,
  txn,
  Unavailable,
} from "../../swiftwater-typescript/dist/index.js";

const ERRORS = [Unavailable, OutcomeUnknown, Refused, Compacted, LockLost, LockTimeout];
const { endpoints, ...settings } = JSON.parse(process.argv[2]);
const db = new Client(endpoints, settings);
const commands = new Map();

const say = (id, fields) => console.log(JSON.stringify({ id, ...fields }));
const untilAborted = (signal) => sleep(2 ** 31 - 1, null, { signal });

async function hold({ id, name, ttl, wait, value, break: breaks, freeze }, signal) {
  const released = new Promise((resolve) => {
    commands.get(id).release = resolve;
  });
  async function block(lock) {
    say(id, { event: "held", token: lock.token, key: lock.key });
    if (breaks) return db.delete(lock.key);
    if (freeze) {
      process.kill(process.pid, "SIGSTOP");
      say(id, { event: "resumed", lost: lock.lost.aborted });
    }
    await Promise.race([released, untilAborted(signal), untilAborted(lock.lost).catch(() => say(id, { event: "lost" }))]);
  }
  await db.withLock(name, block, { ttl, wait: wait ?? undefined, value, signal });
}

async function follow({ id, prefix, slow, syncs }, signal) {
  let calls = 0;
  async function onChange(view) {
    commands.get(id).view = view;
    if (syncs) await view.sync();
    say(id, { event: "view", entries: Object.fromEntries(view) });
    if (slow && ++calls > 1) await sleep(60_000);
  }
  await db.view(prefix, { signal, onChange });
  return untilAborted(signal);
}

async function increment({ key, by, ttl, in_transaction }, signal) {
  if (!in_transaction) return db.increment(key, by ?? undefined, { ttl, signal });
  return (await db.transact([txn.increment(key, by ?? undefined, { ttl })], { signal })).results[0];
}

const transactions = {
  async transfer(tx, { source, target, amount }) {
    tx.set(source, String(Number(await tx.get(source)) - amount));
    tx.set(target, String(Number(await tx.get(target)) + amount));
  },
  async claim(tx, { prefix, key, most }) {
    const hasRoom = (await tx.range(prefix)).length < most;
    if (hasRoom) tx.set(key, "");
    return hasRoom;
  },
  async leave(tx, { prefix, key, least }) {
    const mayLeave = (await tx.range(prefix)).length > least;
    if (mayLeave) tx.delete(key);
    return mayLeave;
  },
};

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
      return increment(command, signal);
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
      return follow(command, signal);
    case "read_view":
      return Object.fromEntries(commands.get(target).view);
    case "sync_view":
      await commands.get(target).view.sync({ signal });
      return Object.fromEntries(commands.get(target).view);
    case "misplace":
      return db.set(key, "", { expires: 30 });
    case "transfer":
    case "claim":
    case "leave":
      return db.atomically((tx) => transactions[op](tx, command), { signal });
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
