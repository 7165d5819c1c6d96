import Base

/// Records that a writer's wall clock jumped. All of it is in the object's name. It is stored before any time of the new setting.
struct ClockStep: Equatable, Sendable {
    /// The last entry that the writer had applied.
    var index: Index
    /// The term in which the writer leads.
    var term: Term
    /// Orders the steps of one writer.
    var number: UInt64
    var revision: UInt64
    /// By the old setting: since when both the entry and that setting had been current.
    var sinceMs: UInt64
    var fromMs: UInt64
    var toMs: UInt64

    static func folder(in timeline: Timeline) -> String { "\(timeline)/clock" }

    func path(in timeline: Timeline) -> String { "\(Self.folder(in: timeline))/\(name)" }

    fileprivate var name: String { "\(ArchiveObject.padded(index))-\(term)-\(number)-\(revision)-\(sinceMs)-\(fromMs)-\(toMs)" }

    /// Whether the idle mark has a time of the old setting.
    func supersedes(_ mark: ArchiveObject) -> Bool {
        let isSameWriter = mark.end.index == index && mark.end.term == term
        return isSameWriter && mark.end.wallMs >= sinceMs && mark.end.wallMs <= fromMs
    }
}

extension ClockStep {
    fileprivate init?(name: String) {
        let fields = name.split(separator: "-").compactMap { UInt64($0) }
        guard fields.count == 7, fields[0] <= Index.last.rawValue else { return nil }
        self.init(
            index: Index(fields[0]), term: Term(fields[1]), number: fields[2], revision: fields[3], sinceMs: fields[4], fromMs: fields[5],
            toMs: fields[6])
        guard self.name == name else { return nil }
    }
}

extension Archive {
    /// In the order in which they happened.
    func clockSteps(of timeline: Timeline) throws(ArchiveError) -> [ClockStep] {
        let steps = try store.list(ClockStep.folder(in: timeline), after: "", before: "~").compactMap { ClockStep(name: $0.name) }
        return steps.sorted { ($0.index, $0.term, $0.number) < ($1.index, $1.term, $1.number) }
    }

    func put(_ step: ClockStep, on timeline: Timeline) throws(ArchiveError) {
        var envelope = EnvelopeWriter(path: step.path(in: timeline), cipher: cipher)
        try store.put(step.path(in: timeline)) { envelope.next { nil } }
    }
}
