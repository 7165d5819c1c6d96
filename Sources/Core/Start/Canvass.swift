import Base
import Consensus
import Node

/// An answer to this member's own call. Only these count as evidence, since anybody can send a greeting.
struct Testimony: Sendable {
    static let recordFeature = "record="
    static let wakingFeature = "waking"

    /// The member whose address was called.
    let name: String
    let hello: Hello
    /// Nil from an earlier version, which never holds and counts as awake.
    let record: StartRecord?

    init(_ hello: Hello, at name: String) {
        (self.name, self.hello) = (name, hello)
        record = hello.feature(Self.recordFeature).flatMap(StartRecord.init(text:))
    }

    var cluster: ClusterID { hello.cluster }
    var configuration: Configuration { hello.configuration?.configuration ?? Configuration(members: []) }
    var configurationIndex: Index { hello.configuration?.index ?? 0 }
    var isRemoved: Bool { configuration.removed.contains(hello.from) && configurationIndex <= hello.succession.through }
    var isHeld: Bool { record?.hold != nil }
    var isAwakeAndLed: Bool { hello.isLed && !hello.features.contains(Self.wakingFeature) }
}

extension [Testimony] {
    /// How many voters of the witness's cluster are among these, and not held.
    func voters(beside witness: Testimony) -> Int {
        witness.configuration.voters.count { id in contains { $0.hello.from == id && $0.cluster == witness.cluster && !$0.isHeld } }
    }
}

/// The addresses at which a member with data asks who is there, and the latest answers.
struct Canvass: Sendable {
    struct Contact: Sendable {
        let name: String
        let endpoint: String
        /// `.never` for a listed or recorded member. Others are forgotten unless they call again.
        var keptUntil: Instant
        var testimony: Testimony?
        var failure: CallFailure?
        /// `.never` while it is being asked.
        var askAt = Instant.zero

        var isLoading: Bool { failure?.reason == Start.loadingMessage }
        var isExpected: Bool { keptUntil == .never }
    }

    private static let callersKept = Interval.seconds(10)
    private static let mostCallers = 16

    private(set) var contacts: [Contact] = []
    private var expected: [String] = []

    var testimonies: [Testimony] { contacts.compactMap(\.testimony) }
    var haveAllAnswered: Bool { contacts.allSatisfy { $0.testimony != nil } }

    mutating func expect(_ members: [(name: String, endpoint: String)]) {
        guard members.map(\.endpoint) != expected else { return }
        expected = members.map(\.endpoint)
        contacts.removeAll { [expected] in $0.isExpected && !expected.contains($0.endpoint) }
        for member in members { keep(member.name, at: member.endpoint, until: .never) }
    }

    mutating func callBack(_ name: String, at endpoint: String, now: Instant) { keep(name, at: endpoint, until: now + Self.callersKept) }

    private mutating func keep(_ name: String, at endpoint: String, until: Instant) {
        let address = endpoint.endpointAddress
        if let place = contacts.firstIndex(where: { $0.endpoint.endpointAddress == address }) {
            contacts[place].keptUntil = max(contacts[place].keptUntil, until)
        } else if until == .never || contacts.count(where: { !$0.isExpected }) < Self.mostCallers {
            contacts.append(Contact(name: name, endpoint: endpoint, keptUntil: until))
        }
    }

    /// Forgets what the contacts said that are not `wanted` any more.
    mutating func calls(now: Instant, wanted: (Contact) -> Bool) -> [StartCall] {
        contacts.removeAll { $0.keptUntil < now }
        var calls: [StartCall] = []
        for (place, contact) in contacts.enumerated() {
            if !wanted(contact) {
                (contacts[place].testimony, contacts[place].failure) = (nil, nil)
            } else if contact.askAt <= now {
                contacts[place].askAt = .never
                calls.append(StartCall(name: contact.name, endpoint: contact.endpoint))
            }
        }
        return calls
    }

    mutating func heard(_ answer: Result<Hello, CallFailure>, to call: StartCall, askAgainAt: Instant) -> Testimony? {
        guard let place = contacts.firstIndex(where: { $0.endpoint == call.endpoint }) else { return nil }
        contacts[place].askAt = askAgainAt
        switch answer {
        case .success(let hello): (contacts[place].testimony, contacts[place].failure) = (Testimony(hello, at: contacts[place].name), nil)
        case .failure(let failure): (contacts[place].testimony, contacts[place].failure) = (nil, failure)
        }
        return contacts[place].testimony
    }
}
