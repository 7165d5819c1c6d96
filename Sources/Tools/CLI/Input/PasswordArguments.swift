import Base

/// Finds the passwords in a command line, to keep them out of the process list and the prompt's history.
package enum PasswordArguments {
    /// For each word with a password, its index and the offset of the password, which ends with the word.
    package static func find(in words: [Bytes]) -> [(word: Int, offset: Int)] {
        words.indices.compactMap { index in
            let word = words[index].array
            var option = index > 0 ? words[index - 1].keyword : ""
            var start = 0
            if option != "--password", word.starts(with: "--".utf8), let equals = word.firstIndex(of: UInt8(ascii: "=")) {
                option = Bytes(word[..<equals]).keyword
                start = equals + 1
            }
            if option == "--password" { return (index, start) }
            guard ["--user", "--etcd-user"].contains(option) else { return nil }
            return word[start...].firstIndex(of: UInt8(ascii: ":")).map { (index, $0 + 1) }
        }
    }
}
