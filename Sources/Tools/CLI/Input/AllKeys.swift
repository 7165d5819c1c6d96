import Base
import Console

/// An unset variable expands to an empty argument. A command that changes something therefore takes `--all` for every key.
package enum AllKeys {
    static let flag = "--all"
    static let emptyPrefix = UsageError("the prefix or start key is empty; to select every key, use \(flag) in its place")

    /// Call this with a command's prefixes or the starts of its ranges, and whether `--all` was given.
    package static func check(_ prefixes: [Bytes], all: Bool) throws(UsageError) {
        if all, !prefixes.isEmpty { throw UsageError("\(flag) selects every key, so it takes no key or prefix") }
        if prefixes.contains(where: \.isEmpty) { throw emptyPrefix }
    }
}

extension Arguments {
    /// The only word after the first `skipped`, or the empty prefix for `--all`.
    func prefixToChange(after skipped: Int = 0) throws(UsageError) -> Bytes {
        let isAll = flags.contains(AllKeys.flag)
        try AllKeys.check(Array(words.dropFirst(skipped)), all: isAll)
        guard !isAll else {
            guard !flags.contains("--prefix") else { throw UsageError("use --prefix or \(AllKeys.flag), not both") }
            return Bytes()
        }
        try expect(skipped + 1...skipped + 1)
        return words[skipped]
    }
}
