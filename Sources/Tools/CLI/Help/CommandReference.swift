/// Everything there is to say about a command: what the grammar, the help and the completion read.
struct CommandReference: Sendable {
    struct Option: Sendable {
        /// With its two dashes.
        var name: String
        /// What stands for its value in the help; nil for a flag.
        var value: String?
        var meaning: String
    }

    /// What a word after the command stands for, so that completion can offer the right ones.
    enum Argument: String, Sendable {
        case key, value, command, address, revision
        case subject = "thing to compare"
        case relation = "comparison"
        case members = "sides"
        case message
        case action
        case upgradeStep = "subcommand"
        case lease = "time to live, or the lease's id,"
        case lock = "lock's name"
        case member = "member's name"
        case newName = "new member's name"
    }

    enum Chapter: String, Sendable, CaseIterable {
        case keys = "Keys and values"
        case cluster = "The cluster"
        case lab = "The laboratory"
        case tools = "Tools"
        case prompt = "At the prompt"
    }

    var name: String
    var aliases: [String] = []
    var chapter: Chapter
    /// What comes after the name.
    var synopsis: [String]
    /// One line, for the list.
    var summary: String
    /// A few lines more, for `help COMMAND`.
    var details: [String] = []
    var options: [Option] = []
    var arguments: [Argument] = []
    /// A line to type and what it prints.
    var examples: [(line: String, prints: String)] = []

    /// How it is written, one line for each form.
    var usage: [String] { synopsis.map { $0.isEmpty ? name : "\(name) \($0)" } }

    static func named(_ name: String) -> CommandReference? {
        all.first { $0.name == name || $0.aliases.contains(name) }
    }

    /// The command whose name is nearest to a mistyped one, if any is near enough.
    static func nearest(to name: String, in references: [CommandReference] = all) -> String? {
        Nearest.to(name, among: references.flatMap { [$0.name] + $0.aliases })
    }
}

extension CommandReference {
    private static let consistency = Option(
        name: "--consistency", value: "C",
        meaning: "linearizable (unless you say otherwise), lease or local: how fresh the answer is")

    private static let past = Option(
        name: "--at", value: "N", meaning: "as it was at revision N of the store: see help history")

    private static let valueSources =
        "As an argument in a shell, V may be - for standard input or @FILE for a file. After -- it is taken as it stands."

    /// In the order of the help.
    static let all: [CommandReference] =
        keyCommands + leaseCommands + lockCommands + clusterCommands + labCommands + toolCommands + promptCommands

    /// Those that a prompt understands.
    static let atPrompt = all.filter { !$0.needsShell }

    /// Those that a shell's command line understands.
    static let oneShot = all.filter { $0.chapter != .prompt || $0.name == "help" }

