import Base
import Disk
import LogFormat
import Storage

/// Reports how many bytes were read and written. A repair has no total: it finds the damage as it copies.
final class MeteredDirectory: DirectoryImage {
    private let directory: RealDirectory
    private let report: (Int) -> Void
    private var bytes = 0 { didSet { report(bytes) } }

    init(_ directory: RealDirectory, report: @escaping (Int) -> Void) { (self.directory, self.report) = (directory, report) }

    func list() throws(DiskError) -> [(file: DiskFile, size: Int)] { try directory.list() }

    func read(_ file: DiskFile, offset: Int, count: Int) throws(DiskError) -> Bytes {
        let found = try directory.read(file, offset: offset, count: count)
        bytes += found.count
        return found
    }

    func perform(_ steps: [DiskStep]) throws(DiskError) {
        try directory.perform(steps)
        for case .write(_, _, let slices) in steps { bytes += slices.reduce(0) { $0 + $1.count } }
    }
}
