import Base
import Console
import EventLoop
import GRPC

/// The operations of kube-apiserver on one resource. Each checks its response against the model.
@BenchActor
struct ResourceStore {
    let model: ResourceModel
    let client: StorageClient
    let log: BenchLog

    var factory: ObjectFactory { model.factory }

    /// Stays within etcd's default limits of 128 operations and 1.5 MiB for a transaction.
    func preload(until isStopped: @escaping @BenchActor () -> Bool) async throws {
        let size = min(128, (1 << 20) / factory.sizes.upperBound)
        try await BenchActor.forEach(below: (model.states.count + size - 1) / size, width: 8) { batch in
            guard !isStopped() else { return }
            let numbers = (batch * size..<(batch + 1) * size).clamped(to: model.states.indices)
            let objects = numbers.map { (key: factory.key($0), value: factory.value($0, generation: 1)) }
            let (response, wasRepeated) = try await client.swap(.create(objects))
            guard let revision = response.revision(ofPut: objects[0].value, wasRepeated: wasRepeated) else {
                return log.mismatch(objects[0].key, "exists, but was never written")
            }
            model.preloaded(numbers, at: revision)
            model.states[numbers.lowerBound].mustStay = wasRepeated
            log.bytesPut += objects.reduce(0) { $0 + $1.key.count + $1.value.count }
        }
    }

    /// Creates, updates or deletes an idle object.
    func write(_ number: Int, isDeletion: Bool = false) async throws {
        let write = model.begin(number, isDeletion: isDeletion, after: client.latest.revision)
        defer { if write.outcome == .pending { model.abandon(write) } }
        let key = factory.key(number)
        let value = isDeletion ? nil : factory.value(number, generation: write.before.generation &+ 1)
        let (response, wasRepeated) = try await client.swap(.swap(key, ifModified: write.before.revision, to: value))
        let revisions: ClosedRange<UInt64>
        if let revision = response.revision(ofPut: value, wasRepeated: wasRepeated) {
            revisions = revision...revision
        } else if isDeletion, wasRepeated, response.current == nil {
            revisions = 0...response.header.revision
        } else {
            let problem = factory.difference(of: response.current, from: write.before, number: number)
            return log.mismatch(key, problem ?? "a comparison with the current revision failed")
        }
        if !write.narrow(to: revisions) {
            log.mismatch(key, "written at revision \(revisions.upperBound), which contradicts an earlier response or watch event")
        }
        model.complete(write, at: revisions.upperBound)
        if wasRepeated, !write.before.exists { model.states[number].mustStay = true }
        if wasRepeated { log.checks.resolvedWrites += 1 }
        if let value { log.bytesPut += key.count + value.count }
    }

    func get(_ number: Int) async throws {
        model.states[number].isBusy = true
        release(number, found: try await client.read(.get(factory.key(number))).objects.first)
    }

    /// An update from an outdated cache, which must fail and return the current object.
    func conflict(_ number: Int) async throws {
        model.states[number].isBusy = true
        let (key, stale) = (factory.key(number), model.states[number].revision - 1)
        let response = try await client.swap(.swap(key, ifModified: stale, to: factory.value(number, generation: 0))).response
        guard !response.succeeded else { return log.mismatch(key, "a comparison with an outdated revision succeeded") }
        release(number, found: response.current)
    }

    /// An object that differs stays busy, which excludes it from the load.
    private func release(_ number: Int, found: StoredObject?) {
        let problem = factory.difference(of: found, from: model.states[number], number: number)
        if let problem { log.mismatch(factory.key(number), problem) } else { model.states[number].isBusy = false }
    }

    /// `start` is nil for a request outside the measurement.
    func count(since start: Instant? = nil) async throws {
        let (response, view) = try await read(.count(factory.folder), viewing: 0..<0)
        if let start { log.record(.count, since: start) }
        guard let expected = await contents(of: view, at: response.header.revision)?.count else { return }
        log.checks.counts += 1
        if response.count != expected {
            log.mismatch(factory.folder, "\(response.count) keys at revision \(response.header.revision), expected \(expected)")
        }
    }

    /// Lists a namespace at the revision of its first page. Nil if that revision was compacted meanwhile, or its contents are unknown.
    func list(namespace: Int, since start: Instant? = nil) async throws -> (revision: UInt64, count: Int)? {
        let (numbers, folder) = (model.numbers(inNamespace: namespace), factory.folder(ofNamespace: namespace))
        let (end, limit) = (StorageRequest.end(of: folder), min(500, (16 << 20) / factory.sizes.upperBound))
        let (first, view) = try await read(.page(from: folder, before: end, limit: limit, at: 0), viewing: numbers)
        if let start { log.record(.listPage, since: start) }
        let revision = first.header.revision
        guard let states = await contents(of: view, at: revision)?.states else { return nil }
        var (page, check) = (first, ListCheck(factory, namespace: namespace, states: states, log: log))
        while let next = check.add(page, limit: limit) {
            let sentAt = Loop.now
            do { page = try await client.read(.page(from: next, before: end, limit: limit, at: revision)) } catch EtcdStatus.compacted {
                return nil
            }
            if start != nil { log.record(.listPage, since: sentAt) }
        }
        log.checks.lists += 1
        return (revision, check.count)
    }

    /// Repeats the list until it could be checked.
    func relist(namespace: Int) async throws -> (revision: UInt64, count: Int) {
        for _ in 0..<100 { if let result = try await list(namespace: namespace) { return result } }
        throw ToolError("cannot list \(factory.folder): the store compacts each revision before its last page is read")
    }

    func readBack() async throws {
        try await BenchActor.forEach(below: model.namespaces, width: 4) { namespace in
            let count = try await relist(namespace: namespace).count
            log.checks.keys += count
        }
        try await count()
    }

    private func read(_ request: StorageRequest, viewing numbers: Range<Int>) async throws -> (PageResponse, ResourceModel.View) {
        let (view, known) = (model.openView(of: numbers), client.latest.revision)
        defer { model.close(view) }
        let response = try await client.read(request)
        if response.header.revision < known {
            log.mismatch(factory.folder, "read at revision \(response.header.revision) after \(known) was acknowledged")
        }
        return (response, view)
    }

    private func contents(of view: ResourceModel.View, at revision: UInt64) async -> (states: [ObjectState], count: Int)? {
        while !view.isSettled(at: revision) { await BenchActor.sleep(until: Loop.now + .milliseconds(2)) }
        return view.contents(at: revision)
    }
}

extension SwapResponse {
    /// The revision of the transaction, or of an earlier attempt that put `value`.
    func revision(ofPut value: Bytes?, wasRepeated: Bool) -> UInt64? {
        succeeded ? header.revision : wasRepeated && current?.value == value ? current?.revision : nil
    }
}
