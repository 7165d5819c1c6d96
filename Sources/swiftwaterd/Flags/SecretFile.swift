import Base
import Files
import MemberFiles
import Server

/// Reads a file that holds one secret. A byte order mark and line ends after the secret are not part of it.
func readSecret(from path: String, for flag: String, length: ClosedRange<Int>) throws(StartFailure) -> Bytes {
    var secret: [UInt8]
    do { secret = try File.text(at: path) } catch { throw .usage("--\(flag): cannot read \(path): \(error)") }
    guard !secret.contains(0) else { throw .usage("--\(flag): \(path) must be text in UTF-8") }
    while secret.last == UInt8(ascii: "\n") || secret.last == UInt8(ascii: "\r") { secret.removeLast() }
    guard length.contains(secret.count) else {
        throw .usage("--\(flag): \(path) must hold \(length.lowerBound) to \(length.upperBound) bytes")
    }
    return Bytes(secret)
}
