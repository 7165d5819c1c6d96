import Base

/// Finds the end of a pasted JSON object or array.
struct JSONExtent {
    enum State { case open, closed, notJSON }

    let state: State
    /// Bytes up to the end of the value, or to the first wrong token.
    let length: Int

    static func opens(_ byte: UInt8?) -> Bool { byte == UInt8(ascii: "{") || byte == UInt8(ascii: "[") }

    /// Reads `text`, then lines for as long as the value is open.
    init(_ text: ArraySlice<UInt8>, nextLine: () -> [UInt8]? = { nil }) {
        // Copying all of a script for each of its values would take quadratic time.
        var rest = text
        var needsLineEnd = true
        var isOpen = false
        func nextChunk() -> Bytes {
            defer { rest = rest.dropFirst(256) }
            if !rest.isEmpty { return Bytes(rest.prefix(256)) }
            if exchange(&needsLineEnd, with: false) { return "\n" }
            if !isOpen, let line = nextLine() { return Bytes(line + [10]) }
            isOpen = true
            return Bytes()
        }
        (state, length) = withoutActuallyEscaping(nextChunk) { nextChunk in
            var reader = JSONReader(allowsTrailingCommas: true, nextChunk: nextChunk)
            do throws(JSONText.Failure) { try reader.skipValue() } catch { return (isOpen ? .open : .notJSON, error.at) }
            return (.closed, reader.position)
        }
    }
}
