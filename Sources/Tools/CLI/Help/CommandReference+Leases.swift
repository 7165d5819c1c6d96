extension CommandReference {
    static let leaseCommands: [CommandReference] = [
        CommandReference(
            name: "lease", chapter: .keys, synopsis: ["grant TTL", "keep-alive ID", "revoke ID", "show ID"],
            summary: "keys that go when nobody keeps their lease alive",
            details: [
                "grant prints the lease's id: set --lease ID attaches keys to it. When it was not kept alive for TTL, or is revoked, they go.",
                "keep-alive goes on until Ctrl-C, or until the lease is lost: exit code 1. show prints what is left of it, and its keys.",
                "One key that is to go by itself needs no more than: set K V --ttl 30s",
            ],
            arguments: [.action, .lease],
            examples: [("lease grant 30s", "1042"), ("lease show 1042", "28.4 s left of 30s\nworkers/a")]),
        CommandReference(
            name: "leases", chapter: .keys, synopsis: [""], summary: "the leases that there are: id and time to live",
            examples: [("leases", "1042  30s")]),
    ]

    static let leaseOptions: [Option] = [
        Option(name: "--ttl", value: "30s", meaning: "the key goes after this time, unless it is set again (1s to 365d)"),
        Option(name: "--lease", value: "ID", meaning: "the key goes when this lease ends (see: help lease)"),
    ]
}
