import Base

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
            return isPlausible || typed.sorted() == meant.sorted() ? (candidate, editDistance(typed, meant)) : nil
        }
        let fewest = min(limit, near.map(\.edits).min() ?? 0)
        let best = near.filter { $0.edits == fewest }
        return best.count == 1 ? best[0].name : nil
    }
}
