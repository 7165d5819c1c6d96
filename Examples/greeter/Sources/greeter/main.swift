import Configuration
import Foundation
import Hummingbird
import Reception
import SwiftwaterClient

let environment = ConfigReader(provider: EnvironmentVariablesProvider())
let client = try Swiftwater(config: environment.scoped(to: "swiftwater"))
let port = environment.int(forKey: "port", default: 8080)
let reception = try Reception(desk: "\(ProcessInfo.processInfo.hostName):\(port)", client: client)

// All instances of the service follow the JSON document in this key.
let provider = SwiftwaterProvider<JSONSnapshot>(client: client, key: "greeter/config")
let config = ConfigReader(provider: provider)

let router = Router()
router.post("visits/:name") { _, context in
    let name = try context.parameters.require("name")
    let number = try await reception.welcome(name)
    return "\(config.string(forKey: "greeting", default: "Hello")), \(name)! You are visitor \(number).\n"
}
router.get("visits/:name") { _, context in
    guard let guest = try await reception.guest(named: context.parameters.require("name")) else { throw HTTPError(.notFound) }
    return guest
}
router.get("status") { _, _ in await reception.status }

extension Reception.Guest: ResponseEncodable {}
extension Reception.Status: ResponseEncodable {}

// On SIGTERM the server finishes its requests; then the reception and the provider stop, then the client.
var application = Application(
    router: router, configuration: .init(address: .hostname(port: port)), services: [client, provider, reception])
application.beforeServerStarts { try await provider.reload() }
try await application.runService()
