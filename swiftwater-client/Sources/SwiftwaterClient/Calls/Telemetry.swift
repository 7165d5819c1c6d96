#if NIO
import GRPCCore

#if Logging
import Logging
#endif
#if Metrics
import Metrics
#endif
#if Tracing
import Tracing

private struct MetadataInjector: Injector {
    func inject(_ value: String, forKey key: String, into metadata: inout Metadata) { metadata.addString(value, forKey: key) }
}
#endif

/// Logs, metrics and spans, as far as their traits are enabled.
struct Telemetry {
    let options: Swiftwater.Options

    /// Records one call, with all its attempts.
    func measure<Result>(_ method: MethodDescriptor, _ call: () async throws -> Result) async throws -> Result {
        #if Metrics
        let start = Instant.now
        var code = "ok"
        defer {
            Timer(label: "swiftwater_client_call_duration_seconds", dimensions: [("method", method.method), ("code", code)])
                .record(duration: .now - start)
        }
        do {
            return try await trace(method, call)
        } catch {
            code = (error as? SwiftwaterError)?.code.rawValue ?? "cancelled"
            throw error
        }
        #else
        try await trace(method, call)
        #endif
    }

    private func trace<Result>(_ method: MethodDescriptor, _ call: () async throws -> Result) async throws -> Result {
        #if Tracing
        try await withSpan(method.fullyQualifiedMethod, ofKind: .client) { span in
            span.attributes["db.system.name"] = "swiftwater"
            span.attributes["db.operation.name"] = method.method
            return try await call()
        }
        #else
        try await call()
        #endif
    }

    /// The metadata with which a member continues the current trace.
    var traceContext: Metadata {
        #if Tracing
        var metadata = Metadata()
        InstrumentationSystem.instrument.inject(.current ?? .topLevel, into: &metadata, using: MetadataInjector())
        return metadata
        #else
        [:]
        #endif
    }

    func failed(_ member: Member, reason: String) {
        #if Metrics
        Counter(label: "swiftwater_client_failed_attempts_total", dimensions: [("endpoint", member.endpoint)]).increment()
        #endif
        guard !member.isFailing.exchange(true, ordering: .relaxed) else { return }
        warn("a member failed; trying the next", ["endpoint": member.endpoint, "reason": reason])
    }

    func answered(_ member: Member) {
        guard member.isFailing.exchange(false, ordering: .relaxed) else { return }
        #if Logging
        options.logger.info("a member answers again", metadata: ["endpoint": "\(member.endpoint)"])
        #endif
    }

    func warn(_ message: String, _ fields: [String: String]) {
        #if Logging
        options.logger.warning("\(message)", metadata: fields.mapValues { .string($0) })
        #endif
    }
}
#endif
