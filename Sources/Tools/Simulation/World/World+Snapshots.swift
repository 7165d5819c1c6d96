import Base
import Consensus
import Node
import Replica

// What befalls snapshots: they are broken off on their way.
extension World {
    /// A piece arrives: some snapshots are broken off here. Whether it was this one's connection.
    func breaksOff(connection: Int, _ receiver: Machine) -> Bool {
        guard let place = installationEnds.firstIndex(where: { $0.receiver == receiver.number && !$0.end.manner.isLate })
        else { return false }
        installationEnds[place].end.afterPieces -= 1
        guard installationEnds[place].end.afterPieces <= 0 else { return false }
        let end = installationEnds.remove(at: place).end
        hash.fold(now, 10 << 8 | receiver.number, UInt64(connection))
        note(receiver.number, turningPoint: true, "snapshot: \(end.manner.words)")
        switch end.manner {
        case .connectionBreaks: breakConnection(connection)
        case .senderDies(let power): crash(members[connections[connection].from - 1], power, down: .milliseconds(400))
        case .receiverDies(let power, let effects):
            receiver.plannedCrash = (effects, power, .milliseconds(300), false)
            return false
        case .receiverDiesWithIt: preconditionFailure("it waits for no piece")
        }
        return true
    }

    /// A snapshot of another member has its name.
    func snapshotIsNamed(_ receiver: Machine) {
        guard receiver.process?.node.replica.isInstalling == true,
            let place = installationEnds.firstIndex(where: { $0.receiver == receiver.number && $0.end.manner.isLate }),
            case .receiverDiesWithIt(let power, let effects) = installationEnds[place].end.manner
        else { return }
        installationEnds.remove(at: place)
        receiver.plannedCrash = (effects, power, .milliseconds(300), false)
    }
}

extension Fault.InstallationEnd.Manner {
    /// Whether it comes when all pieces are in.
    fileprivate var isLate: Bool { if case .receiverDiesWithIt = self { true } else { false } }
}
