import Base
import CUV
import Testing

@testable import EventLoop

@Suite("Slow and dead name servers")
struct ResolverTests {
    private static let address = SocketAddress(numeric: "10.0.0.1", port: 1)!

    @Test("Callers of one name share one lookup")
    func shared() async throws {
        try await withTestLoop { test in
            let counts: [Int] = try await test.until { loop, done in
                let resolver = Resolver()
                var (lookups, answers) = ([Resolver.Completion](), 0)
                for _ in 0..<10 { resolver.resolve("a", on: loop, completion: { _ in answers += 1 }, lookUp: { lookups.append($0) }) }
                lookups[0](.success([Self.address]))
                done([lookups.count, answers])
            }
            #expect(counts == [1, 10])
        }
    }

    @Test(
        "The last addresses stand in for a lookup that hangs or fails for the moment, but not for a name that is gone",
        arguments: [nil, UV_EAI_AGAIN.rawValue, UV_EAI_NONAME.rawValue])
    func lastAddresses(failure: Int32?) async throws {
        try await withTestLoop { test in
            let result: Result<[SocketAddress], NetworkError> = try await test.until { loop, done in
                let resolver = Resolver()
                resolver.resolve("a", on: loop, completion: { _ in }, lookUp: { $0(.success([Self.address])) })
                resolver.resolve("a", on: loop, completion: done) { answer in
                    if let failure { answer(.failure(NetworkError(.resolve, "a", failure))) }
                }
            }
            #expect((try? result.get()) == (failure == UV_EAI_NONAME.rawValue ? nil : [Self.address]))
        }
    }
}
