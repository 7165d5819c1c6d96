// Calls that the shared scenarios do not reach. `node calls.mjs NAME` runs one case, which must let the process exit by itself.

import assert from "node:assert/strict";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { bytes, Client, LeaseLost, LockLost, Refused, txn } from "swiftwater";

const db = new Client();
const numbers = (count) => Array.from({ length: count }, (_, number) => number);
const next = async (iterator) => (await iterator.next()).value;

async function until(condition) {
  while (!(await condition())) await sleep(20);
}

const cases = {
  async keys() {
    const revision = await db.set("k", "é");
    assert.deepEqual([await db.append("k", "!"), await db.length("k"), await db.get("k", { at: revision })], [3, 3, "é"]);
    assert.deepEqual(await db.entry("k"), {
      key: "k",
      value: "é!",
      revision: revision + 1,
      created: revision,
      version: 2,
      lease: undefined,
    });
    assert.deepEqual([await db.delete("k"), await db.delete("k"), await db.entry("k")], ["é!", undefined, undefined]);
    await db.set("k", []);
    assert.deepEqual([await db.appendItem("k", "a"), await db.get("k", { consistency: "local" })], [1, ["a"]]);
    await db.set("timed", "40", { ttl: 600 });
    const { lease } = await db.entry("timed");
    assert.deepEqual([await db.increment("timed", -42), (await db.entry("timed")).lease], [-2, lease]);
    await assert.rejects(db.increment("timed", Number.MIN_SAFE_INTEGER), Refused);
  },

  async binary() {
    const key = Buffer.from([0xfe, 0xff, 0x00, 0xc3, 0xa9]);
    const value = Buffer.from(numbers(256));
    const watch = await db.watch(key.subarray(0, 2), { withPrevious: true });
    await db.set(key, value);
    const [entry] = await db.range(key.subarray(0, 2));
    assert.deepEqual([bytes(entry.key), entry.value, await db.get(entry.key)], [key, value, value]);
    const text = '\ufeff💀 {"lease":12345678901234567890,"id":"1"}';
    await db.set(entry.key, text);
    assert.deepEqual([(await next(watch)).key, (await next(watch)).previous, await db.get(key)], [entry.key, value, text]);
    await db.set(Buffer.of(0xff), "outside");
    assert.equal(await db.deleteRange(key.subarray(0, 2)), 1);
    watch.close();
    (await db.watch({ key: Buffer.alloc(4096, 0xff) })).close();
    await assert.rejects(db.watch("k".repeat(4097)), /shorter prefix/);
  },

  async ranges() {
    // Three pages.
    const value = "x".repeat(100_000);
    const keys = numbers(25).map((number) => `r/${number + 10}`);
    await Promise.all(keys.map((key) => db.set(key, value)));
    const listing = await db.range("r/");
    assert.deepEqual(
      listing.map((entry) => entry.value === value && entry.key),
      keys,
    );
    assert.deepEqual([(await db.range("r/", { limit: 15 })).length, await db.keys({ start: "r/11", end: "r/13" })], [15, ["r/11", "r/12"]]);
    assert.deepEqual([await db.deleteRange({ start: "r/30", end: "r0" }), await db.count("r/"), await db.deleteRange("r/9")], [5, 20, 0]);
    for await (const change of await db.watch("r/", { after: listing })) return assert.equal(change.key, "r/30");
  },

  async transactions() {
    const operations = [txn.set("t", "a"), txn.append("t", "b"), txn.get("t"), txn.length("t"), txn.appendItem("u", ""), txn.delete("u")];
    const { revision, ...result } = await db.transact(operations, { when: [txn.absent("t")] });
    assert.deepEqual(result, { succeeded: true, results: [revision, 2, "ab", 2, 1, [""]] });
    const when = [txn.exists("t"), txn.value("t", "<", "b"), txn.revision("t", "==", revision), txn.version("t", "!=", 0)];
    assert.ok((await db.transact([], { when })).succeeded);
    assert.deepEqual((await db.transact([], { when: [txn.created("t", ">", revision)], otherwise: [txn.get("t")] })).results, ["ab"]);
  },

  async leases() {
    const lease = await db.lease(600);
    await db.set("leased", "", { lease });
    assert.equal((await db.entry("leased")).lease, lease.id);
    await lease.revoke();
    assert.deepEqual([await db.exists("leased"), lease.lost.aborted], [false, false]);
    assert.throws(() => lease.check(), LeaseLost);
    await assert.rejects(db.set("leased", "", { lease: 2n ** 63n - 1n }), { name: "LeaseLost", message: /9223372036854775807/ });
  },

  async locks() {
    const lock = await db.campaign("office", "me");
    assert.ok((await db.transact([], { when: [lock.fence] })).succeeded);
    await lock.release();
    assert.ok(!(await db.transact([], { when: [lock.fence] })).succeeded);
    const work = (lock) => Promise.all([db.delete(lock.key), sleep(1e6, null, { signal: lock.lost })]);
    await assert.rejects(db.withLock("office", work), LockLost);
    await assert.rejects(db.withLock("office", assert.fail, { ttl: 0 }), RangeError);
    assert.equal(await db.withLock("office", () => 7, { wait: 0 }), 7);
  },

  async signals() {
    const controller = new AbortController();
    const { signal } = controller;
    const reason = new Error("enough");
    const nobody = new Client(process.argv[3], { timeout: Infinity, onWarning: () => {} });
    const view = await db.view("s/", { signal });
    await db.register("registered", "", 600, { signal });
    const observer = db.observe("s", { signal });
    await observer.next();
    const calls = [(await db.watch("s/", { signal })).next(), observer.next(), nobody.get("k", { signal }), nobody.lock("k", { signal })];
    calls.push(nobody.set("k", "", { signal }), nobody.increment("k", 1, { signal }), nobody.view("", { signal }));
    await sleep(200);
    controller.abort(reason);
    await Promise.all(calls.map((call) => assert.rejects(call, (error) => error === reason)));
    assert.ok(view.isCutOff);
    await until(async () => !(await db.exists("registered")));
  },

  async registrations() {
    const view = await db.view("twice");
    const first = await db.register("twice", "first", 600);
    const second = await db.register("twice", "second", 600);
    await sleep(1000);
    assert.equal((await db.entry("twice")).version, 2);
    await second.close();
    await until(() => view.get("twice") === "first");
    await first.close();
    await until(() => view.size === 0);
    assert.throws(() => view.set("twice", ""), /read-only/);
    view.close();
  },

  async mistakes() {
    assert.throws(() => new Client("n1"), /HOST:PORT/);
    assert.throws(() => new Client({ endpoints: "n1:1" }), /come first/);
    assert.throws(() => new Client("n1:1", { user: "ada" }), /password/);
    await assert.rejects(db.set("k", 5), /string or a Uint8Array/);
    await assert.rejects(db.get(""), Refused);
    await assert.rejects(db.deleteRange({ prefix: "k" }), /start or an end/);
    await assert.rejects(db.deleteRange(), TypeError);
    for (const keys of ["", Buffer.of(), { start: "" }, { end: "" }, { start: "", end: "z" }, { start: "a", end: "" }]) {
      await assert.rejects(db.deleteRange(keys), /deleteAll/);
    }
    await db.close();
    await assert.rejects(db.get("k"), /closed/);
  },

  async crowd() {
    process.on("warning", assert.fail);
    const watches = await Promise.all(numbers(1000).map((number) => db.watch({ key: `crowd/${number}` })));
    const locks = await Promise.all(numbers(100).map((number) => db.lock(`door/${number}`, { ttl: 600 })));
    await Promise.all(numbers(1000).map((number) => db.set(`crowd/${number}`, String(number))));
    assert.deepEqual(
      (await Promise.all(watches.map(next))).map((change) => Number(change.value)),
      numbers(1000),
    );
    const losses = locks.map((lock) => once(lock.lost, "abort"));
    await db.close();
    await Promise.all(losses);
    assert.equal(await new Client().count("door/"), 0);
  },
};

await cases[process.argv[2]]();
