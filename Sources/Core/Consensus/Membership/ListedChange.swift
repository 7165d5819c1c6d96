import Base

/// A membership change as etcd's API asks for it: by listed id, and without contacting the member.
public enum ListedChange: Sendable, Equatable {
    case reserve(Configuration.Reservation, maxLearners: Int)
    case move(MemberID, peerURLs: [String])
    case promote(MemberID)
    /// `isForced`: also when no majority of the remaining voters can be reached.
    case remove(MemberID, isForced: Bool)

    public func applied(to configuration: Configuration) throws(Configuration.ChangeFailure) -> Configuration {
        switch self {
        case .reserve(let reservation, let maxLearners): try configuration.reserving(reservation, maxLearners: maxLearners)
        case .move(let id, let peerURLs): try configuration.moving(listed: id, to: peerURLs)
        case .promote(let id): try configuration.promoting(listed: id)
        case .remove(let id, _): try configuration.removing(listed: id)
        }
    }
}
