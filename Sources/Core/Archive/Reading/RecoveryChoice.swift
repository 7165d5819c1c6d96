@_spi(Sabotage) public import Base

/// An operator's answer to a member that will not give up writes by itself. The member prints a code for each way on. The code is a digest
/// of what would be given up, so one that stays in the settings matches no later question.
public struct RecoveryChoice: Sendable {
    /// Where the operator sets it.
    public enum Deployment: Sendable {
        case flags
        /// Under the name `etcd`, the settings that etcd lacks are variables.
        case variables
        case chart
    }

    public var code: String?
    public var deployment = Deployment.flags
    @_spi(Sabotage) public var sabotage: Sabotage?

    public init() {}

    public static func code(_ action: String, for facts: [String]) -> String {
        "\(action)-\(hexadecimal(Bytes(utf8: facts.joined(separator: "\n")).sha1Prefix).prefix(10))"
    }

    public func accepts(_ offered: String) -> Bool {
        code == offered || sabotage == .anyChoiceAccepted && code?.first == offered.first
    }

    /// Continues a sentence with the step that gives the answer. Without names, it is for all members that do not serve.
    public func step(setting code: String, on names: [String] = []) -> String {
        let members = names.isEmpty ? "each missing or waiting member" : names.joined(separator: ", ")
        let pods = names.isEmpty ? "each pod that is not ready" : "pod\(names.count == 1 ? "" : "s") \(members)"
        return switch deployment {
        case .flags: "restart \(members) with --recovery-choice \(code)"
        case .variables: "restart \(members) with SWIFTWATER_RECOVERY_CHOICE=\(code) in the environment"
        case .chart: "run helm upgrade with --reuse-values --set recoveryChoice=\(code), and delete \(pods)"
        }
    }
}
