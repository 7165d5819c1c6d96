// An observer knows more than the member that gave the verdict. The advice travels as text, also from earlier releases, so these
// sentences keep their words. The dashboard's remedy.js makes the same corrections.
extension ClusterHealth {
    static let recoveryManual = "docs/operate/recovery.md"
    private static let startOpening = "Start "
    private static let startEnding = ", or check the network."

    static func start(_ names: [String]) -> String { startOpening + names.listed + startEnding }

    /// Advises to start only members that have not answered the observer.
    package mutating func correct(forRunning running: [String]) {
        advice = sentences.flatMap { sentence -> [String] in
            guard let names = Self.names(toStartIn: sentence) else { return [sentence] }
            let stopped = names.filter { !running.contains($0) }
            let cutOff = names.filter(running.contains)
            let fact = cutOff.count == 1 ? "runs, but the others cannot connect to it" : "run, but the others cannot connect to them"
            let check = "\(cutOff.listed) \(fact): check the network and the certificates."
            return (stopped.isEmpty ? [] : [Self.start(stopped)]) + (cutOff.isEmpty ? [] : [check])
        }.joined(separator: " ")
    }

    /// Removes the steps that would compete with a remedy. A cluster that works still needs its stopped members.
    package mutating func yieldToRemedy() {
        omitRecovery()
        if level == .down { advice = sentences.filter { Self.names(toStartIn: $0) == nil }.joined(separator: " ") }
    }

    package mutating func omitRecovery() {
        advice = sentences.filter { !$0.hasSuffix(Self.recoveryManual + ".") }.joined(separator: " ")
    }

    private var sentences: [String] {
        var sentences: [[Substring]] = [[]]
        for word in advice.split(separator: " ") {
            sentences[sentences.count - 1].append(word)
            if word.hasSuffix(".") { sentences.append([]) }
        }
        return sentences.filter { !$0.isEmpty }.map { $0.joined(separator: " ") }
    }

    private static func names(toStartIn sentence: String) -> [String]? {
        guard sentence.hasPrefix(startOpening), sentence.hasSuffix(startEnding) else { return nil }
        let list = sentence.dropFirst(startOpening.count).dropLast(startEnding.count)
        return list.split { $0 == " " || $0 == "," }.filter { $0 != "and" }.map(String.init)
    }
}
