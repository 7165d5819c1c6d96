import Base
import EventLoop
import Glibc
public import Logging
public import Server
import Synchronization

/// JSON over HTTP, and the page, for one member: answers what `HTTPDoor` lets in. It has one network thread of its own; each request makes
/// one hop onto the member's loop and back, so that the member's other callers do not wait for it.
///
/// Nothing of it runs before the first client comes.
public final class Gateway: Sendable {
    private let served = Served()
    private let visitors: AsyncStream<HTTPVisitor>.Continuation
    private let running: Task<Void, Never>
    private let limits: GatewayLimits

    /// Answers 503 until `serve` names the member.
    public init(_ options: GatewayOptions, for member: MemberOptions, log: Logger) {
        var limits = GatewayLimits()
        limits.fit(to: member)
        WorkThreads.mostWaiting.store(limits.resultWeightHeld, ordering: .relaxed)
        limits.connections = min(limits.connections, ConnectionBudget.ofThisProcess().http / 2)
        limits.spareConnections = min(limits.spareConnections, limits.connections / 4)
        self.limits = limits
        let (stream, visitors) = AsyncStream.makeStream(of: HTTPVisitor.self)
        self.visitors = visitors
        running = Task { [served, limits] in
            var thread: HTTPThread?
            await withDiscardingTaskGroup { group in
                for await visitor in stream {
                    let serving = thread ?? HTTPThread(limits, Responder(options, limits, served, log: log), log: log)
                    thread = serving
                    group.addTask { await serving.serve(visitor) }
                }
                thread?.endIdle()
            }
            thread?.stop()
        }
    }

    public func take(_ visitor: HTTPVisitor) {
        guard case .terminated = visitors.yield(visitor) else { return }
        close(visitor.socket)
    }

    /// Until `serve`, answers say that the member repairs its disk.
    public func noteRepair() { served.isRepairing.store(true, ordering: .relaxed) }

    public func serve(_ member: Member) { served.member = member }

    /// Answers what is under way, for at most `GatewayLimits.grace`, and closes.
    public func stop() async {
        visitors.finish()
        let patience = Task { [running, limits] in
            do {
                try await Task.sleep(nanoseconds: limits.grace.nanoseconds)
                running.cancel()
            } catch {
                // Everything was answered before.
            }
        }
        await running.value
        patience.cancel()
    }
}

/// How a gateway is started.
public struct GatewayOptions: Sendable {
    /// HOST or HOST:PORT: by what names the member is reached, and where else pages are served that may speak to it.
    public var names: [String] = []
    /// The directory of the `swiftwater up` that takes orders from the page, if one does.
    public var control: String?

    public init() {}
}

extension Responder {
    fileprivate init(_ options: GatewayOptions, _ limits: GatewayLimits, _ served: Served, log: Logger) {
        let traffic = Traffic(limits)
        self.init(
            limits: limits, traffic: traffic, routes: Routes(limits, traffic, Laboratory(options.control, log: log)),
            browsers: BrowserGuard(known: KnownAddresses(options.names)), served: served)
    }
}
