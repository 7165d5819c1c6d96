import Archive
import ArchiveStores
import Base
import Consensus
import EventLoop
import Keyspace
import LogFormat
import Logging
import Node
import Platform
import Replica
import Start
import Synchronization
import Wire

/// Carries out what the `Archiver` decides. Its jobs run on threads of their own, which a stopping member does not wait for: a store
/// that hangs must not hold up anything. Confined to the loop.
final class ArchiveRunner: @unchecked Sendable {
    /// Why the base that is being stored must end.
    private final class Objection: Sendable {
        let reason = Mutex<String?>(nil)
    }

    private let loop: Loop
    private let engine: Engine
    private let requests: Requests
    private let options: ArchiveOptions
    private let versions: FrozenVersions
    private let log: Logger
    private let keeper: RetentionKeeper
    private var archiver: Archiver
    /// With the key of the archiver's timeline.
    private var archive: Archive
    private var timer: EventLoop.Timer?
    /// Of the base that is being stored.
    private var baseObjection: Objection?
    /// The version of the store that the archiver holds.
    private var version: RequestID?
    private var gaps: UInt64 = 0
    private var forks: UInt64 = 0
    private var isStopped = false
    /// The last one that was logged.
    private var recordFailure: String?

    init(_ store: Store, _ options: ArchiveOptions, in directory: String, log: Logger) {
        keeper = RetentionKeeper(in: directory, on: store.loop, log: log)
        (loop, engine, requests, versions) = (store.loop, store.engine, store.requests, store.versions)
        (self.options, archive, self.log) = (options, options.archive, log)
        archiver = Archiver(cluster: engine.node.identity.cluster, limits: options.limits)
        engine.node.replica.neededByArchive = archiver.neededEntry
        if !Compression.isSound { log.warning("this build compresses wrongly, so the archive is stored uncompressed: report this bug") }
        timer = EventLoop.Timer(loop) { [unowned self] in tick() }
        timer?.start(after: .zero, repeating: .milliseconds(100))
    }

    var status: Wire.ArchiveStatus {
        var status = Wire.ArchiveStatus()
        (status.url, status.timeline) = (options.url.description, archiver.timeline?.description ?? "")
        (status.revision, status.lagMs) = (archiver.end?.revision ?? 0, archiver.lagMs(engine.appliedTimes, at: loop.now))
        (status.problem, status.gaps) = (archiver.problem?.description ?? "", gaps)
        (status.forks, status.intervalMs) = (forks, options.limits.shipPause.milliseconds)
        status.restoreObstacle = engine.starter.start.restoreObstacle ?? ""
        return status
    }

    var hasMoreToShip: Bool { archiver.hasMoreToShip(engine.node.replica) }

    func beginFinishing() {
        archiver.beginFinishing()
        timer?.start(after: .zero, repeating: .milliseconds(10))
    }

    func stop() {
        isStopped = true
        timer?.close()
        baseObjection?.reason.withLock { $0 = "the member is stopping" }
        guard archiver.leavesBacklog(engine.node.replica) else { return }
        log.warning(
            "stopping before the last writes were archived: keep this data directory until a leader has archived them",
            metadata: ["archived_revision": "\(status.revision)", "revision": "\(engine.node.replica.revision)"])
    }

    private var moment: Archiver.Moment { Archiver.Moment(now: loop.now, wallMs: wallMilliseconds()) }

    private func tick() {
        // Room for the next snapshot, and for as much log.
        options.neighbor.neededBytes = 2 * (engine.node.replica.space.usedBytes + engine.node.replica.space.historyBytes)
        reportRecordFailure()
        advance()
    }

    private func reportRecordFailure() {
        let failure = options.neighbor.recordFailure
        guard exchange(&recordFailure, with: failure) != failure, let failure else { return }
        log.warning(
            "\(failure). Without this file, a restart while the archive is unmounted would begin a new one: check the data directory")
    }

    private func advance() {
        guard !isStopped else { return }
        if archiver.isIdle, !archiver.isFinishing, case let newest = options.archive, newest.cipher?.keyID != archive.cipher?.keyID {
            (archive, archiver) = (newest, Archiver(cluster: engine.node.identity.cluster, limits: options.limits))
        }
        engine.starter.start.instruct(&archiver)
        var settings = options.settings
        settings.keyID = archive.cipher?.keyID ?? ""
        archiver.notePeers(engine.node.peerArchives.map(\.settings), own: settings)
        keeper.review(engine.node, retention: options.limits.retention)
        archiver.retain(for: keeper.retentions.period)
        settings.longestRetentionMs = keeper.retentions.longestHeardMs
        archiver.advance(engine.node.replica, engine.appliedTimes, at: moment)
        settings.firstUpload = archiver.firstUpload
        engine.node.announce(settings)
        engine.node.replica.neededByArchive = archiver.neededEntry
        if !archiver.holdsVersion, let version = version.take() { versions.release(version) }
        for event in exchange(&archiver.events, with: []) { report(event) }
        for order in exchange(&archiver.orders, with: []) {
            switch order {
            case .ask(let lane, let body):
                requests.submitAsMember(body, adjust: { $0.deadline = loop.now + .seconds(5) }) { [self] answer in
                    if case .frozen = answer.result { hold(answer.id) }
                    archiver.answer(lane, with: answer.result, engine.node.replica, engine.appliedTimes, at: moment)
                    advance()
                }
            case .run(let lane, let job): run(job, on: lane)
            }
        }
    }

    private func hold(_ id: RequestID) {
        version = id
        versions.hold(id) { [unowned self] in
            archiver.giveUpVersion(at: moment)
            baseObjection?.reason.withLock { $0 = Archiver.versionTooOld }
        }
    }

    private func run(_ job: ArchiveJob, on lane: Archiver.Lane) {
        let objection = Objection()
        if job.isBase { baseObjection = objection }
        _ = ThreadTask(name: "archive") { [self, archive] in
            let done = job.run(on: archive) {
                if lane == .base { loop.perform { [self] in if let version { versions.noteProgress(of: version) } } }
                return objection.reason.withLock { $0 }
            }
            loop.perform { [self] in
                if lane == .base { baseObjection = nil }
                archiver.finish(lane, with: done, at: moment)
                advance()
            }
        }
    }

    private func report(_ event: Archiver.Event) {
        switch event {
        case .failed(let error): log.warning("the archive failed: \(error)")
        case .recovered: if archiver.problem == nil { log.notice("the archive works again") }
        case .storedBase(let object):
            log.info(
                "archived a base",
                metadata: ["timeline": "\(object.timeline)", "revision": "\(object.end.revision)", "bytes": "\(object.bytes)"])
        case .gap(let after, let until):
            gaps += 1
            log.warning(
                "the archive has a gap: the points between these two cannot be restored",
                metadata: ["after": "\(after)", "until": "\(until)"])
        case .lost(let error):
            gaps += 1
            log.warning(
                "the archive has lost objects: check that its storage is mounted, and that nothing else deletes there",
                metadata: ["found": "\(error)"])
        case .forked(let timeline):
            forks += 1
            log.warning(
                "the archive holds entries that this cluster does not have: beginning a new timeline", metadata: ["timeline": "\(timeline)"]
            )
        }
    }
}
