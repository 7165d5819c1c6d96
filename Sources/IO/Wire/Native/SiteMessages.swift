import Health

extension Wire {
    /// The change that SetMember makes.
    public enum MemberSetting: Equatable, Sendable {
        case priority(UInt8)
        /// True promotes a learner, and false demotes a voter.
        case voter(Bool)
    }

    /// A member's wall clock minus the median of all members' clocks.
    public struct ClockOffset: Equatable, Sendable {
        public var name: String
        public var offsetMs: Int64

        public init(name: String, offsetMs: Int64) {
            self.name = name
            self.offsetMs = offsetMs
        }

        var warning: String {
            let seconds = offsetMs.magnitude / 1_000
            let units: [(name: String, seconds: UInt64)] = [("days", 86_400), ("h", 3_600), ("min", 60)]
            let unit = units.first { seconds >= 2 * $0.seconds } ?? ("s", 1)
            let amount = (offsetMs.magnitude + 500 * unit.seconds) / (1_000 * unit.seconds)
            return "the clock of \(name) is \(amount) \(unit.name) \(offsetMs > 0 ? "ahead" : "behind"): check its time service"
        }
    }

    /// A link between two members that carries small messages, but no large ones.
    public struct LossyLink: Equatable, Sendable {
        public var sender: String
        public var receiver: String

        public init(sender: String, receiver: String) {
            self.sender = sender
            self.receiver = receiver
        }

        var warning: String { "the link from \(sender) to \(receiver) loses large messages: check its MTU" }
    }

    /// The age of the oldest committed entry that a learner lacks.
    public struct LearnerLag: Equatable, Sendable {
        public var name: String
        public var lagMs: UInt64

        public init(name: String, lagMs: UInt64) {
            self.name = name
            self.lagMs = lagMs
        }
    }
}

extension Wire.Status {
    /// Findings that belong in the reason of any verdict, whichever member gives it.
    package var warnings: [String] { lossyLinks.map(\.warning) + wrongClocks.map(\.warning) + certificateWarnings }

    var isCertificateExpiring: Bool { certificateSecondsLeft.map { $0 < HealthCheck.expirySeconds } ?? false }

    private var certificateWarnings: [String] {
        guard let left = certificateSecondsLeft, isCertificateExpiring else { return [] }
        return ["the certificate of \(name) \(left < 0 ? "has expired" : "expires within a day")"]
    }
}
