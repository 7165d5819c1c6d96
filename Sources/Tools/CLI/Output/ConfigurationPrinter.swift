import Base
import Consensus
import Console

/// The members of a configuration in a log entry or a snapshot.
package enum ConfigurationPrinter {
    package static func text(_ configuration: Configuration) -> String {
        configuration.members.sorted { $0.name < $1.name }
            .map { "\($0.name)=\($0.address)\($0.isVoter ? "" : " (learner)")" }.joined(separator: ", ")
    }

    package static func json(_ configuration: Configuration) -> JSONText {
        .array(
            configuration.members.map { member in
                .of([("name", member.name), ("address", member.address), ("id", "\(member.id)"), ("voter", member.isVoter)])
            })
    }
}
