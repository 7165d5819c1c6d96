// The program that `scripts/bench typescript` runs. Arguments: a member's address, and the number of rounds.

import http2 from "node:http2";
import { Client } from "../../../swiftwater-typescript/dist/index.js";

const REQUESTS = 1600;
const VALUE = "x".repeat(256);
const [address, rounds] = process.argv.slice(2);
const db = new Client(address);
const session = http2.connect(`http://${address}`);

function bare(name, request) {
  return new Promise((resolve, reject) => {
    const stream = session.request({ ":method": "POST", ":path": `/v1/kv/${name}` });
    let text = "";
    stream.setEncoding("utf8").on("error", reject);
    stream.on("response", (headers) => headers[":status"] === 200 || reject(new Error(`HTTP ${headers[":status"]}`)));
    stream.on("data", (chunk) => {
      text += chunk;
    });
    stream.on("end", () => resolve(JSON.parse(text))).end(JSON.stringify(request));
  });
}

async function measure(call, callers) {
  const began = performance.now();
  const usage = process.cpuUsage();
  async function repeat() {
    for (let count = 0; count < REQUESTS / callers; count++) await call();
  }
  await Promise.all(Array.from({ length: callers }, repeat));
  const { user, system } = process.cpuUsage(usage);
  return { rate: (1000 * REQUESTS) / (performance.now() - began), cpu: (user + system) / REQUESTS };
}

const median = (runs, field) => runs.map((run) => run[field]).sort((a, b) => a - b)[runs.length >> 1];
const calls = {
  set: [() => bare("set", { key: "k", value: { data: VALUE } }), () => db.set("k", VALUE)],
  get: [() => bare("get", { key: "k" }), () => db.get("k")],
};
const rows = [];
for (const [name, pair] of Object.entries(calls)) {
  for (const callers of [1, 64]) {
    const runs = [[], []];
    for (let round = 0; round < 2 * rounds; round++) runs[round % 2].push(await measure(pair[round % 2], callers));
    rows.push([name, callers, ...["rate", "cpu"].flatMap((field) => runs.map((each) => median(each, field)))]);
  }
}
console.log(JSON.stringify(rows));
session.close();
