import Base
import Client
import Keyspace

let failed = try await runOldProgram(address: CommandLine.arguments[1])
precondition(failed.isEmpty, "\(failed)")

let client = Client(endpoints: [try Endpoint(CommandLine.arguments[1])])
try await client.set("greeting", .data("hello"))
if let value = try await client.get("greeting").value { try await client.set("copy", value) }
await client.close()
