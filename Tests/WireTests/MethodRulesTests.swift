import Foundation
import Testing
import Wire

@Suite("The rules of each method")
struct MethodRulesTests {
    @Test("Who may call a method, and whether rates and holds apply, changes only together with the golden file")
    func golden() throws {
        let file = URL(filePath: #filePath).deletingLastPathComponent().appending(path: "Golden/method-rules.txt")
        let pinned = Set(try String(contentsOf: file, encoding: .utf8).split(separator: "\n").map(String.init))
        let present = Set(MethodRules.table.map { "\($0) \($1.clearance) \($1.rates) \($1.hold) \($1.reach)" })
        #expect(present.subtracting(pinned) == [] && pinned.subtracting(present) == [])
    }

    @Test("Every method of the .proto files has rules")
    func complete() throws {
        let root = URL(filePath: #filePath).deletingLastPathComponent().appending(path: "../../proto").standardized
        var methods: [String] = []
        for name in try FileManager.default.subpathsOfDirectory(atPath: root.path) where name.hasSuffix(".proto") {
            var package: Substring = ""
            var service: Substring = ""
            for line in try String(contentsOf: root.appending(path: name), encoding: .utf8).split(separator: "\n") {
                guard let match = line.prefixMatch(of: /\s*(package|service|rpc) ([\w.]+)/) else { continue }
                switch match.1 {
                case "package": package = match.2
                case "service": service = match.2
                default: methods.append("/\(package).\(service)/\(match.2)")
                }
            }
        }
        #expect(methods.count > 90)
        #expect(methods.filter { MethodRules(path: $0) == nil } == [])
    }
}
