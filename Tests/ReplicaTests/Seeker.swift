import Base
import Consensus
import LogFormat
import Node
@testable import Start

/// An empty member that looks for its cluster, with the calls made by hand.
struct Seeker {
    private(set) var search: ClusterSearch
    private(set) var complaint: String?
    private(set) var identity: Identity?
    private(set) var first: Configuration?
    private(set) var refusal: StartRefusal?
    private(set) var mustRestore = false

    /// `list` has NAME=HOST:PORT.
    init(_ name: String, id: MemberID, _ mode: BootstrapMode = .all, of list: [String], token: String? = nil, join: String? = nil) {
        var settings = StartSettings()
        let all = list.compactMap { NamedAddress($0) }
        (settings.mode, settings.join, settings.founders) = (
            mode, join.flatMap { HostPort($0) }, join == nil ? all.map { Founder($0) } : []
        )
        let address = all.first { $0.name == name }?.address ?? HostPort(host: name, port: 1)
        let place = StartPlace(listen: address, address: address, isAdvertised: false, Advertisement(token: token))
        search = ClusterSearch(Identity(member: id, name: name), at: place, settings, destination: nil, now: .zero)
        // It has no archive, and no data that was set aside.
        if mode != .auto { search.earlier = .nothing }
    }

    var hello: Hello { search.hello(to: 0) }
    var isSearching: Bool { identity == nil && refusal == nil }

    mutating func calls(at now: Instant) -> [String] { search.roster.calls(now: now).map(\.name) }

    /// Nil: the call fails.
    mutating func hear(_ hello: Hello?, from name: String, at now: Instant = .zero) {
        search.now = now
        let endpoint = search.roster.contacts.first { $0.name == name }?.endpoint ?? ""
        search.heard(
            hello.map { .success($0) } ?? .failure(CallFailure("down", isUndone: true)), to: StartCall(name: name, endpoint: endpoint))
    }

    mutating func decide(finding earlier: EarlierData = .nothing) {
        switch search.decide() {
        case .wait(let text): complaint = text
        case .pledge(let pledged): search.identity = pledged
        case .inspect:
            search.inspected(earlier)
            decide()
        case .found(let found, let configuration): (identity, first) = (found, configuration)
        case .restore(let found): (identity, first, mustRestore) = (found, try? Configuration(decoding: found.configuration), true)
        case .refuse(let reason): refusal = reason
        }
    }

    /// One round of questions, which only `running` answer. Gives the first configuration, once there is one.
    @discardableResult
    mutating func ask(_ running: [Hello], at seconds: UInt64 = 0, finding earlier: EarlierData = .nothing) -> Configuration? {
        for name in search.roster.contacts.map(\.name) {
            hear(running.first { $0.name == name || name.isEmpty }, from: name, at: .zero + .seconds(seconds))
        }
        decide(finding: earlier)
        return first
    }
}
