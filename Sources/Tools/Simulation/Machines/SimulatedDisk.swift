import Base
import LogFormat
import Storage

/// A disk in memory that keeps what was synced and, when the power fails, any sectors of what was not: each sector
/// of an unsynced write is there or not on its own, and of the changes of names any first part is. A process that is
/// only killed loses nothing: the kernel still holds what was written.
final class SimulatedDisk: DirectoryImage {
    final class File {
        @exclusivity(unchecked) fileprivate(set) var bytes: UnsafeMutableRawBufferPointer
        /// A draft: it gets longer as it is written.
        @exclusivity(unchecked) fileprivate var grows = false
        /// Nothing of it was ever synced.
        @exclusivity(unchecked) fileprivate var isNew = true
        /// What stood where something was written since the last sync, oldest first.
        @exclusivity(unchecked) fileprivate var undo: [Undo] = []
        @exclusivity(unchecked) fileprivate var undoBytes: [UInt8] = []

        /// Reads that cover this byte fail.
        fileprivate var unreadable: Int?

        fileprivate init(size: Int) {
            bytes = .allocate(byteCount: size, alignment: 8)
            bytes.initializeMemory(as: UInt8.self, repeating: 0)
        }

        deinit { bytes.deallocate() }

        var count: Int { bytes.count }

        fileprivate func forgetUndo() {
            isNew = false
            undo.removeAll(keepingCapacity: true)
            undoBytes.removeAll(keepingCapacity: true)
        }

        /// What was written behind `size` cannot be lost any more.
        fileprivate func cut(to size: Int) {
            resize(to: size)
            for place in undo.indices { undo[place].count = max(0, min(undo[place].count, size - undo[place].offset)) }
        }

        fileprivate func resize(to size: Int) {
            let other = UnsafeMutableRawBufferPointer.allocate(byteCount: size, alignment: 8)
            let kept = min(size, bytes.count)
            other.copyMemory(from: UnsafeRawBufferPointer(rebasing: bytes[..<kept]))
            UnsafeMutableRawBufferPointer(rebasing: other[kept...]).initializeMemory(as: UInt8.self, repeating: 0)
            bytes.deallocate()
            bytes = other
        }
    }

    fileprivate struct Undo {
        var offset: Int
        var count: Int
        /// Where the old bytes stand in `undoBytes`.
        var old: Int
    }

    /// What the directory says. Segments stand at their number; there are few others.
    fileprivate struct Names {
        var segments: [File?] = [nil]
        var others: [(name: DiskFile, file: File)] = []

        subscript(_ name: DiskFile) -> File? {
            get {
                if case .segment(let number) = name {
                    return number < UInt64(segments.count) ? segments[Int(number)] : nil
                }
                for other in others where other.name == name { return other.file }
                return nil
            }
            set {
                if case .segment(let number) = name {
                    while segments.count <= Int(number) { segments.append(nil) }
                    segments[Int(number)] = newValue
                } else {
                    others.removeAll { $0.name == name }
                    if let newValue { others.append((name, newValue)) }
                }
            }
        }

        var all: [(name: DiskFile, file: File)] {
            var all = others
            for (number, file) in segments.enumerated() {
                if let file { all.append((.segment(UInt64(number)), file)) }
            }
            return all
        }
    }

    private enum NameChange {
        case put(DiskFile, File)
        case remove(DiskFile)
    }

    @exclusivity(unchecked) private var names = Names()
    @exclusivity(unchecked) private var durableNames = Names()
    @exclusivity(unchecked) private var unsyncedNames: [NameChange] = []
    /// Files with something that is not synced.
    @exclusivity(unchecked) private var dirty: [File] = []

    /// Bytes that files may take; more is a full disk.
    @exclusivity(unchecked) var capacity = Int.max
    @exclusivity(unchecked) private(set) var used = 0
    var free: Int { max(0, capacity - used) }
    /// After so many more syncs one fails, and so does everything after it. Nil: none does.
    @exclusivity(unchecked) var syncsUntilFailure: Int?
    /// After so many more writes one fails.
    @exclusivity(unchecked) var writesUntilFailure: Int?

