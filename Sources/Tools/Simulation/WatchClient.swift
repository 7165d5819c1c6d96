import Base
import Keyspace
import Replica
import Watch

/// A client with one stream of watches, and the member's end of that stream. A native stream has one watch. An etcd stream has several,
/// which get revisions whole.
final class WatchClient {
    struct Watch {
        var checker: Watcher
        var takesFragments = false
        /// Nil while it is not on the stream.
        var feed: WatchFeed?
        var wantsProgress = false
        /// The member has handed over all its changes through `revision`. `place`: where the chronicle may have the next one.
        var given: (revision: UInt64, place: Int) = (0, 0)
        /// The client has been told that it was created.
        var isCreated = false
    }

    enum Message {
        case created(WatchID)
        /// For the one watcher that it names, or for all if it `isCommon`.
        case news(WatchNews, isFragment: Bool = false)
    }

    let number: Int
    let isEtcd: Bool
    /// How many messages the transport takes before the client reads.
    let window: Int
    var dice: SplitMix64
    var watches: [Watch] = []

    /// The member that it hears; 0: none.
    var member = 0
    /// Counts its streams. What comes late for an earlier one is not heard.
    var call = 0
    var stream = WatchStream()
    var backlog: WatchBacklog<WatchNews, Message>
    var room = 0
    var isBusy = false
    var isFlowScheduled = false
    /// The first pieces or fragments of a response.
    var partial: WatchNews?
    var heardAt: UInt64 = 0
    /// The largest revision that anybody had seen when it asked for the present.
    var floor: UInt64 = 0

    init(number: Int, _ plan: Plan) {
        (self.number, isEtcd, backlog) = (number, number >= 2, WatchBacklog(plan.replicaLimits.watch))
        dice = SplitMix64(seed: Stream.watchers.seed(of: plan.seed, number))
        window = [1, 4, 1_000][Int(dice.next(below: isEtcd ? 2 : 3))]
        let keys: [KeyRange] = [
            .prefix("h"), .key("h1"), .prefix("s"), .prefix("c1"), .span(from: "c", before: "h3"), .prefix("b"), .prefix("b"), .prefix(""),
        ]
        for _ in 0..<(isEtcd ? 3 : 1) {
            let only: KeyChange.Kind? = [nil, nil, nil, .set, .delete][Int(dice.next(below: 5))]
            let request = WatchRequest(
                keys[Int(dice.next(below: UInt64(keys.count)))], wantsBefore: dice.next(below: 2) == 0, only: only, isWhole: isEtcd)
            watches.append(Watch(checker: Watcher(request), takesFragments: isEtcd && dice.next(below: 2) == 0))
        }
    }

    var feeds: [WatchFeed] { watches.compactMap(\.feed) }

    func place(of id: WatchID) -> Int? { watches.firstIndex { $0.feed?.id == id } }
}
