import SwiftwaterClient

try await Swiftwater.withClient(endpoints: ["http://\(CommandLine.arguments[1])"]) { client in
    try await client.set("greeting", to: "hello")
    if let entry = try await client.get("greeting") { try await client.set("copy", to: entry.value) }
}
