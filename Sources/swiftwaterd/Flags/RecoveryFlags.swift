import Archive
import ArgumentParser
import Server

/// Earlier releases let this setting stay in a cluster's shared settings. It only causes a warning, because a refusal would stop every
/// upgraded member of a working cluster.
enum ObsoleteSetting {
    static let name = "force-new-cluster-on"

    /// Both settings are spelled as in the place where the operator has set the first.
    static func advice(remove leftover: String, set choice: String) -> String {
        "\(leftover) is obsolete and has no effect: remove it. After a lost quorum, set \(choice) to the code in 'swiftwater status'"
    }
}

struct RecoveryFlags: ParsableArguments {
    @Flag(help: "Start from the files of a stopped etcd in --data-dir, and keep the data in its 'member' folder.")
    var convertEtcdData = false

    @Flag(help: "Keep this member's data and remove all other members. After a lost quorum, prefer --recovery-choice.")
    var forceNewCluster = false

    @Option(
        help: ArgumentHelp(
            "Rebuild a cluster that has lost its quorum, or follow the rebuilt one. The status command offers the code, which is safe to leave set.",
            valueName: "code"))
    var recoveryChoice: String?

    @Option(name: .customLong(ObsoleteSetting.name), help: .private)
    var obsolete: String?

    func apply(to options: inout MemberOptions) {
        options.recovery.convertsEtcdData = convertEtcdData
        options.recovery.choice.code = recoveryChoice
        options.recovery.forcesNewCluster = forceNewCluster
    }
}
