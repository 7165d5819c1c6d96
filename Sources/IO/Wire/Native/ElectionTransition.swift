/// The step of an election that a line of a member's log reports. Programs read this field instead of the line's message.
public enum ElectionTransition: String, Sendable, CaseIterable {
    case timedOut = "timed_out"
    case leaderHungUp = "leader_hung_up"
    case campaigns = "candidate"
    case leads = "leader"
    case stepsDown = "stepped_down"

    public static let field = "transition"
}
