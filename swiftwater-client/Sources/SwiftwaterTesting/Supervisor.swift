#if NIO
import Foundation

/// The process `swiftwater up --test`, which answers each line of its input with a line of JSON.
final class Supervisor: Sendable {
    private struct Refusal: Decodable {
        let error: String
    }

    private let process = Process()
    /// Both ends stay open here, so a command to a process that has ended raises no SIGPIPE.
    private let input = Pipe()
    private let output = Pipe()
    /// Takes the blocking reads, one command at a time.
    private let queue = DispatchQueue(label: "swiftwater.test-cluster")

    init(members: Int) throws {
        process.executableURL = URL(filePath: try Self.findProgram())
        process.arguments = ["up", "--test", "--nodes=\(members)"]
        process.standardInput = input.fileHandleForReading
        process.standardOutput = output
        try process.run()
    }

    private static func findProgram() throws -> String {
        let environment = ProcessInfo.processInfo.environment
        let directory = environment["SWIFTWATER_BIN_DIR"].flatMap { $0.isEmpty ? nil : $0 }
        let directories = directory.map { [$0] } ?? (environment["PATH"] ?? "").split(separator: ":").map(String.init)
        guard let program = directories.map({ $0 + "/swiftwater" }).first(where: FileManager.default.isExecutableFile) else {
            let remedy = "install a release, or set SWIFTWATER_BIN_DIR to the directory of swiftwater and swiftwaterd"
            throw TestCluster.Failure(description: "the program swiftwater is not in \(directory ?? "PATH"); \(remedy)")
        }
        return program
    }

    /// Without a command, reads the line that reports the start.
    func ask<Answer: Decodable>(_ command: String?) async throws -> Answer {
        let line = try await withCheckedThrowingContinuation { continuation in
            queue.async { continuation.resume(with: Result { try self.exchange(command) }) }
        }
        if let refusal = try? JSONDecoder().decode(Refusal.self, from: line) { throw TestCluster.Failure(description: refusal.error) }
        return try JSONDecoder().decode(Answer.self, from: line)
    }

    /// At the end of its input, the process ends the members and removes their directory.
    func end() async {
        await withCheckedContinuation { continuation in
            queue.async { [self] in
                try? input.fileHandleForWriting.close()
                _ = try? output.fileHandleForReading.readToEnd()
                continuation.resume()
            }
        }
    }

    private func exchange(_ command: String?) throws -> Data {
        let ended = TestCluster.Failure(description: "`swiftwater up --test` has ended; its messages are on standard error")
        if let command, (try? input.fileHandleForWriting.write(contentsOf: Data("\(command)\n".utf8))) == nil { throw ended }
        var line = Data()
        while line.last != UInt8(ascii: "\n") {
            let part = output.fileHandleForReading.availableData
            guard !part.isEmpty else { throw ended }
            line += part
        }
        return line
    }
}
#endif
