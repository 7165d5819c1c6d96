// Scopes, pages, disposal and clocks, beyond the shared scenarios. `node everyday.mjs NAME` runs one case, which must exit by itself.

import assert from "node:assert/strict";
import { once } from "node:events";
import { mock } from "node:test";

// A test's setup may replace the timers before it loads the package.
if (process.argv[2] === "earlyFakeTimers") mock.timers.enable();
const { Client, InvalidValue, LockLost, txn } = await import("swiftwater");
const db = new Client();
const numbers = (count) => Array.from({ length: count }, (_, number) => number);
const namesKey = (key) => (error) => error instanceof InvalidValue && error.key === key && error.message.includes(key);

const cases = {
  async undecodable() {
    const json = db.scope("json/", { values: "json" });
    const [view, watch] = [await json.view(), await json.watch("", { withPrevious: true })];
    await db.set("json/bad", "{half");
    await json.set("good", null);
    await view.sync();
    assert.deepEqual([view.get("good"), [...view.keys()], view.isCutOff], [null, ["bad", "good"], false]);
    for (const read of [() => view.get("bad"), () => [...view], () => [...view.values()], () => view.forEach(() => {})]) {
      assert.throws(read, namesKey("bad"));
    }
    for (const call of [json.range(), json.entry("bad"), json.getMany(["bad"]), json.atomically((tx) => tx.range())].map((each) =>
      each.catch((error) => error),
    )) {
      assert.ok(namesKey("bad")(await call));
    }
    assert.deepEqual([await json.keys(), (await json.range("", { keysOnly: true }))[0].value], [["bad", "good"], undefined]);
    const { results } = await json.transact([txn.get("bad"), txn.set("bad", { mended: true }), txn.get("bad")]);
    assert.throws(() => results[0], namesKey("bad"));
    await view.sync();
    assert.deepEqual([results[2], Object.fromEntries(view)], [{ mended: true }, { bad: { mended: true }, good: null }]);
    const [broken, good, mended] = (await Promise.all(numbers(3).map(() => watch.next()))).map(({ value }) => value);
    assert.throws(() => broken.value, namesKey("bad"));
    assert.throws(() => mended.previous, namesKey("bad"));
    assert.deepEqual([broken.key, good.value, mended.value], ["bad", null, { mended: true }]);
    await db.close();
  },

  async unstorable() {
    const scope = (values) => db.scope("unstorable/", { values });
    const values = { json: [undefined, { total: NaN }, 1n], text: [7, Buffer.of(0xff), "\udcff", ["a"]], bytes: [7, ["a"]] };
    for (const [format, all] of Object.entries(values)) {
      for (const value of all) {
        await assert.rejects(scope(format).set("k", value), TypeError);
        await assert.rejects(scope(format).transact([txn.set("k", value)]), TypeError);
      }
    }
    await assert.rejects(
      scope("text").atomically((tx) => tx.set("\ud83d", "")),
      TypeError,
    );
    await assert.rejects(scope("text").transact([{ transact: { operations: [txn.delete("outside")] } }]), TypeError);
    await assert.rejects(db.getMany("keys"), TypeError);
    await assert.rejects(db.get("k", { timeout: 0 }), RangeError);
    assert.throws(() => scope("yaml"), TypeError);
    assert.throws(() => new Client("n1:1", { ca: "" }), /ca is empty/);
    assert.equal(await db.count("unstorable/"), 0);
    await scope("bytes").set("k", "text");
    assert.deepEqual(await scope("bytes").get("k"), Buffer.from("text"));
  },

  async limitedRanges() {
    const jobs = db.scope("jobs/", { values: "text" });
    async function run(disturb) {
      await jobs.deleteAll();
      await jobs.transact(["b", "d", "f", "h"].map((key) => txn.set(key, "")));
      let runs = 0;
      return jobs.atomically(async (tx) => {
        tx.delete("d");
        tx.set("e", "");
        const keys = (await tx.range("", { startAfter: "b", limit: 2 })).map(({ key }) => key);
        if (++runs === 1) await disturb();
        return [keys.join(""), runs];
      });
    }
    for (const key of ["a", "b", "f\0", "h"]) assert.deepEqual(await run(() => jobs.set(key, "new")), ["ef", 1], key);
    assert.deepEqual(await run(() => jobs.set("c", "")), ["ce", 2]);
    assert.deepEqual(await run(() => jobs.set("f", "new")), ["ef", 2]);
    assert.deepEqual(await run(() => jobs.delete("f")), ["eh", 2]);
    const { results } = await jobs.transact([
      txn.set("a", "A"),
      txn.range("", { limit: 2 }),
      txn.range({ start: "b" }, { startAfter: "e" }),
    ]);
    assert.deepEqual([results[1][0].value, ...results.slice(1).map((page) => page.map(({ key }) => key).join(""))], ["A", "ab", "h"]);
  },

  async overlappingSteps() {
    const sums = await db.atomically((tx) => Promise.all(numbers(3).map(() => tx.increment("overlap/n"))));
    assert.deepEqual([sums.sort(), await db.get("overlap/n")], [[1, 2, 3], "3"]);
    // Both reads end with one response, and the forgotten branch takes longer to reach its write.
    async function forgetful(tx) {
      // After calls that overlap, the client gathers all calls of a turn.
      await tx.getMany(numbers(4).map(String));
      const [debit, credit] = [tx.get("overlap/a"), tx.get("overlap/b")];
      numbers(20)
        .reduce((chain) => chain.then(() => {}), credit)
        .then(() => tx.set("overlap/b", "5"))
        .catch(() => {});
      await debit;
      tx.set("overlap/a", "-5");
    }
    await assert.rejects(db.atomically(forgetful), /await each/);
    assert.deepEqual(await db.keys("overlap/"), ["overlap/n"]);
  },

  async disposal() {
    const lease = await db.lease(600);
    await db.set("disposal/leased", "", { lease });
    const broken = await db.lock("disposal/broken");
    const resources = [
      lease,
      await db.lock("disposal/lock"),
      await db.register("disposal/here", ""),
      await db.view(""),
      await db.watch(""),
    ];
    await db.delete(broken.key);
    await assert.rejects(broken[Symbol.asyncDispose](), LockLost);
    for (const resource of resources) await resource[Symbol.asyncDispose]();
    assert.equal(await db.count("disposal/"), 0);
    const other = new Client();
    const writes = numbers(500).map(() => other.increment("disposal/n"));
    await other[Symbol.asyncDispose]();
    assert.equal(Math.max(...(await Promise.all(writes))), 500);
    await assert.rejects(other.set("disposal/late", ""), /closed/);
  },

  async queuedReads() {
    await db.set("queued", "v");
    const controller = new AbortController();
    for (const signal of [controller.signal, undefined]) {
      const reads = numbers(3000).map((number) => db.get("queued", { signal: number % 2 ? signal : undefined }).catch(({ name }) => name));
      controller.abort();
      assert.deepEqual(
        await Promise.all(reads),
        numbers(3000).map((number) => (signal && number % 2 ? "AbortError" : "v")),
      );
    }
  },

  async earlyFakeTimers() {
    assert.deepEqual((await Promise.all(numbers(3).map(() => db.increment("early")))).sort(), [1, 2, 3]);
    const lock = await db.lock("early");
    const loss = once(lock.lost, "abort");
    await db.delete(lock.key);
    await loss;
    mock.timers.reset();
    await assert.rejects(new Client(process.argv[3], { timeout: 0.1 }).get("k"), { name: "Unavailable" });
  },
};

await cases[process.argv[2]]();
