import Wire

// The laboratory: faults on purpose, on real members.
extension CommandReference {
    /// The word that all of these begin with.
    static let lab = "lab"

    private static let dataDirectory = Option(
        name: "--data-dir", value: "DIR", meaning: "data directory of `swiftwater up` (default \(UpPlan.defaultDirectory))")
    private static let needsUp = "Requires a cluster started by `swiftwater up`."
    private static let needsSwitch = "Requires members started with --enable-faults, as in: swiftwater up --enable-faults."

    static let labCommands: [CommandReference] = [
        CommandReference(
            name: "lab show", chapter: .lab, synopsis: [""], summary: "show active faults",
            options: [dataDirectory]),
        CommandReference(
            name: "lab partition", chapter: .lab, synopsis: ["N,… / N,…", "N,…"], summary: "partition the network between members",
            details: [
                "Members on different sides cannot communicate; clients can still reach all of them.",
                "Unlisted members form another side, so lab partition n1 isolates n1.", needsSwitch,
            ],
            arguments: [.members], examples: [("lab partition n1,n2,n3 / n4,n5", "n1, n2, n3 and n4, n5 do not hear each other.")]),
        CommandReference(
            name: "lab heal", chapter: .lab, synopsis: [""], summary: "remove all network faults",
            details: ["For stopped or frozen members, use lab restart or lab resume.", needsSwitch]),
        CommandReference(
            name: "lab drop", chapter: .lab, synopsis: ["[--from N] [--to N] [--count C] MESSAGE"],
            summary: "drop the next message of a type",
            details: [
                "Messages: " + Wire.MessageKind.allCases.prefix(8).map(\.name).joined(separator: ", ") + ",",
                Wire.MessageKind.allCases.dropFirst(8).map(\.name).joined(separator: ", ") + ".", needsSwitch,
            ],
            options: [
                Option(name: "--from", value: "NAME", meaning: "sender (default: every member)"),
                Option(name: "--to", value: "NAME", meaning: "recipient (default: any)"),
                Option(name: "--count", value: "C", meaning: "number of messages (default 1)"),
            ],
            arguments: [.message], examples: [("lab drop --from n1 AppendEntries", "n1 drops its next AppendEntries.")]),
        CommandReference(
            name: "lab timeout", chapter: .lab, synopsis: ["NAME"], summary: "expire a member's election timer",
            details: ["Reports the outcome after one second.", needsSwitch], arguments: [.member]),
        CommandReference(
            name: "lab split-vote", chapter: .lab, synopsis: [""], summary: "make all followers campaign at once",
            details: ["Isolates the leader, expires the other members' timers together, and reports the vote.", needsSwitch]),
        CommandReference(
            name: "lab stop", chapter: .lab, synopsis: ["[--gently] NAME"], summary: "kill a member",
            details: [needsUp],
            options: [Option(name: "--gently", value: nil, meaning: "shut down gracefully, transferring leadership"), dataDirectory],
            arguments: [.member]),
        CommandReference(
            name: "lab freeze", chapter: .lab, synopsis: ["NAME"], summary: "suspend a member's process",
            details: ["Its connections stay open, but it does not respond.", needsUp], options: [dataDirectory], arguments: [.member]),
        CommandReference(
            name: "lab resume", chapter: .lab, synopsis: ["[NAME]"], summary: "resume frozen members", details: [needsUp],
            options: [dataDirectory], arguments: [.member]),
        CommandReference(
            name: "lab restart", chapter: .lab, synopsis: ["NAME"], summary: "restart a stopped or running member",
            details: ["The member recovers from its disk, with all faults cleared.", needsUp], options: [dataDirectory],
            arguments: [.member]),
        CommandReference(
            name: "lab report", chapter: .lab, synopsis: ["[--out DIR]"],
            summary: "run five experiments on a temporary cluster and write a report"),
    ]

    /// Whether only a shell's command line knows it.
    var needsShell: Bool { chapter == .tools || name == "lab report" }
}
