import Archive
import ArgumentParser
import Server
import Start

struct RecoveryFlags: ParsableArguments {
    @Flag(help: "Start from the files of a stopped etcd in --data-dir, and keep the data in its 'member' folder.")
    var convertEtcdData = false

    @Flag(help: "Keep this member's data and remove all other members. Only for a cluster that has permanently lost its majority.")
    var forceNewCluster = false

    @Option(
        help: ArgumentHelp(
            "The same, but only if this is --name, no quorum answers, and no better copy is in reach. For settings that all members share.",
            valueName: "name"))
    var forceNewClusterOn: String?

    @Option(
        help: ArgumentHelp(
            "Go on with a force or a restore that would lose writes. The waiting member prints the code, which fits no later question.",
            valueName: "code"))
    var recoveryChoice: String?

    func apply(to options: inout MemberOptions) {
        options.recovery.convertsEtcdData = convertEtcdData
        options.recovery.choice.code = recoveryChoice
        if let forceNewClusterOn, forceNewClusterOn == options.name { options.recovery.force = .ifQuorumIsLost }
        if forceNewCluster { options.recovery.force = .always }
    }
}
