/// Where an operator changes a member's settings. A member tells it with its remedies, so that an observer can word them.
///
/// The names travel, so they never change.
public enum Deployment: String, Sendable {
    case flags
    /// Under the name `etcd`, the settings that etcd lacks are variables.
    case variables
    case chart

    /// Continues a sentence with the step that sets a recovery choice. Without names, it is for all members that do not serve.
    public func step(setting code: String, on names: [String] = []) -> String {
        let members = names.isEmpty ? "each missing or waiting member" : names.joined(separator: ", ")
        let pods = names.isEmpty ? "each pod that is not ready" : "pod\(names.count == 1 ? "" : "s") \(members)"
        return switch self {
        case .flags: "restart \(members) with --recovery-choice \(code)"
        case .variables: "restart \(members) with SWIFTWATER_RECOVERY_CHOICE=\(code) in the environment"
        case .chart: "run helm upgrade with --reuse-values --set recoveryChoice=\(code), and delete \(pods)"
        }
    }
}
