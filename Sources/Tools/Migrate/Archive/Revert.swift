import Archive
import ArchiveStores
import ArgumentParser
import Base
import CLI
import Client
import Console
import Glibc
import Keyspace
import Wire

/// `swiftwater revert PREFIX… --to TIME|REVISION`
struct RevertArguments: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater revert",
        abstract: "Put the keys under some prefixes back as they were, in a running cluster.",
        discussion: """
              swiftwater revert /config/ --to '10m ago'
              swiftwater revert /config/ /flags/ --to 4711 --from s3://backups/prod
              swiftwater revert --kubernetes-namespace shop --to '1h ago' --from s3://backups/prod

            Shows what would change, and asks. Deleted keys come back, changed keys get their old values, and keys that were created \
            since are deleted. Each is an ordinary write with a new revision, which watchers see. The old state comes from the \
            cluster's history, or with --from from an archive. Another cluster's archive also needs --timeline.

            A key that changes after the preview is left alone and reported, and the exit status is 2. A key whose lease has ended is \
            left alone, unless you pass --without-leases. If a revert is interrupted, run the command that it prints to finish it.

            A key of a live lease may be a lock, an election or a registration. It is left alone and listed, and the exit status is 2, \
            unless you pass --include-leased. That covers keys set with --ttl, and deleted keys whose lease is still live.

            In a work queue, restored jobs run again, at once, with all their attempts. Claims and delays are deleted with their jobs, \
            and never written. A job that exists both then and now stays as it is.

            A Kubernetes object that exists under another UID is never overwritten. If a controller regenerated it, it is deleted and \
            restored. A volume claim is left alone, and other objects need --replace-recreated. If a namespace is still being \
            deleted, do not wait: the revert stops the deletion, which saves the volumes that are left.
            """)

    @Argument(help: ArgumentHelp("Revert the keys that start with one of these prefixes.", valueName: "prefix")) var prefixes: [String] = []
    @Flag(help: "Revert every key.") var all = false
    @Option(help: ArgumentHelp("Bring back this namespace with all its objects. Objects created since are kept.", valueName: "NAME"))
    var kubernetesNamespace: String?
    @Option(help: ArgumentHelp("kube-apiserver's --etcd-prefix (default: /registry).", valueName: "PREFIX")) var kubernetesPrefix: String?
    @Flag(help: "Delete Kubernetes objects that were created again under the same name, and restore the old ones.")
    var replaceRecreated = false
    @Flag(help: "Restore Kubernetes objects even if their owner is not found or their address is taken.") var skipClusterChecks = false
    @Flag(help: "Take each argument as one key, not as a prefix.") var exact = false
    @Option(help: ArgumentHelp("A revision, an RFC 3339 time with a zone, or a duration like '10m ago'.", valueName: "TIME|REVISION"))
    var to: String
    @Option(help: ArgumentHelp("Read the old state from this archive instead of the history.", valueName: "URL")) var from: String?
    @OptionGroup var access: ArchiveAccess
    @Flag(help: "Also restore keys whose lease has ended. They then have no lease, and never expire.") var withoutLeases = false
    @Flag(help: "Also revert keys of live leases. A lock can then lose its holder, or get a second one.") var includeLeased = false
    @Flag(name: .shortAndLong, help: "Do not ask for confirmation.") var yes = false
    @Flag(help: "List and check every change, and make none.") var dryRun = false
    /// Accepted for etcdctl users; it is the default.
    @Flag(name: .customLong("prefix"), help: .hidden) var isPrefix = false
}

extension RevertArguments: Tool {
    static let showsActivity = true

    static func rearranged(_ words: [String]) -> [String] { RestoreTarget.joiningAgo(words) }

