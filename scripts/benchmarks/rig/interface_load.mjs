// The TypeScript client of `scripts/bench interfaces`. Arguments: a member's address, and the seconds for each figure.

import { randomBytes } from "node:crypto";
import { Client, txn } from "../../../swiftwater-typescript/dist/index.js";

const SIZES = { small: [256, 2], large: [1_000_000, 100] };
const [address, seconds] = process.argv.slice(2);
const db = new Client(address);

async function microseconds(call, callers = 1) {
  await call();
  const began = performance.now();
  let count = 0;
  async function repeat() {
    do {
      await call();
      count++;
    } while (performance.now() < began + 1000 * seconds);
  }
  await Promise.all(Array.from({ length: callers }, repeat));
  return (1000 * (performance.now() - began)) / count;
}

const calls = { lock: () => db.withLock("lock", () => {}), counter: () => db.increment("counter") };
for (const [size, [bytes, sets]] of Object.entries(SIZES)) {
  const values = [0, 1].map(() => randomBytes((bytes * 3) / 4).toString("base64"));
  const fresh = () => values.reverse()[0];
  const keys = Array.from({ length: sets }, (_, number) => `transaction/${String(number).padStart(5, "0")}`);
  const watched = `typescript-watch-${size}`;
  const events = (await db.watch({ key: watched }))[Symbol.asyncIterator]();
  calls[`get, ${size}`] = () => db.get(size);
  calls[`set, ${size}`] = () => db.set("set", fresh());
  calls[`range, ${size}`] = () => db.range(`range-${size}/`);
  calls[`transaction, ${size}`] = () => db.transact(keys.map((key) => txn.set(key, "v".repeat(100))));
  calls[`watch, ${size}`] = () => Promise.all([db.set(watched, fresh()), events.next()]);
}
const figures = {};
// The first pass lets the compiler warm up.
for (const _ of [0, 1]) {
  for (const [name, call] of Object.entries(calls)) figures[name] = await microseconds(call);
  for (const feature of ["get", "set"]) figures[`${feature}, 64 callers`] = await microseconds(calls[`${feature}, small`], 64);
}
console.log(JSON.stringify(figures));
await db.close();
