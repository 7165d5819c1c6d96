import Base
import Keyspace

/// Writes a `JSONOutput` a bounded piece at a time.
struct JSONStream {
    private enum Step {
        case value(JSONOutput)
        case punctuation(String)
        case name(String, isFirst: Bool)
        case items(AnyIterator<JSONOutput>, isFirst: Bool)
        case strings(ItemList.Iterator, isFirst: Bool)
        case entries([KeyEntry], from: Int, withValues: Bool)
        /// The rest of a string whose opening quote is written.
        case characters(Bytes, asBase64: Bool)
    }

    /// A multiple of three, so that only the last slice of base 64 is padded.
    private static let sliceBytes = 6 << 10

    /// The next step is the last.
    private var steps: [Step]

    /// `prefix` and `suffix` frame the value, as an event's fields do.
    init(_ value: JSONOutput, prefix: String = "", suffix: String = "") {
        steps = [.punctuation(suffix), .value(value), .punctuation(prefix)]
    }

    var isFinished: Bool { steps.isEmpty }

    /// May exceed `limit` by one slice of a string.
    mutating func next(upTo limit: Int) -> Bytes {
        var text = ByteWriter(capacity: 256)
        while text.count < limit, let step = steps.popLast() {
            switch step {
            case .value(let value): begin(value, &text)
            case .punctuation(let marks): text.write(utf8: marks)
            case .name(let name, let isFirst): JSONText.write(name: name, isFirst: isFirst, into: &text)
            case .items(let items, let isFirst):
                guard let item = items.next() else { continue }
                if !isFirst { text.write(UInt8(ascii: ",")) }
                steps.append(.items(items, isFirst: false))
                begin(item, &text)
            case .strings(let items, let isFirst): write(items, isFirst: isFirst, &text, upTo: limit)
            case .entries(let entries, let first, let withValues): write(entries, from: first, withValues: withValues, &text, upTo: limit)
            case .characters(let rest, let asBase64): write(rest, asBase64: asBase64, &text)
            }
        }
        return text.finish()
    }

    private mutating func begin(_ value: JSONOutput, _ text: inout ByteWriter) {
        switch value {
        case .literal(let word): text.write(utf8: word)
        case .string(let bytes):
            text.write(UInt8(ascii: "\""))
            write(bytes, asBase64: false, &text)
        case .base64(let bytes):
            text.write(UInt8(ascii: "\""))
            write(bytes, asBase64: true, &text)
        case .array(let items):
            text.write(UInt8(ascii: "["))
            steps += [.punctuation("]"), .items(items(), isFirst: true)]
        case .list(let items):
            text.write(UInt8(ascii: "["))
            steps += [.punctuation("]"), .strings(items.makeIterator(), isFirst: true)]
        case .entries(let entries, let withValues):
            text.write(UInt8(ascii: "["))
            steps += [.punctuation("]"), .entries(entries, from: 0, withValues: withValues)]
        case .object(let object):
            text.write(UInt8(ascii: "{"))
            steps.append(.punctuation("}"))
            for (place, member) in object.members.sorted(by: { $0.name > $1.name }).enumerated() {
                steps.append(.value(member.value))
                steps.append(.name(member.name, isFirst: place == object.members.count - 1))
            }
        }
    }

    private mutating func write(_ entries: [KeyEntry], from first: Int, withValues: Bool, _ text: inout ByteWriter, upTo limit: Int) {
        func write(_ marks: StaticString) { text.write(UnsafeRawBufferPointer(start: marks.utf8Start, count: marks.utf8CodeUnitCount)) }
        func write(_ name: StaticString, _ number: UInt64) {
            write(name)
            text.write(utf8: String(number))
        }
        /// Writes short text at once.
        func write(text bytes: Bytes) -> Bool {
            guard bytes.count <= Self.sliceBytes, bytes.isValidUTF8 else { return false }
            bytes.withSpan { JSONText.write(string: $0, into: &text) }
            return true
        }
        for place in first..<entries.count {
            guard text.count < limit else { return steps.append(.entries(entries, from: place, withValues: withValues)) }
            func finishLater(_ rest: [Step]) {
                steps += [.entries(entries, from: place + 1, withValues: withValues), .punctuation("}")] + rest
            }
            let entry = entries[place]
            write(place == 0 ? #"{"created":"# : #",{"created":"#, entry.created)
            if entry.lease != 0 { write(#","lease":"#, entry.lease) }
            write(#","revision":"#, entry.modified)
            write(#","version":"#, entry.version)
            write(#","key":"#)
            guard write(text: entry.key) else {
                return finishLater(
                    (withValues ? [.value(entry.value.json), .name("value", isFirst: false)] : []) + [.value(entry.key.json)])
            }
            if withValues {
                write(#","value":"#)
                guard case .data(let data) = entry.value else { return finishLater([.value(entry.value.json)]) }
                write(#"{"data":"#)
                guard write(text: data) else { return finishLater([.punctuation("}"), .value(data.json)]) }
                write("}")
            }
            write("}")
        }
    }

    private mutating func write(_ items: ItemList.Iterator, isFirst: Bool, _ text: inout ByteWriter, upTo limit: Int) {
        var (items, isFirst) = (items, isFirst)
        while let item = items.next() {
            if !exchange(&isFirst, with: false) { text.write(UInt8(ascii: ",")) }
            guard item.count <= Self.sliceBytes, text.count < limit else {
                return steps += [.strings(items, isFirst: false), .value(.string(item))]
            }
            item.withSpan { JSONText.write(string: $0, into: &text) }
        }
    }

    private mutating func write(_ bytes: Bytes, asBase64: Bool, _ text: inout ByteWriter) {
        let slice = bytes[0..<min(bytes.count, Self.sliceBytes)]
        if asBase64 { text.write(base64: slice) } else { slice.withSpan { JSONText.write(escaping: $0, into: &text) } }
        guard slice.count < bytes.count else { return text.write(UInt8(ascii: "\"")) }
        steps.append(.characters(bytes[slice.count..<bytes.count], asBase64: asBase64))
    }
}
