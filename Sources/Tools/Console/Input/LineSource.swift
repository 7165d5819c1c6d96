/// Where a prompt's lines come from.
package protocol LineSource: AnyObject {
    func next(isContinuation: Bool) -> LineInput
}

package enum LineInput: Equatable, Sendable {
    case line([UInt8])
    case unreadable(UsageError)
    /// Ctrl-C: the line is given up.
    case interrupted
    /// Ctrl-D, or the end of the file.
    case end
}