    private static let keyCommands: [CommandReference] = [
        CommandReference(
            name: "get", chapter: .keys, synopsis: ["K…"], summary: "the value of a key, or of several",
            details: [
                "A list prints as a JSON array. A missing key prints nothing and exits with 1;",
                "at the prompt values stand in quotes and a missing one is (nil).",
                "Several keys are read at one revision, and print as key and value, a line each.",
            ],
            options: [
                Option(name: "--prefix", value: nil, meaning: "of every key that begins with K: key and value, a line each"), consistency,
                past, Option(name: "--raw", value: nil, meaning: "the value's bytes alone, without a newline: for files"),
            ], arguments: [.key],
            examples: [
                ("get greeting", "hello"), ("get greeting --at 7", "good morning"), ("get --prefix user/", "user/ada \"Ada Lovelace\""),
            ]),
        CommandReference(
            name: "set", chapter: .keys, synopsis: ["K V", "--list K V…"], summary: "give a key a value, or a list of them",
            details: [
                "Creates the key, or replaces what it had. OK means: committed by a majority, on disk.",
                "With a condition that does not hold, nothing is written: the key's revision is on standard error, the exit code is 1.",
                valueSources,
            ],
            options: [
                Option(name: "--list", value: nil, meaning: "the value is a list of strings, none or more"),
                Option(name: "--if-absent", value: nil, meaning: "only when there is no such key"),
                Option(
                    name: "--if-revision", value: "N",
                    meaning: "only when nobody has changed the key since revision N (get --output json tells it); 0: no such key"),
            ] + leaseOptions,
            arguments: [.key, .value],
            examples: [
                ("set greeting hello", "OK"), ("set --list pets cat dog", "OK"), ("set lock me --if-absent --ttl 30s", "OK"),
                ("set logo @logo.png", "OK"),
            ]),
        CommandReference(
            name: "append", chapter: .keys, synopsis: ["K V", "--item K V"], summary: "add to the end of a value, or an item to a list",
            details: ["Creates the key when it is missing.", valueSources],
            options: [Option(name: "--item", value: nil, meaning: "V becomes one more item of a list")],
            arguments: [.key, .value],
            examples: [("append greeting ', world'", "OK"), ("append --item pets mouse", "OK")]),
        CommandReference(
            name: "strln", aliases: ["strlen"], chapter: .keys, synopsis: ["K"],
            summary: "the length of a value in bytes, of a list in items",
            details: ["A missing key has length 0."], options: [consistency, past], arguments: [.key], examples: [("strln greeting", "12")]),
        CommandReference(
            name: "del", chapter: .keys, synopsis: ["K"], summary: "remove a key; prints the value it had",
            details: ["A missing key prints nothing and exits with 1.", "An empty prefix matches every key."],
            options: [Option(name: "--prefix", value: nil, meaning: "every key that begins with K, in one revision; prints how many")],
            arguments: [.key], examples: [("del greeting", "hello, world"), ("del --prefix user/", "2")]),
        CommandReference(
            name: "keys", chapter: .keys, synopsis: ["[PREFIX]"], summary: "the keys that begin with PREFIX, in byte order",
            options: [Option(name: "--count", value: nil, meaning: "only how many there are"), consistency, past], arguments: [.key],
            examples: [("keys user/", "user/ada\nuser/grace"), ("keys --count user/", "2")]),
        CommandReference(
            name: "du", chapter: .keys, synopsis: ["[PREFIX]"], summary: "show keys and bytes by folder, largest first",
            details: ["A folder ends at the next slash after PREFIX. Sizes count the bytes of keys and current values."],
            options: [
                Option(name: "--limit", value: "N", meaning: "rows to show (default: 50; 0 for all)"),
                Option(name: "--prefix", value: nil, meaning: "accepted for compatibility; the argument is always a prefix"),
            ], arguments: [.key]),
        watch,
        CommandReference(
            name: "transaction", chapter: .keys, synopsis: ["'OPERATION; OPERATION; …'"],
            summary: "several operations as one log entry: all or none",
            details: [
                "The operations are get, set, strln, del, append and keys; later ones see earlier ones.",
                "One result a line. If one cannot be done, nothing is, and the answer names it.",
                "At the prompt the word may be left out: set a b; append a 1; get a",
                "Conditions stand in front: if revision a = 5; set a b; else; get a (see: help if). When one does not hold, what",
                "stands behind 'else' is done instead, standard error says so, and the exit code is 1.",
                "Without operations, they are read from standard input.",
            ],
            arguments: [.command],
            examples: [
                ("transaction 'set a b; append a 1; get a'", "OK\nOK\nb1"),
                ("transaction 'if absent lock' 'set lock me' 'else' 'get lock'", "OK"),
            ]),
        CommandReference(
            name: "if", chapter: .keys, synopsis: ["revision K = N", "value K = V", "absent K"],
            summary: "compare what a key has; in a transaction, before its operations",
            details: [
                "Compares with = != < > the key's revision (of its last change), value, created (the revision that made it) or version",
                "(how often it was written since); a missing key has 0 everywhere, and no value. Also: exists K.",
                "Alone it writes nothing, and the exit code says whether it holds: 0 or 1.",
            ],
            options: [
                Option(name: "--prefix", value: nil, meaning: "of every key that begins with K"),
                Option(name: "--list", value: nil, meaning: "the value is a list: if --list value K = cat dog"),
            ],
            arguments: [.subject, .key, .relation, .value],
            examples: [("transaction 'if revision greeting = 7; set greeting bye'", "OK")]),
        CommandReference(
            name: "compact", chapter: .keys, synopsis: ["REVISION"], summary: "forget what the store was before REVISION",
            details: ["REVISION itself stays readable. The store also forgets by itself: see help history."],
            arguments: [.revision], examples: [("compact 7", "OK")]),
        CommandReference(
            name: "ping", chapter: .keys, synopsis: [""], summary: "is anybody there? prints PONG",
            examples: [("ping", "PONG")]),
    ]

