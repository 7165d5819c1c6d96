/// Finds the word that somebody probably meant.
package enum Nearest {
    /// The one candidate of which `word` is a likely typo. Nil if several are equally near.
    package static func to(_ word: String, among candidates: [String]) -> String? {
        func letters(_ text: String) -> [Unicode.Scalar] { Array(text.lowercased().unicodeScalars.drop { $0 == "-" }) }
        let typed = letters(word)
        let limit = typed.count < 8 ? 1 : min(3, typed.count / 3)
        let near = Set(candidates).compactMap { candidate -> (name: String, edits: Int)? in
            let meant = letters(candidate)
            guard abs(meant.count - typed.count) <= limit else { return nil }
            // A different first letter (hget), or a replaced letter in a short word (sit), usually makes a different word.
            let isPlausible = typed.first == meant.first && (typed.count > 3 || typed.count != meant.count)
            return isPlausible || typed.sorted() == meant.sorted() ? (candidate, edits(typed, meant)) : nil
        }
        let fewest = min(limit, near.map(\.edits).min() ?? 0)
        let best = near.filter { $0.edits == fewest }
        return best.count == 1 ? best[0].name : nil
    }

    /// Insertions, removals, replacements and swaps of neighbours (optimal string alignment).
    static func edits(_ a: [Unicode.Scalar], _ b: [Unicode.Scalar]) -> Int {
        var rows = [Array(0...b.count)]
        for i in a.indices {
            var row = [i + 1]
            for j in b.indices {
                var least = min(rows[i][j + 1] + 1, row[j] + 1, rows[i][j] + (a[i] == b[j] ? 0 : 1))
                if i > 0, j > 0, a[i] == b[j - 1], a[i - 1] == b[j] { least = min(least, rows[i - 1][j - 1] + 1) }
                row.append(least)
            }
            rows.append(row)
        }
        return rows[a.count][b.count]
    }
}