    func list() throws(DiskError) -> [(file: DiskFile, size: Int)] {
        names.all.map { ($0.name, $0.file.count) }
    }

    func read(_ file: DiskFile, offset: Int, count: Int) throws(DiskError) -> Bytes {
        let content = try open(file).bytes
        if let bad = try open(file).unreadable, offset..<offset + count ~= bad {
            throw DiskError(call: "pread", file: file, code: 5, message: "Input/output error", isFull: false)
        }
        let start = min(offset, content.count)
        return Bytes(copying: UnsafeRawBufferPointer(rebasing: content[start..<min(start + count, content.count)]))
    }

    func perform(_ steps: [DiskStep]) throws(DiskError) {
        var reads: [Bytes] = []
        for step in steps { try perform(step, &reads) }
    }

    func open(_ file: DiskFile) throws(DiskError) -> File {
        guard let found = names[file] else {
            throw DiskError(call: "open", file: file, code: 2, message: "No such file", isFull: false)
        }
        return found
    }

    func perform(_ step: DiskStep, _ reads: inout [Bytes]) throws(DiskError) {
        switch step {
        case .create(let file, let size):
            try create(file, size: size)
        case .write(let file, var offset, let slices):
            let target = try open(file)
            try countDown(&writesUntilFailure, "pwrite", file)
            let growth = offset + slices.reduce(0) { $0 + $1.count } - target.count
            guard growth <= 0 || used + growth <= capacity else {
                throw DiskError(call: "pwrite", file: file, code: 28, message: "No space", isFull: true)
            }
            for slice in slices {
                write(slice, to: target, at: offset)
                offset += slice.count
            }
        case .cut(let file, let size):
            let target = try open(file)
            used += size - target.count
            target.cut(to: size)
        case .sync(let file):
            let target = try open(file)
            try countDown(&syncsUntilFailure, "fdatasync", file)
            target.forgetUndo()
            dirty.removeAll { $0 === target }
        case .rename(let file, let target):
            guard let moved = names[file] else {
                throw DiskError(call: "rename", file: file, code: 2, message: "No such file", isFull: false)
            }
            moved.grows = target.isDraft
            change(.put(target, moved))
            change(.remove(file))
        case .remove(let file):
            change(.remove(file))
        case .syncDirectory:
            durableNames = names
            unsyncedNames.removeAll(keepingCapacity: true)
        case .read(let file, let offset, let count):
            reads.append(try read(file, offset: offset, count: count))
        }
    }

    private func countDown(_ left: inout Int?, _ call: String, _ file: DiskFile) throws(DiskError) {
        guard let number = left else { return }
        guard number > 0 else {
            throw DiskError(call: call, file: file, code: 5, message: "Input/output error", isFull: false)
        }
        left = number - 1
    }

    private func create(_ file: DiskFile, size: Int) throws(DiskError) {
        guard used - (names[file]?.count ?? 0) + size <= capacity else {
            change(.remove(file))
            throw DiskError(call: "fallocate", file: file, code: 28, message: "No space", isFull: true)
        }
        let created = File(size: size)
        created.grows = file.isDraft
        dirty.append(created)
        change(.put(file, created))
    }

    /// Writes without sync: what was there is remembered until then.
    func write(_ slice: Bytes, to target: File, at offset: Int) {
        guard !slice.isEmpty else { return }
        if target.grows, offset + slice.count > target.count {
            used += offset + slice.count - target.count
            target.resize(to: offset + slice.count)
        }
        precondition(offset + slice.count <= target.count, "a write beyond preallocated space")
        if target.undo.isEmpty, !target.isNew { dirty.append(target) }
        target.undo.append(Undo(offset: offset, count: slice.count, old: target.undoBytes.count))
        target.undoBytes.append(contentsOf: target.bytes[offset..<offset + slice.count])
        slice.withUnsafeBytes { source in
            UnsafeMutableRawBufferPointer(rebasing: target.bytes[offset..<offset + slice.count]).copyMemory(from: source)
        }
    }