    private static let clusterCommands: [CommandReference] = [
        CommandReference(
            name: "status", chapter: .cluster, synopsis: [""], summary: "every member: role, term, leader, log, round trip",
            details: [
                "Asks each member by itself, so that members that disagree are seen to disagree.",
                "Those that do not answer are listed as unreachable, with the reason.",
            ]),
        CommandReference(
            name: "members", chapter: .cluster, synopsis: [""], summary: "who belongs to the cluster, and where they listen"),
        CommandReference(
            name: "history", chapter: .cluster, synopsis: ["", "[--age 10m] [--bytes 1GiB]"],
            summary: "how much the store remembers of its past, or is to remember",
            details: [
                "The store can be read as it was (get K --at N) as long as what was replaced since is younger than the age, and takes",
                "no more than the bytes. Both hold for all members. Without options: prints them, and which revisions can be read.",
            ],
            options: [
                Option(name: "--age", value: "10m", meaning: "for how long, from 1s to 366d; off (the default): no age limit"),
                Option(name: "--bytes", value: "1GiB", meaning: "in how many bytes, from 1MiB to 1TiB; 0: nothing is remembered"),
            ]),
        CommandReference(
            name: "request_log", aliases: ["request-log"], chapter: .cluster,
            synopsis: ["[--from I] [--limit N] [--node NAME]"], summary: "one member's own log, from its disk",
            details: ["Each entry's index, term, kind and command, and whether that member knows it committed."],
            options: [
                Option(name: "--from", value: "I", meaning: "the first index to show (the start of the log)"),
                Option(name: "--limit", value: "N", meaning: "how many entries at most (all)"),
                Option(name: "--node", value: "NAME", meaning: "whose log, by name (whoever answers first)"),
            ]),
        CommandReference(
            name: "add-server", chapter: .cluster, synopsis: ["[--learner] NAME ADDR"], summary: "let a new member in",
            details: [
                "The member must be running: swiftwaterd --name NAME --listen ADDR --join ADDR-OF-ANOTHER does this by itself.",
                "It catches up first, and then votes. A member that is in already gets a new address; a learner a vote.",
                "A voter keeps its vote, also with --learner.",
            ],
            options: [Option(name: "--learner", value: nil, meaning: "it receives everything, serves reads, and never votes")],
            arguments: [.newName, .address]),
        CommandReference(
            name: "remove-server", chapter: .cluster, synopsis: ["[--force] NAME"], summary: "let a member go",
            details: [
                "It does not come back with the same data directory. Refused when a majority of the others cannot be reached.",
                "Stop its process afterwards: it refuses calls, and gRPC's clients stay with it until then.",
            ],
            options: [
                Option(name: "--force", value: nil, meaning: "even so: the cluster is lost unless they come back")
            ],
            arguments: [.member]),
        CommandReference(
            name: "replace-server", chapter: .cluster, synopsis: ["NAME NEW-ADDR"],
            summary: "a new member in the place of a lost one",
            details: [
                "Start the new one at NEW-ADDR first, with --join and a new name. This waits until it votes, then removes NAME.",
                "Refused when NEW-ADDR is a voter already and an even number of voters would remain: use remove-server for that.",
            ],
            arguments: [.member, .address]),
        CommandReference(
            name: "transfer-leadership", chapter: .cluster, synopsis: ["NAME"], summary: "ask the leader to hand over to NAME",
            arguments: [.member]),
        CommandReference(
            name: "upgrade", chapter: .cluster, synopsis: ["finalize"], summary: "enable the new version's features, for good",
            details: [
                "Until an upgrade is finalized, any member can go back to the previous version. Afterwards none can.",
                "Every member must be running the new version; status says when that is so.",
            ],
            arguments: [.upgradeStep], examples: [("upgrade finalize", "OK")]),
    ]

