import Base
import EventLoop
import GRPC

/// Kubernetes events: each is created once, shares a lease with its neighbours, and expires with that lease.
@BenchActor
final class EventStore {
    /// The events of one lease, in a namespace of their own.
    @BenchActor
    private final class Group {
        let namespace: Int
        let lease: Task<UInt64, any Error>
        let requestedAt = Loop.now
        var states: [ObjectState] = []

        init(namespace: Int, lease: Task<UInt64, any Error>) { (self.namespace, self.lease) = (namespace, lease) }

        var isOpen: Bool { states.count < EventStore.groupSize && Loop.now < requestedAt + EventStore.leaseReuse }
        /// Allows a second for clocks that run at different rates.
        var mayHaveExpired: Bool { Loop.now > requestedAt + .seconds(EventStore.leaseSeconds - 1) }
    }

    /// Shorter than Kubernetes' hour, so that a run of minutes includes expiry.
    private static let leaseSeconds: UInt64 = 60
    /// kube-apiserver reuses a lease for 5 % of its time to live, and for at most 1,000 objects.
    private static let leaseReuse = Interval.seconds(3)
    private static let groupSize = 1000
    /// Bounds the model. A group is dropped only after its time to live.
    private static let keptGroups = 1000

    let factory: ObjectFactory
    private let client: StorageClient
    private let log: BenchLog
    private var groups: [Group] = []

    init(_ factory: ObjectFactory, client: StorageClient, log: BenchLog) { (self.factory, self.client, self.log) = (factory, client, log) }

    func create() async throws {
        while true {
            let group = openGroup()
            do { return try await create(in: group) } catch EtcdStatus.leaseNotFound {
                guard group.mayHaveExpired else { return log.mismatch(factory.folder(ofNamespace: group.namespace), "lease ended early") }
            }
        }
    }

    private func create(in group: Group) async throws {
        let place = group.states.count
        group.states.append(ObjectState())
        let number = group.namespace * ObjectFactory.namespaceSize + place
        let (key, value) = (factory.key(number), factory.value(number, generation: 1))
        let (response, wasRepeated) = try await client.swap(.swap(key, ifModified: 0, to: value, lease: try await group.lease.value))
        guard let revision = response.revision(ofPut: value, wasRepeated: wasRepeated) else {
            return log.mismatch(key, "exists, but was never written")
        }
        group.states[place] = ObjectState().changed(at: revision)
        if wasRepeated { log.checks.resolvedWrites += 1 }
        log.bytesPut += key.count + value.count
    }

    private func openGroup() -> Group {
        if let last = groups.last, last.isOpen { return last }
        let lease = Task { [client, log, start = Loop.now] in
            let id = try await client.send(.grant(seconds: Self.leaseSeconds)).number
            log.record(.leaseGrant, since: start)
            return id
        }
        let group = Group(namespace: groups.last.map { $0.namespace + 1 } ?? 0, lease: lease)
        if groups.count >= Self.keptGroups, groups[0].mayHaveExpired { groups.removeFirst() }
        groups.append(group)
        return group
    }

    /// A group must be whole, or else be gone entirely after its time to live.
    func readBack() async throws {
        for group in groups.reversed() {
            let (folder, lease) = (factory.folder(ofNamespace: group.namespace), try await group.lease.value)
            let page = try await client.read(.page(from: folder, before: StorageRequest.end(of: folder), limit: Self.groupSize, at: 0))
            if page.objects.isEmpty, group.mayHaveExpired { continue }
            var check = ListCheck(factory, namespace: group.namespace, states: group.states, lease: lease, log: log)
            _ = check.add(page, limit: Self.groupSize)
            log.checks.keys += check.count
        }
    }

    func revokeLeases() async throws {
        try await BenchActor.forEach(below: groups.count, width: 4) { [self] place in
            guard let lease = try? await groups[place].lease.value else { return }
            do { try await client.send(.revoke(lease)) } catch EtcdStatus.leaseNotFound {}
        }
    }
}
