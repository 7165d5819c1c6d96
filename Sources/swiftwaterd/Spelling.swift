/// The candidate that the fewest edits make of `word`.
func nearest(to word: String, among candidates: [String]) -> (candidate: String, edits: Int)? {
    guard word.utf8.count <= 200 else { return nil }
    return candidates.map { (candidate: $0, edits: editDistance(word.lowercased(), $0.lowercased())) }.min { $0.edits < $1.edits }
}

/// The setting whose name is `name` with one more word at the end, with one fewer, or else with another last word.
func settingButForLastWord(of name: String, among settings: [String]) -> String? {
    func stem(_ name: String) -> String? { name.lastIndex(of: "-").map { String(name[..<$0]) } }
    if let longer = settings.first(where: { stem($0) == name }) { return longer }
    guard let own = stem(name) else { return nil }
    return settings.first { $0 == own } ?? settings.first { stem($0) == own }
}

/// Whoever accepts these settings as a spelling removes all other members.
let neverSuggested = ["force-new-cluster", ObsoleteSetting.name]

/// Levenshtein's distance.
private func editDistance(_ a: String, _ b: String) -> Int {
    var row = Array(0...b.count)
    for x in a {
        var next = [row[0] + 1]
        for (place, y) in b.enumerated() { next.append(min(row[place] + (x == y ? 0 : 1), row[place + 1] + 1, next[place] + 1)) }
        row = next
    }
    return row[b.count]
}
