// The example in the manual of 0.6.0, which must compile and run unchanged.
import { Client, txn } from "swiftwater";

const db = new Client("127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403");
const changes = await db.watch("reports/");
await db.withLock("nightly", async (lock) => {
  await db.transact([txn.set("reports/sales", "done")], { when: [lock.fence], signal: lock.lost });
});
for await (const { key, value } of changes) {
  console.log(key, value); // reports/sales done
  break;
}