    private static let toolCommands: [CommandReference] = [
        CommandReference(
            name: "up", chapter: .tools,
            synopsis: ["[--nodes 3] [--data-dir DIR] [--base-port 7401] [--http-base-port 8401] [--tls] [--enable-faults]"],
            summary: "a whole cluster on this machine, until Ctrl-C",
            details: [
                "Members are real processes, each with a dashboard: kill one and see. The same directory brings the same cluster back."
            ]),
        CommandReference(
            name: "bench", chapter: .tools, synopsis: ["[--clients C] [--inflight M] [--reads 0.0…1.0] [--seconds S] …"],
            summary: "load a cluster and measure it"),
        CommandReference(
            name: "simulate", chapter: .tools, synopsis: ["[--seed N | --seeds A..B] [--members M] [--faults F,…] [--duration 120s] …"],
            summary: "whole clusters under faults of every kind, in virtual time, from a seed"),
        CommandReference(
            name: "check-history", chapter: .tools, synopsis: ["FILE.jsonl"],
            summary: "could what clients saw have happened one operation at a time?"),
        CommandReference(
            name: "certs", chapter: .tools, synopsis: ["ca", "member NAME HOST…", "client NAME", "revoke NAME", "show [FILE…]"],
            summary: "certificates for members and clients"),
        CommandReference(name: "auth", chapter: .tools, synopsis: ["enable|disable|status"], summary: "turn users and roles on or off"),
        CommandReference(name: "user", chapter: .tools, synopsis: ["add|passwd|grant|revoke|limit|delete|list …"], summary: "who may ask"),
        CommandReference(name: "role", chapter: .tools, synopsis: ["add|grant|revoke|delete|list …"], summary: "what they may do"),
        CommandReference(name: "login", chapter: .tools, synopsis: ["NAME"], summary: "sign in, for the commands that follow"),
        CommandReference(name: "logout", chapter: .tools, synopsis: [""], summary: "sign out"),
        CommandReference(name: "whoami", chapter: .tools, synopsis: [""], summary: "your user, and what its roles allow"),
        CommandReference(
            name: "backup", chapter: .tools, synopsis: ["FILE [--from DATA-DIR]"], summary: "the whole store at one moment, into a file"),
        CommandReference(
            name: "restore", chapter: .tools, synopsis: ["SOURCE --data-dir DIR …"],
            summary: "a new cluster out of a backup, a stopped member's directory or an etcd snapshot"),
        CommandReference(
            name: "export", chapter: .tools, synopsis: ["[PREFIX] [--file FILE]"], summary: "write keys and values as JSON Lines"),
        CommandReference(
            name: "import", chapter: .tools, synopsis: ["--file FILE", "--from-etcd HOST:PORT|FILE --data-dir DIR [--follow]"],
            summary: "load a JSON export, or create a cluster from etcd"),
        CommandReference(
            name: "mirror", chapter: .tools, synopsis: ["--from-etcd HOST:PORT [--switch-over]"],
            summary: "follow an etcd until the switch-over"),
        CommandReference(
            name: "inspect", chapter: .tools, synopsis: ["DATA-DIR"],
            summary: "what is in a stopped member's directory, or in a backup, and is all of it whole?"),
    ]

    private static let promptCommands: [CommandReference] = [
        CommandReference(
            name: "help", chapter: .prompt, synopsis: ["[COMMAND]"], summary: "this list, or all about one command",
            arguments: [.command]),
        CommandReference(
            name: "exit", aliases: ["quit"], chapter: .prompt, synopsis: [""], summary: "leave (so does Ctrl-D)"),
    ]
}

/// Finds the word that somebody probably meant.
enum Nearest {
    /// The candidate with the fewest edits, at most a third of the word's length (and at least one edit).
    static func to(_ word: String, among candidates: [String]) -> String? {
        let limit = max(1, word.count / 3)
        var best: (candidate: String, distance: Int)?
        for candidate in candidates {
            let distance = edits(Array(word.lowercased().unicodeScalars), Array(candidate.unicodeScalars))
            if distance <= limit, distance < best?.distance ?? .max { best = (candidate, distance) }
        }
        return best?.candidate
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
