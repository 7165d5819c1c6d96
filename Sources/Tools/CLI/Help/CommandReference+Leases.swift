extension CommandReference {
    static let leaseCommands: [CommandReference] = [
        CommandReference(
            name: "lease", chapter: .keys, synopsis: ["grant TTL", "keep-alive ID", "revoke ID", "show ID", "list"],
            summary: "manage leases, which expire keys",
            details: [
                "grant prints a lease ID. Keys attached with set --lease ID are deleted when the lease expires or is revoked.",
                "keep-alive renews until Ctrl-C, and exits with 1 if the lease is lost. show prints the remaining time and keys.",
                "To expire a single key: set K V --ttl 30s",
                "An ID is decimal, or hexadecimal as etcdctl prints it (16 digits) or after 0x. A TTL without a unit is seconds.",
            ],
            options: [
                Option(name: "--once", value: nil, meaning: "with keep-alive: renew once and exit"),
                Option(name: "--keys", value: nil, meaning: "optional: show (also timetolive) always lists the keys"),
            ],
            arguments: [.action, .lease],
            examples: [("lease grant 30s", "1042"), ("lease show 1042", "28.4 s left of 30s\nworkers/a")]),
        CommandReference(
            name: "leases", chapter: .keys, synopsis: [""], summary: "list lease IDs and TTLs",
            examples: [("leases", "1042  30s")]),
    ]

    static let leaseOptions: [Option] = [
        Option(name: "--ttl", value: "30s", meaning: "expire the key after this time, unless it is set again (1s to 365d)"),
        Option(name: "--lease", value: "ID", meaning: "attach the key to a lease (see help lease)"),
    ]
}
