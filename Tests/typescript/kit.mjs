// The calls of swiftwater/testing. test_testing_kit.py runs this.
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { startCluster } from "swiftwater/testing";

const cluster = await startCluster();
const hasShutDown = (name) => readFileSync(`${cluster.directory}/${name}.log`, "utf8").includes("shutting down");
assert.equal(Object.values(cluster.members).join(), cluster.endpoints);
const frozen = await cluster.leader();
await cluster.freeze(frozen);
assert.notEqual(await cluster.leader(), frozen);
await cluster.resume(frozen);
await Promise.all([cluster.stop("n1"), cluster.kill("n2")]);
assert.deepEqual([hasShutDown("n1"), hasShutDown("n2")], [true, false]);
await assert.rejects(cluster.leader(), /only 1 of 3/);
await assert.rejects(cluster.kill(undefined), /members are n1, n2, n3/);
await cluster.restart("n1");
assert.match(await cluster.leader(), /n[13]/);
await cluster.close();
assert.equal(existsSync(cluster.directory), false);
await assert.rejects(cluster.leader(), /has ended/);

// Never closed: Node must still exit.
await startCluster({ members: 1 });

await assert.rejects(startCluster({ members: 0 }), /--nodes must be from 1 to 9/);
await assert.rejects(startCluster({ nodes: 5 }), /only the option members/);
process.env.SWIFTWATER_BIN_DIR = cluster.directory;
await assert.rejects(startCluster(), /pip install swiftwater_server/);
console.log("done");
