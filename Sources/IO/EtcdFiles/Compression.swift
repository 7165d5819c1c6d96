public import Base

/// Recognizes the containers in which backup jobs keep their files, so that an intact file is not reported as damaged.
public enum Compression {
    /// How much of a file's start `refusal` needs.
    public static let startBytes = 512

    private static let formats: [(offset: Int, magic: [UInt8], kind: String, tool: String)] = [
        (0, [0x1f, 0x8b], "compressed with gzip", "gunzip"),
        (0, [0x50, 0x4b, 0x03, 0x04], "a compressed zip file", "unzip"),
        (0, [0x28, 0xb5, 0x2f, 0xfd], "compressed with zstd", "unzstd"),
        (0, [0xfd, 0x37, 0x7a, 0x58, 0x5a], "compressed with xz", "unxz"),
        (0, Array("BZh".utf8), "compressed with bzip2", "bunzip2"),
        (0, [0x04, 0x22, 0x4d, 0x18], "compressed with lz4", "unlz4"),
        // POSIX and GNU. Both end with a zero byte, which no text has.
        (257, Array("ustar\0".utf8), "a tar file", "tar -xf"),
        (257, Array("ustar  \0".utf8), "a tar file", "tar -xf"),
    ]

    /// Nil unless the file that begins with `start` must be unpacked.
    public static func refusal(of name: String, startingWith start: Bytes) -> String? {
        let bytes = start[0..<min(start.count, startBytes)].array
        return formats.first { bytes.dropFirst($0.offset).starts(with: $0.magic) }
            .map { "\(name) is \($0.kind): unpack it first, with \($0.tool)" }
    }
}
