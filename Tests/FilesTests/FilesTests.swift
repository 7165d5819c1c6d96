import Files
import Foundation
import Testing

struct TextDecoderTests {
    private static let text = "é😀\r\n\u{feff}a\0\u{1a}"

    private static func saved(_ text: String, as encoding: String.Encoding) -> [UInt8] { Array(text.data(using: encoding)!) }

    @Test(arguments: [String.Encoding.utf8, .utf16LittleEndian, .utf16BigEndian])
    func `a marked file gives the same text wherever it is split`(encoding: String.Encoding) throws {
        let file = Self.saved("\u{feff}" + Self.text, as: encoding)
        for split in 0...file.count {
            var decoder = TextDecoder()
            let start = try decoder.decode(Array(file[..<split]), isLast: false)
            #expect(try start + decoder.decode(Array(file[split...]), isLast: true) == Array(Self.text.utf8))
        }
    }

    @Test func `bytes without a mark stay as they are`() throws {
        let files: [[UInt8]] = [[], [0xef, 0xbb], [0x70, 0xe4, 0xff, 0xfe, 0, 0x1a]]
        for file in files { #expect(try TextDecoder.decode(file) == file) }
    }

    @Test func `other encodings are refused`() {
        let wide: [String.Encoding] = [.utf32LittleEndian, .utf32BigEndian]
        let files =
            wide.map { Self.saved("\u{feff}ab", as: $0) } + (wide + [.utf16LittleEndian, .utf16BigEndian]).map { Self.saved("ab", as: $0) }
        for file in files + [[0xff, 0xfe, 0x61], [0xff, 0xfe, 0, 0xdc]] {
            #expect(#expect(throws: FileError.self) { try TextDecoder.decode(file) }?.code == EILSEQ)
        }
    }
}

final class FilesTests {
    private let folder = FileManager.default.temporaryDirectory.path + "/files-\(UUID())"

    init() throws { try Folder.make(folder + "/a/b/", mode: 0o700) }

    deinit { try? FileManager.default.removeItem(atPath: folder) }

    private func mode(_ name: String) throws -> UInt? {
        (try FileManager.default.attributesOfItem(atPath: "\(folder)/\(name)")[.posixPermissions] as? NSNumber)?.uintValue
    }

    @Test func `pipes and long files in proc are read whole`() throws {
        let pipe = Pipe()
        try pipe.fileHandleForWriting.write(contentsOf: Data("\u{feff}secret".utf8))
        try pipe.fileHandleForWriting.close()
        #expect(try File.text(at: "/dev/fd/\(pipe.fileHandleForReading.fileDescriptor)") == Array("secret".utf8))
        #expect(try File.read("/proc/self/smaps").count > 16 << 10)
    }

    @Test func `a limit refuses, and an offset may count from the end`() throws {
        try Data([1, 2, 3]).write(to: URL(filePath: folder + "/file"))
        #expect(try File.contents(at: folder + "/file", limit: 3) == [1, 2, 3])
        #expect(#expect(throws: FileError.self) { try File.contents(at: folder + "/file", limit: 2) }?.code == EFBIG)
        #expect(try [1, -1, -4].map { try File.read(folder + "/file", from: $0, upTo: 2) } == [[2, 3], [3], [1, 2]])
    }

    @Test func `a folder that cannot be listed is an error`() throws {
        #expect(try Folder.names(in: folder) == ["a"] && mode("a") == 0o700 && mode("a/b") == 0o700)
        try FileManager.default.createSymbolicLink(atPath: folder + "/loop", withDestinationPath: "loop")
        for (name, isMissing) in [("none", true), ("loop", false)] {
            #expect(#expect(throws: FileError.self) { try Folder.names(in: "\(folder)/\(name)") }?.isMissing == isMissing)
        }
    }

    @Test func `a draft replaces its file only when it is committed`() throws {
        func write(_ bytes: [UInt8], commits: Bool) throws {
            let draft = try Draft(of: folder + "/file", at: folder + "/draft", mode: 0o600)
            #expect(try mode("draft") == 0o600)
            try draft.write(bytes.span.bytes)
            if commits { try draft.commit() }
        }
        try write([1], commits: true)
        try write([2], commits: false)
        #expect(try File.read(folder + "/file") == [1] && Folder.names(in: folder).sorted() == ["a", "file"])
    }
}
