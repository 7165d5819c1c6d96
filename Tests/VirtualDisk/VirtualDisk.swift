import Base
import LogFormat
import Storage

@testable import Simulation

/// The simulator's disk, with the faults and views that only unit tests need.
package final class VirtualDisk: DirectoryImage {
    package enum Loss {
        case everything, nothing, someSectors
    }

    private let disk: SimulatedDisk
    /// The simulator's cuts are durable at once. Here a power failure brings back the end of a file that was cut and not synced.
    private var unsyncedCuts: [(file: SimulatedDisk.File, size: Int, end: Bytes)] = []
    package private(set) var syncs = 0
    package var syncFails = false { didSet { disk.syncsUntilFailure = syncFails ? 0 : nil } }
    /// No name finds room in the directory.
    package var renamesFail = false

    package init() { disk = SimulatedDisk() }
    private init(_ disk: SimulatedDisk) { self.disk = disk }

    /// Bytes that files may take; more is a full disk.
    package var capacity: Int {
        get { disk.capacity }
        set { disk.capacity = newValue }
    }
    package var used: Int { disk.used }
    /// The size of each file.
    package var names: [DiskFile: Int] { Dictionary(uniqueKeysWithValues: try! disk.list().map { ($0.file, $0.size) }) }

    package func list() throws(DiskError) -> [(file: DiskFile, size: Int)] { try disk.list().sorted { $0.file.name < $1.file.name } }
    package func read(_ file: DiskFile, offset: Int, count: Int) throws(DiskError) -> Bytes {
        try disk.read(file, offset: offset, count: count)
    }
    package func content(_ file: DiskFile) -> [UInt8] { Array(try! disk.open(file).bytes) }
    /// A file keeps its identity when it is renamed.
    package func open(_ file: DiskFile) throws(DiskError) -> AnyObject { try disk.open(file) }
    /// Another disk with the same content, all of it durable.
    package func copy() -> VirtualDisk { VirtualDisk(disk.copy()) }

    package func perform(_ steps: [DiskStep]) throws(DiskError) {
        var reads: [Bytes] = []
        for step in steps { try perform(step, &reads) }
    }

    package func perform(_ step: DiskStep, _ reads: inout [Bytes]) throws(DiskError) {
        if case .rename(let name, _) = step, renamesFail {
            throw DiskError(call: "rename", file: name, code: 28, message: "No space", isFull: true)
        }
        if case .cut(let name, let size) = step {
            let file = try disk.open(name)
            unsyncedCuts.append((file, size, Bytes(file.bytes.dropFirst(size))))
        }
        try disk.perform(step, &reads)
        if case .sync(let name) = step {
            let file = try disk.open(name)
            unsyncedCuts.removeAll { $0.file === file }
            syncs += 1
        }
    }

    package func run(_ operation: DiskOperation) -> DiskResult {
        var reads: [Bytes] = []
        do {
            for step in operation.steps { try perform(step, &reads) }
            return .done(reads: reads, free: disk.free)
        } catch {
            return .failed(error)
        }
    }

    /// The power fails.
    package func crash(_ loss: Loss, _ random: inout SplitMix64) {
        defer { unsyncedCuts = [] }
        guard loss != .nothing else {
            disk.syncsUntilFailure = nil
            try! disk.perform(names.keys.map { .sync($0) } + [.syncDirectory])
            disk.syncsUntilFailure = syncFails ? 0 : nil
            return
        }
        disk.crash(loss == .everything ? .everything : .someSectors, &random)
        for cut in unsyncedCuts.reversed() {
            guard let name = names.keys.first(where: { try! disk.open($0) === cut.file }), cut.file.count == cut.size else { continue }
            damage(name) { $0 += cut.end.array }
        }
    }

    /// Changes the file behind everyone's back, durably.
    package func damage(_ file: DiskFile, _ body: (inout [UInt8]) -> Void) {
        var bytes = content(file)
        body(&bytes)
        try! disk.perform([.cut(file, size: bytes.count)])
        disk.damage(file) { $0.copyBytes(from: bytes) }
    }
}
