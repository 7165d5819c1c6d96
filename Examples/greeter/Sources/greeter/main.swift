import Configuration
import Hummingbird
import SwiftwaterClient

let environment = ConfigReader(provider: EnvironmentVariablesProvider())
let client = try Swiftwater(endpoints: environment.stringArray(forKey: "swiftwater.endpoints", default: ["127.0.0.1:7401"]))

// All instances of the service follow the JSON document in this key.
let provider = SwiftwaterProvider<JSONSnapshot>(client: client, key: "greeter/config")
let config = ConfigReader(provider: provider)

let router = Router()
router.post("visits/:name") { _, context in
    let name = try context.parameters.require("name")
    // Counts once, even when the leader dies before it answers.
    let number = try await client.increment("greeter/visits")
    return "\(config.string(forKey: "greeting", default: "Hello")), \(name)! You are visitor \(number).\n"
}

// On SIGTERM the server finishes its requests; then the provider stops, then the client.
var application = Application(
    router: router, configuration: .init(address: .hostname(port: environment.int(forKey: "port", default: 8080))),
    services: [client, provider])
application.beforeServerStarts { try await provider.reload() }
try await application.runService()
