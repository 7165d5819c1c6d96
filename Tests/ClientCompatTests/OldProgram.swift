// Written for the Client library of commit 57206bb. If this file stops compiling, fix the library and not the file.

import Base
import Client
import GRPC
import Keyspace
import Wire

protocol Reader {
    func get(_ key: Bytes, consistency: Wire.Consistency) async throws -> (value: Value?, revision: UInt64)
    func strlen(_ key: Bytes, consistency: Wire.Consistency) async throws -> UInt64
    func keys(prefix: Bytes, startAfter: Bytes, limit: UInt64, consistency: Wire.Consistency) async throws -> [Bytes]
}

extension Client: Reader {}

func describe(_ result: OperationResult) -> String {
    switch result {
    case .pong: "pong"
    case .value(let value, let revision): "\(value?.length ?? 0)@\(revision)"
    case .set: "set"
    case .length(let length), .appended(length: let length): "\(length)"
    case .deleted(let previous): "deleted \(previous?.length ?? 0)"
    case .keys(let keys): "\(keys.count) keys"
    }
}

func describe(_ error: ClientError) -> String {
    switch error.kind {
    case .rejected(let status): status.code.name
    case .noAnswer, .outcomeUnknown, .sessionExpired, .cancelled, .badAnswer, .noSuchMember, .sameName: error.brief
    }
}

/// Expects an empty store. Returns the names of the checks that failed.
func runOldProgram(address: String) async throws -> [String] {
    var failed: [String] = []
    func check(_ name: String, _ holds: Bool) { if !holds { failed.append(name) } }

    let endpoint = try Endpoint(address)
    check("list", try Endpoint.list("\(address), \(address)") == [Endpoint(host: endpoint.host, port: endpoint.port)])
    check("port 0", (try? Endpoint("host:0")) == nil)
    let client = Client(endpoints: try [address].map(Endpoint.init), options: ClientOptions(timeout: .seconds(60)))
    try await client.ping()

    let revision = try await client.set("old", .data("one"))
    check("get", try await client.get("old") == (.data("one"), revision))
    check("perform", try await client.perform(.get(key: "old")).result == .value(.data("one"), revision: revision))
    check("perform at", describe(try await client.perform(.get(key: "old"), at: endpoint)) == "3@\(revision)")
    check("local", describe(try await client.local(.strlen(key: "old")).result) == "3")
    check("append", try await client.append("list", item: "a") == 1)
    check("keys", try await (client as any Reader).keys(prefix: "", startAfter: "", limit: 0, consistency: .local) == ["list", "old"])

    let operations: [Operation] = [.append(key: "old", suffix: "!"), .get(key: "old"), .delete(key: "old")]
    let answer: TransactionAnswer = try await client.transact(operations)
    check("transact", answer.results.map(describe) == ["4", "4@\(answer.revision)", "deleted 4"])
    check("literal", try await client.transact([.ping]).results == [.pong])
    if case .transaction(let logged) = Command.transaction([.ping, .get(key: "k")]) { check("command", logged.map(\.key) == [nil, "k"]) }

    do {
        try await client.append("list", "data")
        failed.append("wrong type")
    } catch {
        check("error", describe(error) == "FAILED_PRECONDITION" && !error.outcomeIsUnknown)
    }
    check("status", try await client.status().name == "n1")
    await client.close()
    return failed
}
