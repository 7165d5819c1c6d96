import Disk
import Base
import Consensus
import EventLoop
import GRPC
import LogFormat
import Logging
import MemberFiles
import Node
import Server
import Storage
import TLS
import Wire

// A start that finds damage: `Repair` decides, and this carries its calls.
extension Startup {
    /// Throws `damage`, or a graver failure, when no other member can help.
    func repair(_ damage: RecoveryFailure, in directory: RealDirectory, on server: GRPCServer) async throws(StartFailure) {
        let files = MeteredDirectory(directory) { [progress] in progress.enter("repairing the data directory", bytes: $0) }
        let limits = NodeLimits(electionTimeout: options.electionTimeout)
        let repair = try await offLoop { try Repair(damage, in: files, limits: limits, now: Loop.now) }
        self.repair = RepairRunner(repair, on: loop)
        wasDamaged = true
        http?.note(isRepairing: true)
        log.error(
            "the data directory is damaged: this member will not vote or serve until it has repaired it. Check the disk",
            metadata: ["found": "\(damage.summary)"])
        try await finishRepair(on: server)
        http?.note(isRepairing: false)
    }

    private func finishRepair(on server: GRPCServer) async throws(StartFailure) {
        guard let repair else { return }
        serveRemains(on: server)
        repair.onQuestion = { [self] in ask($0, as: repair.identity) }
        repair.onObstacle = { [log] in log.warning("the repair is blocked: \($0)") }
        var latest = (phase: progress.phase, at: loop.now)
        while repair.state.result == nil {
            let obstacle = repair.state.obstacle
            server.unknownMethod = Status(.unavailable, "this member is repairing its damaged disk\(obstacle.map { ": " + $0 } ?? "")")
            if progress.phase.description != latest.phase.description { latest = (progress.phase, loop.now) }
            if repair.isIdle {
                if loop.now - latest.at >= .seconds(1) { progress.wait(for: "the other members, to repair the data directory") }
                repair.run(.tick)
            }
            progress.explain(obstacle)
            await pause()
        }
        server.withdraw(.fetch)
        server.withdraw(.hello)
        self.repair.take()?.stop()
        guard let result = repair.state.result else { return }
        let report: Repair.Report
        do { report = try result.get() } catch { throw .recovery(error) }
        log.notice(
            "the data directory is repaired",
            metadata: [
                "fetched_entries": "\(report.fetchedEntries)", "fetched_snapshot_bytes": "\(report.fetchedSnapshotBytes)",
                "last_index": "\(report.lastIndex)",
            ])
    }

    private func ask(_ question: Repair.Question, as identity: Identity) {
        let header = Header(cluster: identity.cluster, from: identity.member, to: question.peer.id)
        OneCall.fetch(
            question.fetch, header, on: loop, at: question.peer.endpoint(at: question.peer.address), named: question.peer.name, by: options
        ) { answer in
            self.assumeIsolated { $0.repair?.run(.heard(answer, to: question)) }
        }
    }

    private func serveRemains(on server: GRPCServer) {
        server.withdraw(.hello)
        server.register(reading: Wire.Path.raftHello) { [self, unowned server] call, span throws(Wire.DecodeFailure) in
            let hello = try Wire.Codec().decodeHello(span)
            if let repair, repair.hasRoom, hello.cluster == repair.identity.cluster, let configuration = hello.configuration {
                repair.run(.learn(configuration))
            }
            call.fail(server.unknownMethod)
        }
        server.register(reading: Wire.Path.raftFetch) { [self] call, span throws(Wire.DecodeFailure) in
            let (header, fetch) = try Wire.Codec().decodeFetch(span)
            guard header.cluster == repair?.identity.cluster, header.to == repair?.identity.member else {
                return call.fail(Status(.failedPrecondition, "this is another member"))
            }
            if call.hasRoom { answer(fetch, to: call) } else { call.whenRoom { [self] in answer(fetch, to: call) } }
        }
    }

    private func answer(_ fetch: Fetch, to call: ServerCall) {
        guard fetch.isAllowed(to: call, in: repair?.state.configuration) else { return call.fail(.noMember) }
        let busy = Status(.unavailable, "this member is starting")
        guard let repair, repair.hasRoom else { return call.fail(busy) }
        repair.run(.answer(fetch)) {
            switch $0 {
            case .success(let answer): call.reply(Wire.Codec().encode(answer))
            case .failure(let error): call.fail(Status(.unavailable, error.description))
            case nil: call.fail(busy)
            }
        }
    }
}
