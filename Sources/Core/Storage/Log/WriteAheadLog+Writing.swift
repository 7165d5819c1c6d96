@_spi(Sabotage) import Base
import Consensus
import LogFormat

/// A segment with room for frames.
struct OpenSegment: Sendable, Equatable {
    var number: UInt64
    /// Bytes of the file.
    var size: Int
    /// Where the next frame goes. Invariant: a multiple of the sector size.
    var offset: Int

    var room: Int { size - offset }
}

/// A frame on its way to the disk, or there.
struct PlacedFrame: Sendable {
    var header: FrameHeader
    var offset: Int
    /// It starts at an index that the files already held.
    var supersedes: Bool
}

/// One write: at most one frame, with one sync.
struct WriteBatch {
    /// Counts the batches.
    var number: UInt64 = 1
    /// The last one that is on the disk.
    var written: UInt64 = 0
    /// There is something to write, or somebody waits for what was written.
    var isWanted = false
    /// Terms, votes and the identity, each with its sync: an entry on disk never has a term that the disk does not know.
    var states: [DiskStep] = []
    var frame: (bytes: Bytes, header: FrameHeader)?
}

/// What the log lane may be doing.
enum LogJob {
    /// `frame`: the one that is written, if any. `witness`: that of an earlier one, which shares its sync.
    case batch(frame: Witness?, header: FrameHeader?, witness: Witness?)
    case witness(Witness)
}

struct RunningJob {
    let id: UInt64
    let job: LogJob
    let steps: [DiskStep]
}

extension WriteAheadLog {
    /// Whether `Storage` may fill the next write. While one runs, entries gather in its backlog.
    var takesWrites: Bool { if case .none = job, case .none = failure { true } else { false } }

    /// The next batch, or the witness of the last one when nothing waits.
    mutating func startWrite() -> DiskOperation? {
        if let (error, retryAt) = refusal, now >= retryAt, let job {
            refusal = (error, .never)
            return start(job.job, job.steps)
        }
        guard takesWrites else { return nil }
        if batch.isWanted { return startBatch() }
        return !wishes.isWaiting && witnessIsDue ? startWitness() : nil
    }

    private mutating func startBatch() -> DiskOperation {
        var steps = batch.states
        var witness: Witness?
        var written: (place: Witness, header: FrameHeader)?
        if let (bytes, header) = batch.frame.take() {
            witness = takeWitnessAlong(into: &steps)
            precondition(header.extent <= segment.room, "a frame must fit into its segment")
            written = (Witness(header, at: segment.offset), header)
            steps.append(.write(.segment(segment.number), offset: segment.offset, slices: [bytes]))
            if limits.sabotage != .logNotSynced { steps.append(.sync(.segment(segment.number))) }
            if lastFrame?.segment != segment.number {
                steps += StateFile.steps(writing: Witness(header, at: segment.offset), member: member) + [.sync(.state)]
            }
            segment.offset += header.extent
            sequence = header.sequence
        }
        batch.states.clear()
        batch.isWanted = false
        quietSince = nil
        witnessIsDue = false
        idleSince = nil
        isIdle = false
        return start(.batch(frame: written?.place, header: written?.header, witness: witness), steps)
    }

    mutating func start(_ job: LogJob, _ steps: [DiskStep]) -> DiskOperation {
        let id = newID()
        self.job = RunningJob(id: id, job: job, steps: steps)
        return DiskOperation(id: id, lane: .log, steps: steps)
    }

    /// Goes on to the spare segment when a frame that takes so many bytes fits there.
    mutating func goOn(for bytes: Int) -> Bool {
        guard let next = spares.first, next.room >= bytes else { return false }
        spares.removeFirst()
        segment = next
        return true
    }

    /// How many bytes of entries fit into the next frame.
    var roomInFrame: Int { segment.room - Format.frameHeaderBytes }

    mutating func jobEnded(_ result: DiskResult) {
        if case .failed(let error) = result, limits.sabotage != .syncErrorIgnored {
            // A copy-on-write file system needs space even to overwrite. Unlike a sync, a refused write has dropped nothing, and the
            // same bytes can go to the same places later.
            guard error.isFull, error.call == "pwrite" else { return fail(.disk(error)) }
            if limits.sabotage != .refusedWriteSkipped { return refusal = (error, now + limits.spaceRetry) }
        }
        if refusal != nil { refusal = nil }
        guard let job = job.take()?.job else { return }
        switch job {
        case .witness(let witness):
            wasWritten(witness)
        case .batch(let frame, let header, let witness):
            if let witness { wasWritten(witness) }
            if let frame, let header {
                segments.note(header)
                logBytes += header.extent
                lastFrame = frame
            }
            idleSince = now
            quietSince = lastFrame == nil || lastFrame?.sequence == witnessed ? nil : now
            batch.written = batch.number
            batch.number += 1
        }
    }
}
