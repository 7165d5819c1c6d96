import Base

/// As much of XML as S3's answers need: elements by name, none of them nested in another of that name.
/// A wrapper around an XML library would be as long.
struct S3XML {
    private let bytes: ArraySlice<UInt8>

    init(_ body: Bytes) { bytes = body.array[...] }
    private init(bytes: ArraySlice<UInt8>) { self.bytes = bytes }

    func all(_ name: String) -> [S3XML] {
        let (opening, closing) = (Array("<\(name)".utf8), Array("</\(name)>".utf8))
        var (found, place) = ([S3XML](), bytes.startIndex)
        while let start = find(opening, from: place), let open = find([UInt8(ascii: ">")], from: start) {
            place = open + 1
            guard open == start + opening.count || bytes[start + opening.count] == UInt8(ascii: " "), bytes[open - 1] != UInt8(ascii: "/"),
                let end = find(closing, from: place)
            else { continue }
            found.append(S3XML(bytes: bytes[place..<end]))
            place = end
        }
        return found
    }

    /// The text of the first element of that name.
    /// A wrapper around an XML library would be as long.
    subscript(name: String) -> String? {
        all(name).first.map { element in
            let pieces = String(decoding: element.bytes, as: UTF8.self).split(separator: "&", omittingEmptySubsequences: false)
            return pieces.dropFirst().reduce(String(pieces[0])) { text, piece in
                let entity = piece.prefix { $0 != ";" }
                let number = entity.hasPrefix("#x") ? UInt32(entity.dropFirst(2), radix: 16) : UInt32(entity.dropFirst())
                let named = ["amp": "&", "lt": "<", "gt": ">", "quot": "\"", "apos": "'"][entity]
                return text + (named ?? number.flatMap(Unicode.Scalar.init).map(String.init) ?? "") + piece.dropFirst(entity.count + 1)
            }
        }
    }

    private func find(_ word: [UInt8], from start: Int) -> Int? {
        stride(from: start, through: bytes.endIndex - word.count, by: 1).first {
            bytes[$0] == word[0] && bytes[$0..<$0 + word.count].elementsEqual(word)
        }
    }
}
