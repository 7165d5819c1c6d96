import Admission
import Base
import Consensus
import Keyspace
import Server
import Wire

/// `/v1/events`: server-sent events (HTML standard, section 9.2) of what this member does.
final class EventsAPI {
    /// The state goes out with every so many handfuls, five times a second; and at once when another leads.
    private static let stateEvery = 4

    private let telemetry: Telemetry
    private var listeners: [(call: Call, hasState: Bool)] = []
    private var subscription: UInt64?
    private var handfuls = 0

    init(_ telemetry: Telemetry) { self.telemetry = telemetry }

    func open(_ call: Call) {
        guard call.hold(.dashboards) else { return call.fail(call.store.ledger.refusal(.dashboards)) }
        listeners.append((call, false))
        if subscription == nil { subscription = telemetry.tap.join(tell) }
        call.whenEnded { [self] in
            listeners.removeAll { $0.call === call }
            if listeners.isEmpty, let id = subscription.take() { telemetry.tap.leave(id) }
        }
        call.exchange.countAsIdle()
        call.web.beginEvents()
    }

    /// Each handful is encoded once. A slow listener misses some, and sees the gap in their numbers.
    private func tell(_ notices: [Notice]?) {
        guard let notices else {
            for listener in listeners { listener.call.finish() }
            return
        }
        handfuls += 1
        let report = telemetry.report()
        let names = Dictionary(report.status.members.map { ($0.id, $0.name) }) { first, _ in first }
        var text = ByteWriter()
        func add(_ value: some JSONWritable, as prefix: String) {
            var event = JSONStream(value.json, prefix: prefix, suffix: "\n\n")
            text.write(event.next(upTo: .max))
        }
        if handfuls % Self.stateEvery == 0 || notices.contains(where: \.changesRoles) || listeners.contains(where: { !$0.hasState }) {
            add(report.fields, as: "event: state\ndata: ")
            listeners = listeners.map { ($0.call, true) }
        }
        for notice in notices { add(JSONNotice(notice: notice, names: names), as: "data: ") }
        let events = text.withUnsafeBytes { Bytes(copying: $0) }
        for (call, _) in listeners where !events.isEmpty && call.exchange.isWritable {
            if call.visit.map(call.store.gate.stillAdmits) == false { call.finish() } else { call.web.send(text: events) }
        }
    }
}

extension Notice {
    fileprivate var changesRoles: Bool {
        switch what {
        case .event(.becameLeader), .event(.becameFollower), .event(.steppedDown), .event(.campaign): true
        default: false
        }
    }
}
