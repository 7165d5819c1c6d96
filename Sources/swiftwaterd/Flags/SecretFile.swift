import Base
import Glibc
import MemberFiles
import Server

/// Reads a file that holds one secret. A byte order mark and line ends after the secret are not part of it.
func readSecret(from path: String, for flag: String, length: ClosedRange<Int>) throws(StartFailure) -> Bytes {
    var bytes = [UInt8](repeating: 0, count: length.upperBound + 1_024)
    let file = fopen(path, "re")
    defer { if let file { fclose(file) } }
    let count = file.map { fread(&bytes, 1, bytes.count, $0) } ?? 0
    guard let file, ferror(file) == 0 else { throw .usage("--\(flag): cannot read \(path): \(String(cString: strerror(errno)))") }
    var secret = bytes.prefix(count)
    guard !secret.starts(with: [0xff, 0xfe]), !secret.starts(with: [0xfe, 0xff]), !secret.contains(0) else {
        throw .usage("--\(flag): \(path) must be text in UTF-8")
    }
    if secret.starts(with: [0xef, 0xbb, 0xbf]) { secret.removeFirst(3) }
    while secret.last == UInt8(ascii: "\n") || secret.last == UInt8(ascii: "\r") { secret.removeLast() }
    guard length.contains(secret.count) else {
        throw .usage("--\(flag): \(path) must hold \(length.lowerBound) to \(length.upperBound) bytes")
    }
    return Bytes(Array(secret))
}
