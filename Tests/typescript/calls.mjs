// Calls that the shared scenarios do not reach. `node calls.mjs NAME` runs one case, which must let the process exit by itself.

import assert from "node:assert/strict";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { inspect } from "node:util";
import { bytes, Client, LeaseLost, LockLost, Refused, txn, Unavailable } from "swiftwater";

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
  },

  async counters() {
    assert.equal(await db.increment("timed", 40, { ttl: 600 }), 40);
    const { lease } = await db.entry("timed");
    assert.equal(typeof lease, "bigint");
    assert.deepEqual([await db.increment("timed", -42, { ttl: 5 }), (await db.entry("timed")).lease], [-2, lease]);
    const outOfBounds = { name: "Refused", code: "FAILED_PRECONDITION", reason: "counterOutOfBounds" };
    await assert.rejects(db.increment("timed", Number.MIN_SAFE_INTEGER), outOfBounds);
    assert.equal(await db.increment("huge", Number.MAX_SAFE_INTEGER), Number.MAX_SAFE_INTEGER);
    await assert.rejects(db.transact([txn.increment("timed"), txn.increment("huge")]), outOfBounds);
    assert.deepEqual((await db.transact([txn.increment("timed", 2), txn.get("timed")])).results, [0, "0"]);
    assert.deepEqual([await db.increment("timed", 0), await db.increment("timed")], [0, 1]);
    await assert.rejects(db.transact([txn.increment("")]), { code: "INVALID_ARGUMENT" });
    for (const by of [2 ** 53, 0.5, NaN]) await assert.rejects(db.increment("timed", by), RangeError);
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
    await db.transact([txn.set("t/1", ""), txn.set("t/2", "")]);
    assert.deepEqual((await db.transact([txn.deleteRange("t/"), txn.deleteRange("t/"), ...["t"].map(txn.get)])).results, [2, 0, "ab"]);
  },

  async ownWrites() {
    const raw = Buffer.from("o/\xff", "latin1");
    await db.transact([txn.set("o/a", "old"), txn.set("o/c", "old"), txn.set("o/😀", "old")]);
    let kept;
    const seen = await db.atomically(async (tx) => {
      kept = tx;
      const before = tx.get("o/a");
      const items = ["one"];
      tx.set("o/a", Buffer.from("new"), { ttl: 600 });
      tx.set("o/\uffff", items);
      items.push("too late");
      tx.set(raw, raw);
      tx.set("o0", "outside");
      tx.delete("o/c");
      assert.deepEqual([await before, await tx.get("o/a"), await tx.get("o/c")], ["old", "new", undefined]);
      return tx.range("o/");
    });
    const stored = await db.range("o/");
    assert.deepEqual(
      seen,
      stored.map(({ key, value }) => ({ key, value })),
    );
    assert.deepEqual([seen.length, seen[1].value, typeof stored[0].lease], [4, ["one"], "bigint"]);
    assert.throws(() => kept.set("o/late", ""), /has ended/);
    const failing = (tx) => assert.fail(tx.set("o/never", "") ?? "enough");
    await assert.rejects(db.atomically(failing), /enough/);
    await assert.rejects(
      db.atomically((tx) => tx.set("o/never", String(tx.get("o/a")))),
      /await/,
    );
    assert.equal(await db.exists("o/never"), false);
  },

  async conflicts() {
    async function runs(read, disturb, options) {
      await db.transact([txn.deleteRange("c/"), txn.set("c/1", "1"), txn.set("c/2", "2")]);
      let count = 0;
      await db.atomically(async (tx) => {
        const first = await read(tx);
        if (++count === 1) await disturb();
        assert.deepEqual(await read(tx), first);
        tx.set("outcome", "");
      }, options);
      return count;
    }
    const range = (tx) => tx.range("c/");
    const both = (tx) => Promise.all([tx.get("c/1"), tx.get("c/3")]);
    const lock = await db.lock("fence");
    const { fence } = lock;
    for (const read of [range, both]) {
      for (const disturb of [() => db.set("c/1", "x"), () => db.set("c/3", "x"), () => db.delete("c/1")]) {
        assert.deepEqual([await runs(read, disturb), await runs(read, disturb, { fence })], [2, 2], String(disturb));
      }
      assert.equal(await runs(read, () => db.set("c0", "")), 1);
    }
    await assert.rejects(
      runs(range, () => lock.release(), { fence }),
      LockLost,
    );
    await assert.rejects(db.atomically(range, { fence }), LockLost);
    const hopeless = async (tx) => {
      await tx.get("c/1");
      await db.set("c/1", "");
      tx.delete("c/2");
    };
    await assert.rejects(new Client(undefined, { timeout: 3 }).atomically(hopeless), Unavailable);
    await assert.rejects(
      db.atomically((tx) => numbers(10_001).map((number) => tx.delete(`c/${number}`))),
      Refused,
    );
    assert.equal(await db.get("c/2"), "2");
  },

  async compaction() {
    let runs = 0;
    const result = await db.atomically(async (tx) => {
      await tx.get("compacted");
      if (++runs === 1) {
        const body = JSON.stringify({ revision: await db.set("compacted", "new") });
        assert.ok((await fetch(`http://${process.env.SWIFTWATER_ENDPOINTS}/v3/kv/compaction`, { method: "POST", body })).ok);
      }
      return tx.get("compacted").catch(() => "an error that the function hides");
    });
    assert.deepEqual([result, runs], ["new", 2]);
  },

  async busyLoops() {
    const observations = [
      (lost) => assert.ok(lost.aborted),
      (_, derived) => assert.rejects(db.set("late", "", { signal: derived }), LockLost),
    ];
    for (const observe of observations) {
      const lock = await db.lock("busy", { ttl: 2 });
      const { lost } = lock;
      const derived = new AbortController();
      lost.addEventListener("abort", () => derived.abort(lost.reason));
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2000);
      await observe(lost, derived.signal);
      await lock.release();
    }
    assert.equal(await db.exists("late"), false);
  },

  async misplaced() {
    const when = [txn.absent("m")];
    const write = [txn.set("m", "new")];
    const lock = await db.lock("misplaced");
    await db.set("m", "old");
    const calls = [
      () => db.transact(write, when),
      () => db.transact(write, { compare: when }),
      () => db.transact(write, {}, when),
      () => db.transact([txn.set("m", "new", { when })]),
      () => db.transact([txn.delete("m", { when })]),
      () => db.set("m", "new", 30),
      () => db.set("m", "new", { lease: lock }),
      () => db.set("m", "new", lock.lost),
      () => db.delete("m", { when }),
      () => db.increment("m", { ttl: 30 }),
      () => db.transact([txn.increment("m", 1, 30)]),
      () => db.deleteRange({ start: "m", stop: "m" }),
      () => db.deleteAll("other/"),
      () => db.watch({ key: "m", fromRevision: 1 }),
      () => db.view("m", () => {}),
      () => db.withLock("other", { ttl: 5 }, () => {}),
      () => db.atomically((tx) => tx.delete("m"), { fence: lock }),
      () => db.atomically((tx) => tx.delete("m"), lock.fence),
      () => new Client("n1:1", { username: "ada" }),
    ];
    for (const call of calls) await assert.rejects(async () => call(), TypeError, String(call));
    assert.equal(await db.get("m"), "old");
    await lock.release();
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

  async leaders() {
    for (const key of ["b", "c", "a"]) await db.set(`vote/${key}`, key);
    const observer = db.observe("vote");
    assert.equal(await next(observer), "b");
    const steps = [
      [[txn.set("vote/0", "0"), txn.set("vote/b", "b again")], "b again"],
      [[txn.set("vote/c", "c again"), txn.delete("vote/b")], "c again"],
      [[txn.set("vote/b", "b returns"), txn.delete("vote/c")], "a"],
      [[txn.delete("vote/a")], "0"],
      [[txn.deleteRange("vote/")], undefined],
    ];
    for (const [operations, leader] of steps) {
      await db.transact(operations);
      assert.deepEqual(await observer.next(), { done: false, value: leader });
    }
    await observer.return();
  },

  async syncs() {
    let changes = 0;
    const view = await db.view("y/", { onChange: () => changes++ });
    for (const number of numbers(50)) {
      const revision = await db.set("y/k", String(number));
      await db.set("y", "outside");
      await Promise.all([view.sync(), view.sync()]);
      assert.deepEqual([view.get("y/k"), view.revision, changes], [String(number), revision, number + 2]);
    }
    await assert.rejects(view.sync({ wait: 1 }), TypeError);
    view.close();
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
    const isDiscreet = (error) => error instanceof TypeError && !inspect(error).includes("SECRET");
    assert.throws(() => new Client("https://ada:SECRET@n1:1"), isDiscreet);
    for (const ca of [Buffer.from("SECRET"), "SECRET".repeat(20)]) assert.throws(() => new Client("n1:1", { ca }), isDiscreet);
    assert.throws(() => new Client("n1:1", { ca: process.argv[1] }), /must contain PEM certificates/);
    await assert.rejects(db.set("k", 5), /string or a Uint8Array/);
    await assert.rejects(db.get(""), Refused);
    await assert.rejects(db.deleteRange({ prefix: "k" }), /start or an end/);
    await assert.rejects(db.deleteRange(), TypeError);
    for (const keys of ["", Buffer.of(), { start: "" }, { end: "" }, { start: "", end: "z" }, { start: "a", end: "" }]) {
      await assert.rejects(db.deleteRange(keys), /deleteAll/);
      assert.throws(() => txn.deleteRange(keys), /deleteAll/);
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
