public import Base

/// Why an archive could not be read or written. The message is for people.
public struct ArchiveError: Error, Equatable, Sendable, CustomStringConvertible {
    public enum Kind: Sendable {
        /// The store failed or did not answer.
        case unavailable
        /// The credentials or the key are not the right ones.
        case denied
        /// An object is missing, cut or altered.
        case damaged
        /// The archive is intact, but does not hold what was asked for.
        case notHeld
        /// A URL, file or option is wrong.
        case usage
    }

    public let kind: Kind
    /// The recovery choices that would settle it.
    public var codes: [String] = []
    public let description: String
    /// The description begins with the flag at fault.
    public let namesFlag: Bool

    public init(_ kind: Kind, _ description: String, namesFlag: Bool = false) {
        (self.kind, self.description, self.namesFlag) = (kind, description, namesFlag)
    }

    public static func missing(_ path: String) -> ArchiveError { ArchiveError(.damaged, "\(path) is missing") }
    static func damaged(_ path: String, _ reason: String) -> ArchiveError { ArchiveError(.damaged, "\(path) is damaged: \(reason)") }
}

/// A directory or a bucket. Every call blocks, and several threads may call at once.
public protocol ObjectStore: Sendable {
    /// The names at the top level that have objects below them.
    func folders() throws(ArchiveError) -> [String]
    /// The objects of a folder whose names sort between the two bounds, in any order. A folder that does not exist is empty.
    func list(_ folder: String, after: String, before: String) throws(ArchiveError) -> [(name: String, bytes: Int)]
    /// Stores what `next` returns until it returns nil. The object appears whole or not at all, and replaces one of that path.
    func put(_ path: String, next: () throws(ArchiveError) -> Bytes?) throws(ArchiveError)
    /// One result for each part. It is shorter than its range if the object ends early.
    func get(_ parts: [ObjectPart]) throws(ArchiveError) -> [Bytes]
    /// An object that does not exist is no error.
    func remove(_ paths: [String]) throws(ArchiveError)
    /// Discards what interrupted calls of `put` have left in a folder, once they are too old to be still running.
    func discardDrafts(in folder: String) throws(ArchiveError)
}

public struct ObjectPart: Sendable {
    public let path: String
    public let range: Range<Int>
}

/// Authenticated encryption under the operator's key.
public protocol ArchiveCipher: Sendable {
    /// Eight hexadecimal digits that tell keys apart and reveal nothing about them.
    var keyID: String { get }
    /// Unpredictable bytes.
    func salt(count: Int) -> Bytes
    /// The ciphertext and a tag of 16 bytes. `context` selects the object's own key, and no `number` is used twice with one context.
    func seal(_ plain: Bytes, context: Bytes, number: UInt64, head: Bytes) -> Bytes
    /// Nil unless `seal` made it from the same arguments.
    func open(_ sealed: Bytes, context: Bytes, number: UInt64, head: Bytes) -> Bytes?
}