    func run(in program: Program, _ connection: Grammar.Connection) throws(UsageError) -> Printed {
        let target = if let revision = UInt64(to) { RestoreTarget.revision(revision) } else { try RestoreTarget(time: to, of: "--to") }
        guard target != .revision(0) else { throw UsageError("--to: revisions start at 1") }
        guard from != nil || !access.isUsed else { throw UsageError("--archive-proxy, --archive-key-file and --timeline require --from") }
        guard !exact || !isPrefix else { throw UsageError("use --exact or --prefix, not both") }
        let layout = KubernetesLayout(prefix: kubernetesPrefix ?? KubernetesLayout.defaultPrefix)
        let rules = KubernetesRevert(layout: layout, namespace: kubernetesNamespace, replacesRecreated: replaceRecreated)
        try AllKeys.check(prefixes.map(Bytes.init(utf8:)), all: all)
        guard !all || !exact && kubernetesNamespace == nil else { throw UsageError("--all excludes --exact and --kubernetes-namespace") }
        let scope = try RevertScope(all ? [""] : prefixes, isExact: exact, rules)
        let isJSON = connection.output == .json
        guard !isJSON || yes || dryRun else { throw UsageError("--output json requires --yes or --dry-run") }
        let client = try program.client(connection)
        defer { blocking { await client.close() } }
        do throws(ToolError) {
            let source = try RevertSource(scope, client)
            let past =
                if let from { try source.read(archive: from, at: target, access, in: program) } else { try source.readHistory(at: target) }
            let planner = { () throws(ToolError) in
                try RevertPlan.make(
                    to: past, detaches: withoutLeases, includesLeased: includeLeased, checksCluster: !skipClusterChecks, source)
            }
            var plan = try planner()
            let refusal = try plan.refusal(source)
            let report = RevertReport(scope: scope, past: past, plan: plan, isJSON: isJSON)
            StatusLine.makeWay()
            if let refusal {
                _ = writeAll(report.preview(isComplete: dryRun).output)
                throw refusal
            }
            if dryRun || plan.changes.isEmpty { return report.preview(isComplete: dryRun).failing(with: report.shortfall) }
            if !isJSON { _ = writeAll(report.preview(isComplete: false).output) }
            guard yes || LossGuard.isConfirmed("Revert \(countedKeys(plan.changes.count))?") else {
                throw ToolError("nothing was changed", hint: isatty(STDIN_FILENO) == 1 ? nil : "to revert without being asked, pass --yes")
            }
            let writer = RevertWriter(client, detaches: withoutLeases, rules)
            var outcome = writer.write(plan.writes(rules))
            if rules.namespace != nil, plan.changes.contains(where: { $0.key == rules.namespaceKey ? $0.mayEndDeletion : $0.endsDeletion })
            {
                writer.outlastDeletion(&outcome, planning: planner)
            }
            return report.result(outcome, rerun: rerun(scope, past, connection))
        } catch {
            return error.printed
        }
    }

    /// With the revision, since `10m ago` would be another time by then.
    private func rerun(_ scope: RevertScope, _ past: PastKeys, _ connection: Grammar.Connection) -> String {
        var words = ["swiftwater", "revert", "--to", "\(past.revision)"]
        if let endpoints = connection.endpoints { words += ["--endpoints", endpoints.map(\.description).joined(separator: ",")] }
        let options = [
            ("--ca", connection.authorities), ("--cert", connection.certificate), ("--key", connection.key), ("--from", from),
            ("--user", connection.user.map { String($0.prefix { $0 != ":" }) }),
            ("--timeline", past.isFromArchive ? past.timeline?.description : nil),
            ("--archive-key-file", access.archiveKeyFile), ("--kubernetes-namespace", kubernetesNamespace),
            ("--kubernetes-prefix", kubernetesPrefix),
        ]
        for case (let name, let value?) in options { words += [name, value] }
        words += access.proxy.arguments
        if includeLeased { words.append("--include-leased") }
        if skipClusterChecks { words.append("--skip-cluster-checks") }
        words += (withoutLeases ? ["--without-leases"] : []) + (replaceRecreated ? ["--replace-recreated"] : []) + scope.arguments
        return words.map(Quoting.shellWord).joined(separator: " ")
    }
}
