import Base
import CProto
import CProtobufC
import Health

// A member's verdict on health, and the events that it remembers.
extension Wire.Codec {
    func build(health: ClusterHealth) -> UnsafeMutablePointer<Swiftwater__V1__Health> {
        let message = arena.make(swiftwater__v1__health__init)
        message.pointee.level = Swiftwater__V1__HealthLevel(rawValue: health.level.rawValue)
        message.pointee.title = arena.copy(health.title)
        message.pointee.reason = arena.copy(health.reason)
        message.pointee.advice = arena.copy(health.advice)
        message.pointee.priority = health.priority
        message.pointee.condition = arena.copy(health.condition.rawValue)
        (message.pointee.n_steps, message.pointee.steps) = build(health.steps.map(build(step:)))
        return message
    }

    public func decodeEventsRequest(_ span: RawSpan) throws(Wire.DecodeFailure) {
        try unpack(swiftwater__v1__events_request__unpack, "EventsRequest", span) { _ in }
    }

    public func encode(notable events: [NotableEvent]) -> Bytes {
        let message = arena.make(swiftwater__v1__events_response__init)
        (message.pointee.n_events, message.pointee.events) = build(events.map(build(notable:)))
        return pack(message)
    }

    public func decodeNotableEvents(_ span: RawSpan) throws(Wire.DecodeFailure) -> [NotableEvent] {
        try unpack(swiftwater__v1__events_response__unpack, "EventsResponse", span) { message throws(Wire.DecodeFailure) in
            try (0..<message.n_events).map { number throws(Wire.DecodeFailure) in
                let event = message.events[number]!.pointee
                return NotableEvent(
                    timeMs: event.time_ms, kind: try event.kind.text("events.kind"), text: try event.text.text("events.text", most: .max),
                    isWarning: event.warning != 0)
            }
        }
    }

    private func build(notable event: NotableEvent) -> UnsafeMutablePointer<Swiftwater__V1__NotableEvent>? {
        let message = arena.make(swiftwater__v1__notable_event__init)
        message.pointee.time_ms = event.timeMs
        message.pointee.kind = arena.copy(event.kind)
        message.pointee.text = arena.copy(event.text)
        message.pointee.warning = event.isWarning ? 1 : 0
        return message
    }
}

extension Swiftwater__V1__Health {
    var decoded: ClusterHealth {
        get throws(Wire.DecodeFailure) {
            var health = ClusterHealth(
                ClusterHealth.Level(rawValue: level.rawValue) ?? .unknown, title: try title.text("health.title"),
                reason: try reason.text("health.reason", most: .max), advice: "", priority: priority)
            health.condition = ClusterHealth.Condition(rawValue: try condition.text("health.condition")) ?? .other
            health.steps = []
            for number in 0..<n_steps { health.steps.append(try steps[number]!.pointee.decoded) }
            return health
        }
    }
}
