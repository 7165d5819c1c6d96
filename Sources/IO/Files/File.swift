import Base
import Glibc

/// Blocking reads and writes. Foundation's readers refuse pipes, such as `<(…)`, stop at the first short read in /proc, and have no limit.
package enum File {
    /// All of a file. One over the limit is refused, never cut.
    package static func contents(at path: String, limit: Int = 1 << 20) throws(FileError) -> [UInt8] {
        let bytes = try read(path, upTo: limit + 1)
        guard bytes.count <= limit else { throw FileError(code: EFBIG, reason: "it is larger than \(limit >> 20) MiB") }
        return bytes
    }

    /// All of a file that a person saved, as `TextDecoder` decodes it.
    package static func text(at path: String, limit: Int = 1 << 20) throws(FileError) -> [UInt8] {
        try TextDecoder.decode(try contents(at: path, limit: limit))
    }

    /// A negative offset counts from the end. One that lies before the start reads from the start.
    package static func read(_ path: String, from offset: Int = 0, upTo count: Int = .max) throws(FileError) -> [UInt8] {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw FileError(call: "open", path: path) }
        defer { close(descriptor) }
        if offset != 0 { lseek(descriptor, offset, offset < 0 ? SEEK_END : SEEK_SET) }
        return try read(descriptor, upTo: count)
    }

    /// Returns fewer bytes only at the end of the input.
    package static func read(_ descriptor: Int32, upTo count: Int) throws(FileError) -> [UInt8] {
        var bytes: [UInt8] = []
        while bytes.count < count {
            let more = try readAvailable(descriptor, upTo: min(count - bytes.count, 16 << 10))
            if more.isEmpty { break }
            bytes += more
        }
        return bytes
    }

    /// Leaves the descriptor's position alone. Returns fewer bytes only at the end of the file.
    package static func read(_ descriptor: Int32, at offset: Int, count: Int) throws(FileError) -> Bytes {
        try Bytes(capacity: count) { (target) throws(FileError) in
            var done = 0
            while done < count {
                let got = pread(descriptor, target.baseAddress! + done, count - done, offset + done)
                if got == 0 { break }
                guard got > 0 || errno == EINTR else { throw FileError() }
                done += max(got, 0)
            }
            return done
        }
    }

    /// Waits only for the first byte. Empty at the end of the input.
    package static func readAvailable(_ descriptor: Int32, upTo count: Int) throws(FileError) -> [UInt8] {
        while true {
            var result = 0
            let bytes = [UInt8](unsafeUninitializedCapacity: count) { buffer, filled in
                result = Glibc.read(descriptor, buffer.baseAddress, count)
                filled = max(result, 0)
            }
            if result >= 0 { return bytes }
            guard errno == EINTR else { throw FileError() }
        }
    }

    /// Writes all of it. Returns false, and sets `errno`, on failure.
    package static func write(_ bytes: RawSpan, to descriptor: Int32) -> Bool {
        var written = 0
        while written < bytes.byteCount {
            let count = bytes.withUnsafeBytes { Glibc.write(descriptor, $0.baseAddress! + written, $0.count - written) }
            if count >= 0 {
                written += count
            } else if errno == EAGAIN {
                var writable = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
                _ = poll(&writable, 1, -1)
            } else if errno != EINTR {
                return false
            }
        }
        return true
    }
}
