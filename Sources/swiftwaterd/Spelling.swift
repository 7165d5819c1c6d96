import Base

/// The candidate that the fewest edits make of `word`.
func nearest(to word: String, among candidates: [String]) -> (candidate: String, edits: Int)? {
    guard word.utf8.count <= 200 else { return nil }
    let typed = Array(word.lowercased())
    return candidates.map { (candidate: $0, edits: editDistance(typed, Array($0.lowercased()))) }.min { $0.edits < $1.edits }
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
