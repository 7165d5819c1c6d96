import Disk
import Base
import Consensus
import Foundation
import Keyspace
import LogFormat
import Storage
import Testing

@testable import CLI
@testable import Console
@testable import Migrate
@testable import Tools

/// `inspect` over directories of the real disk.
@Suite("inspect")
struct InspectTests {
    /// A member's directory: entries 1 to 3, and a snapshot of 2.
    private func member(lostThrough: LogPosition = .start, _ body: (_ path: String) throws -> Void) throws {
        let path = NSTemporaryDirectory() + "inspect-\(UUID().uuidString)"
        defer { try? FileManager.default.removeItem(atPath: path) }
        do {
            let directory = try RealDirectory(path: path)
            let configuration = Configuration(members: [.init(id: 7, name: "n1", address: "a:1")])
            _ = directory.executor.run(
                Storage.format(Identity(member: 7, name: "n1", cluster: 9, configuration: configuration.encode())))
            guard case .member(let recovered) = try Storage.recover(from: directory) else { return }
            var disk = LoneStorage(recovered)
            var keyspace = Keyspace()
            let entries = (1...3 as ClosedRange<UInt64>).map { index in
                Entry(
                    term: 4, index: Index(index), kind: .command, timeMs: 1,
                    version: Command.version, data: Command.single(.set(key: "k\(index)".bytes, value: .data("v"))).encode())
            }
            let state = HardState(term: 4, votedFor: 7, lostThrough: lostThrough)
            disk.storage.write(token: 1, hardState: state, truncateFrom: nil, entries: entries)
            for entry in entries.prefix(2) { _ = try keyspace.apply(entry, wantsResult: false) }
            var encoder = SnapshotEncoder(
                keyspace.frozen(), term: 4, configurationIndex: 0, configuration: configuration.encode())
            disk.storage.beginSnapshot(index: 2, term: 4)
            while let chunk = encoder.next() { disk.storage.appendToSnapshot(chunk) }
            disk.storage.finishSnapshot()
            var operations: [DiskOperation] = []
            var events: [StorageEvent] = []
            repeat {
                operations.removeAll()
                disk.nextOperations(into: &operations)
                for operation in operations {
                    disk.completed(operation.id, directory.executor.run(operation), now: .zero, into: &events)
                }
            } while !operations.isEmpty
        }
        try body(path)
    }

    private func inspect(_ words: String...) throws -> Printed { try InspectArguments.run(words, in: Program { _ in nil }, .init()) }

    private func text(_ printed: Printed) -> String { String(decoding: printed.output, as: UTF8.self) }

    @Test("A whole directory is told in text and in JSON, and nothing in it changes")
    func whole() throws {
        try member { path in
            let before = try contents(path)
            let printed = try inspect(path)
            #expect(printed.code == .done && printed.errors.isEmpty)
            let text = text(printed)
            #expect(text.contains("member n1") && text.contains("initial members: n1=a:1") && text.contains("term 4, voted for n1"))
            #expect(text.contains("entries 1 to 3") && text.hasSuffix("everything checks out\n"))
            let json = try inspect(path, "--output", "json")
            let object = try #require(try JSONSerialization.jsonObject(with: Data(json.output)) as? [String: Any])
            #expect(object["intact"] as? Bool == true && object["last_index"] as? Int == 3)
            let snapshot = try #require((object["snapshots"] as? [[String: Any]])?.first)
            #expect(snapshot["keys"] as? Int == 2 && snapshot["index"] as? Int == 2 && snapshot["checksum"] is String)
            #expect(try contents(path) == before)
        }
    }

    @Test(
        "Damage is named by file and byte, in the log and inside a snapshot, and ends with 65",
        arguments: [
            ("segment-0000000000000001.log", Format.framesStart + 80, Format.framesStart),
            ("snapshot-0000000000000002.dat", SnapshotHeader.contentStart + 20, SnapshotHeader.contentStart),
            ("state", 12, 0), ("identity", 20, 0),
        ])
    func damage(file: String, offset: Int, named: Int) throws {
        try member { path in
            var bytes = try Data(contentsOf: URL(fileURLWithPath: "\(path)/\(file)"))
            bytes[offset] ^= 4
            try bytes.write(to: URL(fileURLWithPath: "\(path)/\(file)"))
            let printed = try inspect(path)
            #expect(printed.code == .damaged && printed.code.rawValue == 65)
            #expect(text(printed).contains("DAMAGED: \(file), byte \(named): "), "\(text(printed))")
        }
    }

