// The work queue, beyond the shared scenarios. `node queues.mjs NAME` runs one case, which must exit by itself.

import assert from "node:assert/strict";
import { once } from "node:events";
import http2 from "node:http2";
import { Client, InvalidValue, JobTimeout, txn } from "swiftwater";

const name = process.argv[2];
const db = new Client();
const numbers = (count) => Array.from({ length: count }, (_, number) => number);
const EMPTY = { waiting: 0, running: 0, delayed: 0, dead: 0 };

async function deadOf(queue) {
  const letters = [];
  for await (const letter of queue.dead()) letters.push(letter);
  return letters;
}

/** A client whose requests are recorded on their way to the member. If `refuse` returns an error for a path, that is the response. */
async function observed(refuse = () => {}) {
  const requests = [];
  const server = http2.createServer(async (request, response) => {
    let body = "";
    for await (const chunk of request.setEncoding("utf8")) body += chunk;
    requests.push({ path: request.url, ...JSON.parse(body) });
    const refusal = refuse(request.url);
    if (refusal) return response.writeHead(429).end(JSON.stringify({ code: "RESOURCE_EXHAUSTED", not_applied: true, ...refusal }));
    const answer = await fetch(`http://${process.env.SWIFTWATER_ENDPOINTS}${request.url}`, { method: "POST", body });
    response.writeHead(answer.status).end(await answer.text());
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  server.on("session", (session) => session.unref());
  return {
    client: new Client(`127.0.0.1:${server.address().port}`),
    sent: (path) => requests.filter((each) => each.path === `/v1/${path}`),
  };
}

const cases = {
  async transactions() {
    const mail = db.scope("mail/", { values: "json" }).queue(name);
    const orders = db.scope("orders/", { values: "text" });
    const { results } = await orders.transact([txn.set("1", "paid"), txn.put(mail, { order: 1 }, { id: "1" })]);
    assert.deepEqual(results[1], { id: "1", duplicate: false });
    await orders.transact([txn.put(mail, { order: 0 })], { when: [txn.absent("1")] });
    await orders.withLock("door", ({ fence }) => orders.atomically((tx) => tx.put(mail, { order: 2 }, { id: "2" }), { fence }));
    assert.deepEqual([await mail.cancel("2"), await db.count(`mail/${name}/.jobs/`)], [true, 1]);
    const seen = [];
    async function handler({ payload, commit }) {
      seen.push(await commit((tx) => (payload.order === 1 ? tx.put(mail, { order: 3 }) : payload.order)));
    }
    await mail.work(handler, { untilEmpty: true });
    assert.deepEqual([seen, await mail.counts()], [[undefined, 3], EMPTY]);
  },

  async gathered() {
    const { client, sent } = await observed();
    const queue = client.queue(name);
    await Promise.all(numbers(64).map((number) => queue.put(String(number))));
    const handler = (job) => job.payload % 2 && job.commit((tx) => tx.set(`${name}-done/${job.payload}`, ""));
    await queue.work(handler, { concurrency: 64, untilEmpty: true });
    assert.deepEqual([await db.count(`${name}-done/`), await queue.counts()], [32, EMPTY]);
    assert.ok(sent("queue/put").length + sent("kv/transact").length <= 4);
    const finished = sent("queue/finish").map(({ jobs }) => jobs.length);
    assert.deepEqual(finished, [32]);
  },

  async unawaitedCommit() {
    const queue = db.queue(name, { attempts: 1 });
    for (const id of ["good", "bad"]) await queue.put("", { id });
    await db.set(`${name}-bad`, "no counter");
    await queue.work((job) => void job.commit((tx) => tx.increment(`${name}-${job.id}`)).catch(() => {}), { untilEmpty: true });
    assert.deepEqual([await db.get(`${name}-good`), (await deadOf(queue)).map(({ id }) => id)], ["1", ["bad"]]);
  },

  async returnsOnSignal() {
    const queue = db.queue(name, { attempts: 1 });
    await queue.put("");
    let reason;
    async function handler({ signal }) {
      await once(signal, "abort");
      reason = signal.reason;
    }
    await queue.work(handler, { jobTimeout: 0.01, untilEmpty: true });
    assert.ok(reason instanceof JobTimeout);
    assert.match((await deadOf(queue))[0].error, /^JobTimeout: /);
  },

  async manyFailures() {
    const queue = db.queue(name, { attempts: 1 });
    await db.transact(numbers(1024).map((number) => txn.put(queue, number ? "null" : "{half")));
    const thrown = [new Error("\0".repeat(5000)), new Error(`\ud800${"\u0301".repeat(5000)}`), undefined, Object.create(null)];
    let runs = 0;
    await queue.work(() => Promise.reject(thrown[runs++ < 4 ? runs - 1 : 0]), { concurrency: 1024, untilEmpty: true });
    const letters = await deadOf(db.scope(name.slice(0, 1), { values: "json" }).queue(name.slice(1)));
    assert.deepEqual([letters.length, letters[2].error, letters[1023].payload], [1024, "undefined", null]);
    assert.throws(() => letters[0].payload, InvalidValue);
  },

  async overRate() {
    const { client, sent } = await observed((path) => path === "/v1/lease/grant" && { reason: "rateLimited" });
    const queue = client.queue(name);
    for (const id of ["finished", "committed"]) await queue.put("", { id });
    await queue.work((job) => job.id === "committed" && job.commit(() => {}), { ttl: 600, untilEmpty: true });
    assert.deepEqual([sent("queue/take")[0].ttl_ms, await queue.counts()], [600_000, EMPTY]);
  },

  async refusedFinish() {
    const { client } = await observed((path) => path === "/v1/queue/finish" && { code: "PERMISSION_DENIED" });
    const queue = client.queue(name);
    await queue.put("");
    const working = queue.work(() => {}, { concurrency: 1, untilEmpty: true });
    await assert.rejects(working, { name: "Refused", code: "PERMISSION_DENIED" });
    assert.equal((await queue.counts()).running, 0);
  },

  async closing() {
    const client = new Client();
    await client.queue(name).put("");
    const handler = ({ signal }) => Promise.all([once(signal, "abort"), client.close()]);
    await assert.rejects(client.queue(name).work(handler, { concurrency: 2, ttl: 600 }), /the client is closed/);
    await db.queue(name).work(assert.fail, { signal: AbortSignal.abort() });
    assert.deepEqual(await db.queue(name).counts(), { ...EMPTY, waiting: 1 });
  },

  async mistakes() {
    const client = new Client();
    await client.close();
    const queue = client.queue(name);
    for (const options of [{ attempts: 0 }, { limit: 0 }, { backoff: -1 }, { keep: NaN }]) {
      assert.throws(() => client.queue(name, options), RangeError);
    }
    for (const bad of ["", "é".repeat(513), "a/.dead", ".ids/b"]) assert.throws(() => client.scope("app/").queue(bad), RangeError);
    for (const options of [{ id: "" }, { delay: Infinity }]) await assert.rejects(queue.put("", options), RangeError);
    for (const options of [{ concurrency: 1025 }, { ttl: 0.5 }, { jobTimeout: 0 }]) {
      await assert.rejects(queue.work(assert.fail, options), RangeError);
    }
    const calls = [() => queue.put({ to: "ada" }), () => queue.put(["a"]), () => queue.put("", { id: 7 }), () => queue.cancel(7)];
    for (const call of [...calls, () => queue.work(), () => queue.work(assert.fail, { timeout: 1 })]) await assert.rejects(call, TypeError);
    assert.throws(() => txn.put(name, ""), /must be a queue/);
  },
};

await cases[name]();
