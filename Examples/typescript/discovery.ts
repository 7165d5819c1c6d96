// Service discovery: registers this instance, and prints its peers whenever they change. Usage: node discovery.ts NAME ADDRESS
// Before Node 22.18, compile it with tsc first.
import { Client, type View } from "swiftwater";

const [name, address = ""] = process.argv.slice(2);
const db = new Client(); // Reads SWIFTWATER_ENDPOINTS.
process.once("SIGINT", () => db.close()).once("SIGTERM", () => db.close());

function printPeers(peers: View): void {
  console.log("peers:", [...peers.values()].sort().join(" "));
}

await db.register(`services/web/${name}`, address, 10);
await db.view("services/web/", { onChange: printPeers });
