import Base
import EventLoop
import TLS

/// Which certificates must name the host that they come from.
public enum SourceRule: Sendable { case all, thoseWithHosts }

/// Checks that a peer connects from a host that its certificate names.
///
/// Confined to the server's loop.
final class SourceCheck {
    private struct Question: Hashable {
        let host: String
        let names: AlternativeNames
    }

    /// Lookups block threads of libuv's pool. A peer beyond this limit is refused, and connects again.
    private static let mostLookups = 2
    /// A slow lookup may outlast the peer's patience, so its result must serve the next attempt.
    private static let memory = Interval.seconds(60)

    private var waiting: [Question: [(String?) -> Void]] = [:]
    private var confirmedUntil: [Question: Instant] = [:]

    /// `decide` gets the reason for a refusal, or nil. It runs at once unless DNS must be asked.
    func check(_ connection: TCPConnection, by rule: SourceRule, _ decide: @escaping (_ objection: String?) -> Void) {
        guard let source = connection.peerAddress, let names = (connection.filter as? TLSFilter)?.peerNames else { return decide(nil) }
        let (loop, question, all) = (connection.loop, Question(host: source.host, names: names), names.addresses + names.domains)
        confirmedUntil = confirmedUntil.filter { $0.value > loop.now }
        guard !all.isEmpty else {
            return decide(rule == .all ? "its certificate names no host; if it is a peer's, list it in --peer-allowed-names" : nil)
        }
        if names.isValid(for: source.host) || confirmedUntil[question] != nil { return decide(nil) }
        // The names of our own peers come first: glibc's reverse lookup returns only one of a Kubernetes pod's names.
        if source.knownNames(on: loop).contains(where: names.covers) { return decide(nil) }
        let mismatch = "x509: certificate is valid for \(all.prefix(8).joined(separator: ", ")), not \(source.host), from which it connects"
        guard !names.domains.isEmpty else { return decide(mismatch) }
        if waiting[question] == nil {
            let finish = { [self] (isConfirmed: Bool) in
                if isConfirmed { confirmedUntil[question] = loop.now + Self.memory }
                for decide in waiting.removeValue(forKey: question) ?? [] { decide(isConfirmed ? nil : mismatch) }
            }
            guard waiting.count < Self.mostLookups, loop.work({ Self.lookUp(source, in: names) }, then: finish) else {
                return decide("the names of \(Self.mostLookups) other peers are still being looked up")
            }
        }
        waiting[question, default: []].append(decide)
    }

    private static func lookUp(_ source: SocketAddress, in names: AlternativeNames) -> Bool {
        source.lookUpName().map(names.covers) == true || names.domains.contains { !$0.hasPrefix("*.") && source.isAddress(of: $0) }
    }
}