    private func change(_ change: NameChange) {
        apply(change, to: &names)
        unsyncedNames.append(change)
    }

    private func apply(_ change: NameChange, to names: inout Names) {
        switch change {
        case .put(let file, let content):
            used += content.count - (names[file]?.count ?? 0)
            names[file] = content
        case .remove(let file):
            used -= names[file]?.count ?? 0
            names[file] = nil
        }
    }

    // MARK: What a power failure leaves

    /// The power fails.
    func crash(_ loss: Fault.PowerLoss, _ random: inout SplitMix64) {
        let kept: Int
        switch loss {
        case .everything: kept = 0
        case .someSectors, .atSomeByte: kept = Int(random.next(below: UInt64(unsyncedNames.count + 1)))
        }
        var left = durableNames
        for change in unsyncedNames.prefix(kept) { apply(change, to: &left) }
        for file in dirty { lose(loss, in: file, &random) }
        dirty.removeAll()
        names = left
        durableNames = left
        unsyncedNames.removeAll()
        used = names.all.reduce(0) { $0 + $1.file.count }
    }

    private func lose(_ loss: Fault.PowerLoss, in file: File, _ random: inout SplitMix64) {
        let total = file.undoBytes.count
        let cut = loss == .atSomeByte ? Int(random.next(below: UInt64(total + 1))) : 0
        for undo in file.undo.reversed() {
            var start = undo.offset
            while start < undo.offset + undo.count {
                let end = min(undo.offset + undo.count, start / Format.sectorBytes * Format.sectorBytes + Format.sectorBytes)
                let old = undo.old + start - undo.offset
                var first = start
                let isLost: Bool
                switch loss {
                case .everything: isLost = true
                case .someSectors: isLost = random.next() & 1 == 0
                case .atSomeByte:
                    isLost = old + end - start > cut
                    first = max(start, start + cut - old)
                }
                if isLost, first < end {
                    file.undoBytes.withUnsafeBytes { bytes in
                        UnsafeMutableRawBufferPointer(rebasing: file.bytes[first..<end]).copyMemory(
                            from: UnsafeRawBufferPointer(rebasing: bytes[undo.old + first - undo.offset..<undo.old + end - undo.offset]))
                    }
                }
                start = end
            }
        }
        if file.isNew, loss == .everything { file.resize(to: 0) }
        file.forgetUndo()
    }

    // MARK: What befalls a disk from outside

    /// Changes a file behind everyone's back, durably.
    func damage(_ file: DiskFile, _ body: (UnsafeMutableRawBufferPointer) -> Void) {
        guard let content = names[file] else { preconditionFailure("no such file to damage") }
        body(content.bytes)
    }

    func ruin(_ file: DiskFile, at offset: Int) { names[file]?.unreadable = offset }

    func lose(_ files: [DiskFile]) {
        for file in files {
            apply(.remove(file), to: &names)
            durableNames[file] = nil
        }
    }

    /// Another disk with the same content, all of it durable.
    func copy() -> SimulatedDisk {
        let copy = SimulatedDisk()
        for (name, file) in names.all {
            let twin = File(size: file.count)
            twin.bytes.copyMemory(from: UnsafeRawBufferPointer(file.bytes))
            twin.isNew = false
            copy.names[name] = twin
        }
        copy.durableNames = copy.names
        copy.used = used
        return copy
    }

    /// The newest snapshot that is there.
    var newestSnapshot: DiskFile? {
        var newest: UInt64 = 0
        for (name, _) in names.others {
            if case .snapshot(let index) = name { newest = max(newest, index) }
        }
        return newest > 0 ? .snapshot(newest) : nil
    }

    /// The numbers of the segments that are there, ascending.
    var segments: [UInt64] {
        names.segments.indices.filter { names.segments[$0] != nil }.map { UInt64($0) }
    }
}
