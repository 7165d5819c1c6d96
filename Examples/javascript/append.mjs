// Appends 200 items exactly once. The package does the failover and the retries. Usage: node append.mjs HOST:PORT,…

import { Client } from "swiftwater";

const db = new Client(process.argv[2]);
for (let number = 1; number <= 200; number++) {
  await db.appendItem("example/javascript", String(number));
  if (number % 50 === 0) console.log(`appended ${number}`);
}
