import SwiftwaterClient

try await Swiftwater.withClient(endpoints: Array(CommandLine.arguments.dropFirst())) { client in
    try await client.set("reply", to: "\(try await client.get("greeting")?.value.string ?? "nothing") back")
}