    @Test("inspect and restore name acknowledged entries that the disk has lost, until it has them again", arguments: [3, 9 as UInt64])
    func knownLoss(acknowledged: UInt64) throws {
        try member(lostThrough: LogPosition(index: Index(acknowledged), term: 4)) { path in
            defer { try? FileManager.default.removeItem(atPath: path + "-new") }
            let (inspected, isLost) = (try inspect(path), acknowledged > 3)
            #expect(inspected.code == (isLost ? .damaged : .done))
            #expect(text(inspected).contains(isLost ? "INCOMPLETE" : "everything checks out"), "\(text(inspected))")
            let restored = try RestoreArguments.run([path, "--data-dir", path + "-new"], in: Program { _ in nil }, .init())
            #expect((text(restored) + restored.errors).contains("had acknowledged entries up to \(acknowledged)") == isLost)
        }
    }

    @Test("A directory without a whole snapshot or a first entry makes no empty store: refused with 65, and nothing is made")
    func nothingLeft() throws {
        try member { path in
            for (file, offset) in [
                ("segment-0000000000000001.log", Format.framesStart + 80),
                ("snapshot-0000000000000002.dat", SnapshotHeader.contentStart + 20),
            ] {
                var bytes = try Data(contentsOf: URL(fileURLWithPath: "\(path)/\(file)"))
                bytes[offset] ^= 4
                try bytes.write(to: URL(fileURLWithPath: "\(path)/\(file)"))
            }
            let printed = try RestoreArguments.run([path, "--data-dir", path + "-new"], in: Program { _ in nil }, .init())
            #expect(printed.code == .damaged && printed.errors.contains("cannot be restored"), "\(printed.errors)")
            #expect(!FileManager.default.fileExists(atPath: path + "-new"))
        }
    }

    @Test("Where a member runs, where there is none, and where there is nothing")
    func refusals() throws {
        try member { path in
            let running = try RealDirectory(path: path)
            let printed = try inspect(path)
            #expect(printed.code.rawValue == 69 && printed.errors.contains("running"))
            withExtendedLifetime(running) {}
        }
        let empty = NSTemporaryDirectory() + "inspect-\(UUID().uuidString)"
        #expect(try inspect(empty).code == .diskError)
        try FileManager.default.createDirectory(atPath: empty, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: empty) }
        #expect(try inspect(empty).code == .usage)
        #expect(throws: UsageError.self) { try inspect(empty, "--limit", "3") }
    }

    @Test("Records: each with its place, from an index on, and no more than asked for")
    func records() throws {
        try member { path in
            let directory = try ReadOnlyDirectory(path: path)
            var printer = RecordPrinter(.text, from: 2, limit: 1)
            var lines: [String] = []
            _ = Storage.inspect(directory) { lines += printer.lines($0) }
            #expect(lines.count == 2 && lines[1].hasSuffix("set k2 v") && lines[1].contains("\(Format.framesStart)"))
            var json = RecordPrinter(.json, from: 0, limit: .max)
            lines = []
            _ = Storage.inspect(directory) { lines += json.lines($0) }
            #expect(lines.count == 3 && lines[0].contains(#""offset":12288"#) && !lines[0].contains("committed"))
        }
    }

    private func contents(_ path: String) throws -> [String: Data] {
        var found: [String: Data] = [:]
        for name in try FileManager.default.contentsOfDirectory(atPath: path) {
            found[name] = try Data(contentsOf: URL(fileURLWithPath: "\(path)/\(name)"))
        }
        return found
    }
}

extension String {
    fileprivate var bytes: Bytes { Bytes(utf8: self) }
}
