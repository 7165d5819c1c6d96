import Base
import Keyspace
import Node
import Replica

import enum Keyspace.Operation

/// Replaces a few large values with similar ones, which the log and the history hold as deltas. The checks of the past and of watches judge them.
struct Editor {
    /// With its key, each value is too large to be copied into the history.
    private static let keys = (0..<3).map { Bytes(utf8: "p\($0)" + String(repeating: "-", count: 128)) }

    private var dice: SplitMix64
    private var values: [[UInt8]] = Array(repeating: [], count: keys.count)

    init(seed: UInt64) { dice = SplitMix64(seed: seed ^ 0xed17) }

    mutating func below(_ bound: Int) -> Int { Int(dice.next(below: UInt64(bound))) }

    mutating func nextWrite(to member: Machine) -> Request.Body { .write(nextCommand(to: member).encode(), session: 0, sequence: 0) }

    private mutating func nextCommand(to member: Machine) -> Command {
        let place = below(Self.keys.count)
        let key = Self.keys[place]
        if values[place].isEmpty || below(30) == 0 { values[place] = letters(450) }
        let start = below(values[place].count - 16)
        values[place].replaceSubrange(start..<start + below(16), with: letters(values[place].count < 450 ? 12 : 4))
        let set = Operation.set(key: key, value: .data(Bytes(values[place])))
        // The member may lag, or have proposed a later change.
        let isUnchanged = Condition(.key(key), .equal, .modified(member.process?.node.replica.entry(of: key)?.modified ?? 0))
        return switch below(48) {
        case 0: .single(.delete(key: key))
        case 1: .single(.append(key: key, suffix: "+"))
        case 2: .transaction([.delete(key: key), set])
        case 3..<8: .transaction([set, .strlen(key: key)])
        case 8..<18: .single(set)
        case 18..<30: .transaction(Transaction(if: [isUnchanged], [set]))
        default: .transaction(Transaction(if: [isUnchanged], [set], otherwise: [.get(key: key)]))
        }
    }

    private mutating func letters(_ count: Int) -> [UInt8] { (0..<count).map { _ in UInt8(ascii: "a") + UInt8(below(26)) } }
}

extension World {
    func edit(_ editor: Editor) {
        guard !clients.haveStopped else { return }
        var editor = editor
        let member = members[editor.below(members.count)]
        let write = editor.nextWrite(to: member)
        if member.isUp, member.process != nil { ask(member, write, for: .nobody, until: member.clock.instant(at: now) + .seconds(1)) }
        later(.milliseconds(UInt64(20 + editor.below(isCalm ? 1_000 : 200)))) { [unowned self, editor] in edit(editor) }
    }
}
