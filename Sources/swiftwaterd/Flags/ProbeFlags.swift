import ArgumentParser
import Server

struct ProbeFlags: ParsableArguments {
    @Flag(help: "Fail /readyz while this member is a learner.")
    var readyzRequiresVoter = false

    func apply(to options: inout MemberOptions) { options.readyzRequiresVoter = readyzRequiresVoter }
}
