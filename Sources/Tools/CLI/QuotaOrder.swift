import Base
import Client
import Console
import Keyspace

/// `quota set`, `quota list` and `quota remove`
enum QuotaOrder: Equatable, Sendable {
    case set(PrefixQuota)
    case list
    case remove(Bytes)

    static let actions: [Bytes] = ["list", "remove", "set"]

    static let reference = CommandReference(
        name: "quota", chapter: .cluster,
        synopsis: ["set PREFIX|--all [--bytes SIZE] [--keys N] [--requests N] [--each]", "list", "remove PREFIX|--all"],
        summary: "limit the size or the rate of a prefix",
        details: [
            "A write that would exceed a quota fails with an error that names the prefix. No size limits deletions.",
            "Sizes count keys and current values, as in du. Setting a prefix's quota again replaces all its limits.",
        ],
        options: [
            .init(name: "--bytes", value: "SIZE", meaning: "most bytes, such as 100MiB"),
            .init(name: "--keys", value: "N", meaning: "most keys"),
            .init(name: "--requests", value: "N", meaning: "most reads and writes a second, at each member"),
            .init(name: "--each", value: nil, meaning: "limit each folder below PREFIX separately, including future ones"),
            .init(name: AllKeys.flag, value: nil, meaning: "in place of PREFIX: the one quota that covers every key"),
        ], arguments: [.quotaAction, .key])

    init(_ arguments: Arguments) throws(UsageError) {
        switch (arguments.words.first?.keyword, arguments.words.count) {
        case ("set", 1...2):
            self = .set(try Self.quota(arguments))
            return
        case ("list", 1): self = .list
        case ("remove", 1...2): self = .remove(try arguments.prefixToChange(after: 1))
        default: throw Grammar.wrongCount("quota", "expected set PREFIX, list or remove PREFIX")
        }
        guard arguments.values.isEmpty, !arguments.flags.contains("--each") else {
            throw UsageError("--bytes, --keys, --requests and --each are for quota set")
        }
    }

    private static func quota(_ arguments: Arguments) throws(UsageError) -> PrefixQuota {
        var quota = PrefixQuota(try arguments.prefixToChange(after: 1), isForEach: arguments.flags.contains("--each"))
        quota.keys = try arguments.number("--keys", from: 0).map { Int(clamping: $0) }
        quota.requests = try arguments.number("--requests", from: 1).map { Int(clamping: $0) }
        if let text = try arguments.text("--bytes") { quota.bytes = try Sizes.parse(text, of: "--bytes") }
        guard !quota.isRemoval else { throw UsageError("quota set needs --bytes, --keys or --requests") }
        guard quota.prefix.array.last != UInt8(ascii: "*") else {
            throw UsageError("quota set takes a prefix, not a pattern", hint: "leave out the *, and add --each to limit each folder")
        }
        if let refusal = quota.refusal { throw UsageError(refusal.message) }
        return quota
    }
}

extension Runner {
    func run(_ order: QuotaOrder) async throws(ClientError) -> Printed {
        switch order {
        case .list:
            let uses = try await client.quotas()
            return style == .json
                ? Printed(line: JSONText.of([("quotas", uses)]).text) : Printed(lines: uses.isEmpty ? ["no quotas"] : uses.lines)
        case .set(let quota): return try await set(quota)
        case .remove(let prefix):
            let uses = try await client.quotas()
            guard uses.contains(where: { $0.quota.prefix == prefix }) else {
                return Printed(errors: "no quota is set for \(Quoting.word(prefix)); see swiftwater quota list\n", code: .noSuchKey)
            }
            try await client.setQuota(PrefixQuota(prefix))
            var printed = Printed(line: style == .json ? "{}" : "OK")
            if prefix.isEmpty, uses.count > 1 { printed.errors = "removed the quota on all keys; the quotas of other prefixes remain\n" }
            return printed
        }
    }

    private func set(_ quota: PrefixQuota) async throws(ClientError) -> Printed {
        let old = try await client.quotas().first { $0.quota.prefix == quota.prefix }?.quota
        try await client.setQuota(quota)
        // The use shows at once if the prefix is mistyped, or already over the quota. The quota is set even if this fails.
        let uses = ((try? await client.quotas()) ?? []).filter { $0.quota == quota }
        var printed =
            style == .json ? Printed(line: JSONText.of([("quotas", uses)]).text) : Printed(lines: ["OK"] + (uses.isEmpty ? [] : uses.lines))
        for case (let flag, let limit?, nil) in [
            ("--bytes", old?.bytes, quota.bytes), ("--keys", old?.keys, quota.keys), ("--requests", old?.requests, quota.requests),
        ] {
            printed.errors += "the new quota replaces the old one: \(flag) \(limit) no longer applies\n"
        }
        return printed
    }
}

extension QuotaUse: JSONValue {
    package var json: JSONText {
        .of([
            ("prefix", ResultPrinter.json(quota.prefix)), ("bytes", quota.bytes), ("keys", quota.keys), ("each", quota.isForEach),
            ("used_bytes", used.bytes), ("used_keys", used.keys), ("folders", folders), ("requests", quota.requests),
        ])
    }
}

extension [QuotaUse] {
    var lines: [String] {
        var table = TextTable([("USED", .right), ("SIZE", .right), ("KEYS", .right), ("QUOTA ON", .left)])
        func add(_ size: KeySize, _ quota: PrefixQuota, _ label: String) {
            func cell(_ used: Int, _ limit: Int?, _ text: (UInt64) -> String) -> String {
                text(UInt64(used)) + (limit.map { " of \(text(UInt64($0)))" } ?? "")
            }
            let percent = Int(Swift.min(quota.fullness(of: size) * 100, 99_999))
            table.add(
                ["\(percent)%", cell(size.bytes, quota.bytes, ProgressBar.size), cell(size.keys, quota.keys, grouped)],
                note: label)
        }
        for use in self {
            let rate = use.quota.requests.map { ", at most \(grouped(UInt64($0))) request\($0 == 1 ? "" : "s") a second" } ?? ""
            add(use.used, use.quota, (use.quota.isForEach ? "each folder of " : "") + Quoting.word(use.quota.prefix) + rate)
            for folder in use.folders { add(folder.size, use.quota, "  " + Quoting.word(folder.name)) }
        }
        return table.lines
    }
}
