import Base
import Keyspace

/// JSON Lines with keys and values encoded as in the `/v1` API. `RecordReader` reads it.
package enum ExportFormat {
    /// Ends a failed export, so that it cannot be imported as if it were complete.
    package static let failureLine = Array((#"{"error":"the export is incomplete"}"# + "\n").utf8)

    /// The first bytes of every export that has a key.
    package static let start: Bytes = #"{"key":"#

    package static func lines(_ entries: [KeyEntry]) -> [UInt8] {
        var writer = ByteWriter()
        for entry in entries {
            writer.write(utf8: #"{"key":"#)
            write(entry.key, into: &writer)
            switch entry.value {
            case .data(let bytes):
                writer.write(utf8: #","value":{"data":"#)
                write(bytes, into: &writer)
            case .list(let items):
                writer.write(utf8: #","value":{"list":["#)
                for (index, item) in items.enumerated() {
                    if index > 0 { writer.write(utf8: ",") }
                    write(item, into: &writer)
                }
                writer.write(utf8: "]")
            }
            writer.write(utf8: entry.lease == 0 ? "}}\n" : "},\"lease\":\"\(entry.lease)\"}\n")
        }
        return writer.withUnsafeBytes { Array($0) }
    }

    private static func write(_ bytes: Bytes, into writer: inout ByteWriter) {
        guard !bytes.isValidUTF8 else { return bytes.withSpan { JSONText.write(string: $0, into: &writer) } }
        writer.write(utf8: #"{"base64":""#)
        writer.write(base64: bytes)
        writer.write(utf8: #""}"#)
    }

    /// The same JSON, with escapes for the non-ASCII characters that a terminal would act on.
    package static func forTerminal(_ lines: [UInt8]) -> [UInt8] {
        String(decoding: lines, as: UTF8.self).unicodeScalars.flatMap { scalar in
            scalar.isASCII || Quoting.isShowable(scalar)
                ? Array(scalar.utf8) : scalar.utf16.flatMap { "\\u\(hexadecimal(UInt64($0)).suffix(4))".utf8 }
        }
    }
}
