@_spi(Sabotage) import Base
import Consensus
@_spi(Sabotage) import Start

/// A voter of a converted cluster gets etcd's files back, and so forgets its log. Checks what `DownloadChoice` lets it vote for.
enum DownloadRun {
    static func violation(seed: UInt64, sabotage: Sabotage?) -> String? {
        var random = SplitMix64(seed: seed)
        let voters = (0..<3 + Int(random.next(below: 3))).map(EtcdModel.id)
        let configuration = Configuration(members: voters.map { Configuration.Member(id: $0, name: "\($0)", address: "\($0):1") })
        let ends = voters.map { _ in LogPosition(index: Index(1 + random.next(below: 9)), term: 2) }
        let committed = ends.sorted(by: >)[configuration.quorum - 1]
        let leader = random.next(below: 2) == 0 ? ends.firstIndex { $0 == ends.max() } : nil
        let offers = voters.indices.dropFirst().filter { _ in random.next(below: 3) > 0 }.map { place in
            let holdings = Holdings(
                place == leader ? .leading : .following, term: 2, committed: 1,
                configuration: PlacedConfiguration(index: 1, configuration: configuration), snapshots: [ends[place]], stretches: [])
            return (member: voters[place], holdings: holdings)
        }
        var choice = DownloadChoice(member: voters[0])
        choice.sabotage = sabotage
        guard let state = choice.decide(offers, unconverted: [])?.state else {
            return offers.count == voters.count - 1 ? "n1 waits to download although every voter has answered" : nil
        }
        return state.lostThrough < committed ? "n1 converts again, and may vote for a log without entry \(committed.index)" : nil
    }
}
