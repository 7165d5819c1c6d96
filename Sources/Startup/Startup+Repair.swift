import Disk
import Base
import Consensus
import EventLoop
import GRPC
import LogFormat
import Logging
import MemberFiles
import Node
import Replica
import Server
import Start
import Storage
import TLS
import Wire

// A start that finds damage: `Repair` decides, and this carries its calls.
extension Startup {
    /// Throws `damage`, or a graver failure, when the directory no longer tells its member and its cluster.
    func examine(_ damage: RecoveryFailure, in directory: RealDirectory) async throws(StartFailure) -> DataSummary {
        let files = MeteredDirectory(directory) { [progress] in progress.enter("repairing the data directory", bytes: $0) }
        let limits = NodeLimits(electionTimeout: options.electionTimeout)
        let repair = try await offLoop { try Repair(damage, in: files, limits: limits, now: Loop.now) }
        let summary = DataSummary(repair, readable: try await offLoop { Salvage.end(of: files) })
        self.repair = RepairRunner(repair, on: loop)
        wasDamaged = true
        let outlook = repair.irreparable == nil ? "until it has repaired it" : "with it again"
        log.error(
            "the data directory is damaged: this member will not vote or serve \(outlook). Check the disk",
            metadata: ["found": "\(damage.summary)"])
        return summary
    }

    func beginRepair(for starter: StartRunner) {
        guard let repair else { preconditionFailure("a repair was ordered before its examination") }
        serveRemains(on: listening.server)
        repair.onObstacle = { [log] in log.warning("the repair is blocked: \($0)") }
        repair.onStuck = { starter.step(.repairing(isStuck: $0)) }
        repair.onEnd = { [self] in endRepair(with: $0, for: starter) }
        repair.begin { [self, identity = repair.identity] in ask($0, at: starter.start.endpoint(of: $0.peer), as: identity) }
    }

    private func endRepair(with result: Result<Repair.Report, RecoveryFailure>, for starter: StartRunner) {
        listening.server.withdraw(.fetch)
        self.repair.take()?.stop()
        switch result {
        case .failure(let failure): starter.step(.repaired(failure))
        case .success(let report):
            log.notice(
                "the data directory is repaired",
                metadata: [
                    "fetched_entries": "\(report.fetchedEntries)", "fetched_snapshot_bytes": "\(report.fetchedSnapshotBytes)",
                    "last_index": "\(report.lastIndex)",
                ])
            starter.step(.repaired(nil))
        }
    }

    private func ask(_ question: Repair.Question, at endpoint: String, as identity: Identity) {
        let header = Header(cluster: identity.cluster, from: identity.member, to: question.peer.id)
        OneCall.fetch(question.fetch, header, on: loop, at: endpoint, named: question.peer.name, by: options) { answer in
            self.assumeIsolated { $0.repair?.run(.heard(answer, to: question)) }
        }
    }

    private func serveRemains(on server: GRPCServer) {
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
