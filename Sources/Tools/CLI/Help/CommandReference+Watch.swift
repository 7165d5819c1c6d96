extension CommandReference {
    static let watch = CommandReference(
        name: "watch", chapter: .keys, synopsis: ["[PREFIX]", "--key KEY"], summary: "changes as they happen, a line each, until Ctrl-C",
        details: [
            "Of keys that begin with PREFIX; of all, without one. It goes on by itself when the member is lost that it listens to.",
            "A line is REVISION set K V, or REVISION del K; keys and values are written as one would type them.",
            "With --exec, sh -c runs COMMAND for each change, one after the other, and no line is printed. Its standard input is the value.",
            "It finds SWIFTWATER_REVISION, SWIFTWATER_TYPE (set or del), SWIFTWATER_CHANGED_KEY and SWIFTWATER_VALUE in its environment; no",
            "SWIFTWATER_VALUE when the value is no text, or longer than 100,000 bytes.",
        ],
        options: [
            Option(name: "--key", value: "KEY", meaning: "of this key alone"),
            Option(name: "--from", value: "REVISION", meaning: "first what has changed from this revision on"),
            Option(name: "--previous", value: nil, meaning: "say also what the key had: REVISION set K V was W"),
            Option(name: "--only", value: "set|del", meaning: "one kind of change"),
            Option(name: "--exec", value: "COMMAND", meaning: "run COMMAND for each change"),
        ],
        arguments: [.key],
        examples: [("watch user/", "7 set user/ada \"Ada Lovelace\"\n8 del user/ada")])
}
