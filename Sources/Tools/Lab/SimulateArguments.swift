import ArgumentParser
import Base
import CLI
import Console
import Simulation

/// `swiftwater simulate …`
struct SimulateArguments: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater simulate",
        abstract: "Simulate clusters under faults, deterministically and in virtual time.",
        discussion: """
            Runs the production code on a virtual network with virtual disks and clocks. The same seed always gives the same \
            run and the same trace hash. Invariants are checked at every step. A fault phase (the storm) is followed by a calm \
            phase in which the cluster must recover.

            Each seed draws what it runs: its size, features, limits and kinds of fault. An option fixes one of these. \
            --members, --faults, --duration, --appends and --archive imply --kind storm.

            The last line is `seed N: ok, trace HASH` or `seed N: FAILED: CHECKER: WHAT, trace HASH`, or `seeds A..B: ok, \
            HASH` when several seeds pass. Exits with 0, or with 1 if a seed fails. A failing run is shrunk for ten seconds; \
            the report lists the remaining faults, the events before the failure, and the command that reproduces it.

            --trace and --history replace only an empty file or one of their own kind, unless you pass --accept-loss.
            """)

    @Option(help: ArgumentHelp("Seed to run (default: 1).", valueName: "N")) var seed: UInt64?
    @Option(help: ArgumentHelp("Range of seeds to run on all cores; stops at the first failure.", valueName: "A..B")) var seeds: String?
    @Option(help: ArgumentHelp("storm, installation, ailment or laws.", valueName: "K")) var kind: String?
    @Option(help: ArgumentHelp("Voters at the start, from 1 to 7.", valueName: "M")) var members: Int?
    @Option(help: ArgumentHelp("Draw faults only from these: network, process, disk, membership; or none.", valueName: "F,…"))
    var faults: String?
    @Option(help: ArgumentHelp("Length of the fault phase in virtual time.", valueName: "120s")) var duration: String?
    @Flag(help: "Clients only append, retrying until they get a response; each item must appear exactly once.")
    var appends = false
    @Flag(help: "Members write an archive to a store that fails, and restores from it are checked.")
    var archive = false
    @Option(help: ArgumentHelp("Plant a bug in every member, to test that the checkers find it.", valueName: "NAME")) var sabotage: String?
    @Flag(help: "With --sabotage: run the same scenario without the bug.") var uproot = false
    @Flag(help: "With --sabotage: plant the bug in ordinary seeds instead of its own scenario.") var ordinary = false
    @Flag(help: "List the bugs that can be planted, tab-separated: NAME, pitfall, what it breaks.") var listSabotage = false
    @Option(help: ArgumentHelp("Inject only the faults with these numbers, such as 3,7-9; or none.", valueName: "I,…")) var onlyFaults:
        String?
    @Flag(help: "Report a failing run without shrinking it.") var noShrink = false
    @Option(
        help: ArgumentHelp("Write the trace to FILE, one event per line. With --seeds, only for the failing seed.", valueName: "FILE"))
    var trace: String?
    @Option(
        help: ArgumentHelp(
            "Write client requests and responses to FILE as JSON Lines. With --seeds, only for the failing seed.",
            valueName: "FILE"))
    var history: String?
    @OptionGroup var loss: LossGuard

    func checkOutputFiles() throws(ToolError) {
        if let trace { try loss.checkReplacement(of: trace, by: "a trace", isOfKind: Self.beginsTrace) }
        if let history { try loss.checkReplacement(of: history, by: "a history") { $0.hasPrefix(#"{"process":"#) } }
    }

    /// A trace begins like `0.001000s -- ` or `0.001000s n1 `.
    private static func beginsTrace(_ text: String) -> Bool {
        let shape = text.filter { !$0.isNumber }
        return text.first?.isNumber == true && (shape.hasPrefix(".s -- ") || shape.hasPrefix(".s n "))
    }

    func settings(_ format: OutputFormat) throws(UsageError) -> SimulateSettings {
        let range = try seedRange()
        var recipe = Recipe(seed: 0)
        recipe.kind = try runKind()
        recipe.members = try memberCount()
        recipe.groups = try groups()
        if let duration { recipe.storm = try Interval(duration, of: "--duration") }
        recipe.bug = try bug()
        recipe.isUprooted = uproot
        recipe.isOrdinary = ordinary
        recipe.isOfAppends = appends
        recipe.hasArchive = archive
        recipe.onlyFaults = try faultNumbers()
        return SimulateSettings(
            seeds: range, isRange: seeds != nil, recipe: recipe, shrinks: !noShrink && onlyFaults == nil, trace: trace,
            history: history, format: format)
    }

    /// All that can be planted.
    func bugs(_ format: OutputFormat) -> Printed {
        guard format == .json else {
            return Printed(lines: PlantableBug.all.map { "\($0.name)\t\($0.pitfall)\t\($0.breaks)" })
        }
        let bugs = PlantableBug.all.map { bug in
            JSONText.of([("name", bug.name), ("pitfall", bug.pitfall), ("breaks", bug.breaks), ("source", bug.source)])
        }
        return Printed(line: JSONText.array(bugs).text)
    }

    private func seedRange() throws(UsageError) -> ClosedRange<UInt64> {
        guard let seeds else {
            let seed = seed ?? 1
            return seed...seed
        }
        guard seed == nil else { throw UsageError("--seed and --seeds are mutually exclusive") }
        guard let range = Self.range(seeds, separator: ".."), range.count <= SimulateSettings.maxSeeds else {
            throw UsageError(
                "--seeds takes a range of at most \(grouped(UInt64(SimulateSettings.maxSeeds))) seeds, like "
                    + "1..100, not '\(seeds)'"
            )
        }
        return range
    }

    /// `1..3`, or with another separator; nil when it is no range.
    private static func range(_ text: String, separator: String) -> ClosedRange<UInt64>? {
        let parts = text.split(separator: separator, omittingEmptySubsequences: false)
        guard parts.count == 2, let first = UInt64(parts[0]), let last = UInt64(parts[1]), first <= last, last - first < .max
        else { return nil }
        return first...last
    }

    private func runKind() throws(UsageError) -> RunKind? {
        guard let kind else { return nil }
        guard let known = RunKind(rawValue: kind) else {
            throw UsageError("--kind must be storm, installation, ailment or laws, not '\(kind)'")
        }
        let describesStorm = members != nil || faults != nil || duration != nil || appends || archive
        guard known == .storm || !describesStorm else {
            throw UsageError("--members, --faults, --duration, --appends and --archive apply only to --kind storm")
        }
        guard sabotage == nil || ordinary else { throw UsageError("a bug's scenario has its own kind: add --ordinary") }
        return known
    }

    private func memberCount() throws(UsageError) -> Int? {
        guard let members else { return nil }
        guard 1...7 ~= members else { throw UsageError("--members must be from 1 to 7, not \(members)") }
        return members
    }

    private func groups() throws(UsageError) -> FaultGroups? {
        guard let faults else { return nil }
        if faults == "none" { return FaultGroups.none }
        var groups = FaultGroups.none
        for name in faults.split(separator: ",", omittingEmptySubsequences: false) {
            guard let group = FaultGroups.named.first(where: { $0.name == name }) else {
                throw UsageError("--faults takes any of network, process, disk, membership, or none, not '\(name)'")
            }
            groups.insert(group.group)
        }
        return groups
    }

    private func bug() throws(UsageError) -> PlantableBug? {
        guard let sabotage else {
            guard !uproot else { throw UsageError("--uproot needs a bug: --sabotage NAME") }
            guard !ordinary else { throw UsageError("--ordinary needs a bug: --sabotage NAME") }
            return nil
        }
        if let bug = PlantableBug.all.first(where: { $0.name == sabotage }) { return bug }
        let near = Nearest.to(sabotage, among: PlantableBug.all.map(\.name)).map { "did you mean: \($0)" }
        throw UsageError(
            "unknown bug '\(sabotage)'", hint: near ?? "to list them: swiftwater simulate --list-sabotage")
    }

    private func faultNumbers() throws(UsageError) -> [Int]? {
        guard let onlyFaults else { return nil }
        if onlyFaults == "none" { return [] }
        var numbers = Set<Int>()
        for part in onlyFaults.split(separator: ",", omittingEmptySubsequences: false) {
            let range = UInt64(part).map { $0...$0 } ?? Self.range(String(part), separator: "-")
            guard let range, range.lowerBound > 0, range.upperBound <= SimulateSettings.maxFaultNumber else {
                throw UsageError("--only-faults takes numbers from 1, like 3,7-9, or none; not '\(part)'")
            }
            numbers.formUnion(range.lazy.map(Int.init))
        }
        return numbers.sorted()
    }
}

extension FaultGroups {
    /// As they are called on a command line.
    static let named: [(name: String, group: FaultGroups)] = [
        ("network", .network), ("process", .process), ("disk", .disk), ("membership", .membership),
    ]
}
