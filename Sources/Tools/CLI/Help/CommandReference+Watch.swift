extension CommandReference {
    static let watch = CommandReference(
        name: "watch", chapter: .keys, synopsis: ["[PREFIX]", "--key KEY"], summary: "stream changes until Ctrl-C",
        details: [
            "Watches keys that start with PREFIX, or all keys. Resumes on another member if the connection is lost.",
            "Each line is REVISION set K V or REVISION del K, with keys and values quoted where needed.",
            "--exec instead runs COMMAND with sh -c for each change, in order, with the value on standard input.",
            "Its environment has SWIFTWATER_REVISION, SWIFTWATER_TYPE (set or del), SWIFTWATER_CHANGED_KEY and,",
            "for text of up to 100,000 bytes, SWIFTWATER_VALUE.",
        ],
        options: [
            Option(name: "--key", value: "KEY", meaning: "watch a single key"),
            Option(name: "--from", value: "REVISION", meaning: "start at this revision (also --rev)"),
            Option(name: "--initial", value: nil, meaning: "first report each existing key as a set"),
            Option(name: "--previous", value: nil, meaning: "include the previous value: REVISION set K V was W"),
            Option(name: "--only", value: "set|del", meaning: "report only this type of change"),
            Option(name: "--exec", value: "COMMAND", meaning: "run COMMAND for each change"), impliedPrefix,
        ],
        arguments: [.key],
        examples: [("watch user/", "7 set user/ada \"Ada Lovelace\"\n8 del user/ada")])
}
