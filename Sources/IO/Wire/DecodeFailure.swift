import Keyspace

extension Wire {
    /// Why bytes are not the message they should be, or a message not one that could ever be obeyed: INVALID_ARGUMENT,
    /// with `message`.
    public enum DecodeFailure: Error, Equatable {
        /// Not the protobuf encoding of this message.
        case malformed(String)
        /// It would unfold to more memory than a message may take.
        case tooComplex(String)
        case emptyKey
        /// The key's size in bytes.
        case keyTooLong(Int)
        /// A field, by its name, that is longer than a key may be.
        case tooLong(String, Int)
        /// A field, by its name, that must be there and is not.
        case missing(String)
        /// A field, by its name, whose text is not UTF-8.
        case notUTF8(String)
        /// An enum, by its name, with a value that we do not know.
        case unknownValue(String, Int)
        /// A field, by its name, that has no place where it stands.
        case misplaced(String)
        case noOperations
        case tooManyCalls
        case tooManyOperations(Int, most: Int = Wire.maxOperations)
        /// In an operation of a transaction, counted from 1.
        indirect case inOperation(Int, DecodeFailure)
        /// In one of those that are done otherwise.
        indirect case inOtherwise(Int, DecodeFailure)
        indirect case inComparison(Int, DecodeFailure)
        /// More than `Transaction.maxDepth` transactions stand in one another.
        case tooDeep
        /// Not one of `Lease.timesToLive`, in milliseconds.
        case noTimeToLive(UInt64)
        /// It contradicts itself.
        case inconsistent(String)
        /// A request to one of etcd's services, in etcd's words.
        case etcd(Etcd.Objection)

        /// For the person whose program sent it.
        public var message: String {
            switch self {
            case .malformed(let name):
                "cannot decode the message as \(name): check that both sides use the same version of the .proto files"
            case .tooComplex(let name):
                "this \(name) decodes to more than \(Arena.limit >> 20) MiB: send it in smaller parts"
            case .tooManyCalls:
                "at most \(Wire.maxGatheredCalls) calls and \(Wire.maxGatheredBytes >> 10) KiB can be gathered: send several requests"
            case .emptyKey:
                "the key is empty: a key must have 1 to \(Wire.maxKeySize) bytes"
            case .keyTooLong(let size):
                "the key has \(size) bytes: a key must have 1 to \(Wire.maxKeySize) bytes"
            case .tooLong(let field, let size):
                "\(field) has \(size) bytes: at most \(Wire.maxKeySize) are allowed"
            case .missing(let field):
                "\(field) is missing"
            case .notUTF8(let field):
                "\(field) is not valid UTF-8: use data for binary values"
            case .unknownValue(let name, let value):
                "\(value) is not a known \(name)"
            case .misplaced(let field):
                "\(field) is not allowed in an operation of a transaction"
            case .noOperations:
                "the transaction has neither operations nor comparisons"
            case .tooManyOperations(let count, let most):
                "the transaction has \(count) operations and comparisons: at most \(most) are allowed"
            case .inOperation(let number, let failure):
                "operation \(number): \(failure.message)"
            case .inOtherwise(let number, let failure):
                "otherwise, operation \(number): \(failure.message)"
            case .inComparison(let number, let failure):
                "comparison \(number): \(failure.message)"
            case .tooDeep:
                "transactions nest at most \(Transaction.maxDepth) deep"
            case .noTimeToLive(let milliseconds):
                "invalid time to live of \(milliseconds) ms: it must be 1 second to 365 days"
            case .inconsistent(let what):
                what
            case .etcd(let objection):
                objection.rawValue
            }
        }
    }

    /// The longest key, in bytes: 64 KiB. Keys are limited because the tree's inner nodes store them too.
    public static let maxKeySize = 64 << 10
    /// The most operations in a transaction.
    public static let maxOperations = 10_000
}
