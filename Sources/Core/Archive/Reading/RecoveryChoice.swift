@_spi(Sabotage) public import Base
public import Consensus

/// An operator's answer to a member that will not give up writes by itself. The member prints a code for each way on. The code is a digest
/// of what would be given up, so one that stays in the settings matches no later question.
public struct RecoveryChoice: Sendable {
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
}
