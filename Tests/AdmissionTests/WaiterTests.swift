import Admission
import Base
import Testing

@Suite("Every account, with more waiters than room")
struct WaiterTests {
    private static let room = 1_000
    private static let calls = 400

    /// One account and its queue, with a loop that runs jobs in order.
    private final class Rig {
        let ledger: Ledger
        private(set) var queue: LedgerQueue!
        var jobs: [() -> Void] = []

        init(_ account: Ledger.Account) {
            ledger = Ledger(limits: [account: WaiterTests.room])
            queue = LedgerQueue(for: account, in: ledger) { [unowned self] queue in jobs.append { queue.wake(at: .zero) } }
        }

        /// No time passes, so no deadline can end a wait.
        func run() {
            for _ in 0..<10_000 { for job in exchange(&jobs, with: []) { job() } }
            #expect(jobs.isEmpty, "the waiters wake each other forever")
        }
    }

    private func flow(_ call: Int) -> Flow { Flow(tenant: UInt64(call % 3), connection: UInt64(call % 7)) }

    @Test("Calls that hold part of the account while they wait all finish", arguments: Ledger.Account.allCases, [16, 999, 5_000])
    func holders(account: Ledger.Account, held: Int) {
        let rig = Rig(account)
        var finished = 0
        // As a listing does: it asks for room, and asks again when its turn comes.
        func advance(_ share: LedgerShare, _ call: Int, slices: Int) {
            guard share.hasRoom else {
                return share.whenRoom(for: flow(call)) { rig.jobs.append { advance(share, call, slices: slices) } }
            }
            guard slices == 0 else { return rig.jobs.append { advance(share, call, slices: slices - 1) } }
            share.end()
            finished += 1
        }
        for call in 0..<Self.calls {
            let share = LedgerShare(in: rig.queue)
            share.bytes = held
            advance(share, call, slices: 3)
        }
        rig.run()
        #expect(finished == Self.calls && rig.ledger.used(account) == 0)
    }

    @Test("Calls that reserve before they hold all finish", arguments: Ledger.Account.allCases, [16, 999, 5_000])
    func reservations(account: Ledger.Account, bytes: Int) {
        let rig = Rig(account)
        var tickets: [LedgerQueue.Ticket] = []
        var finished = 0
        for call in 0..<Self.calls {
            func proceed() {
                #expect(rig.ledger.used(account) <= max(Self.room, bytes))
                finished += 1
                rig.jobs.append { rig.queue.end(tickets[call]) }
            }
            tickets.append(rig.queue.reserve(bytes, for: flow(call), at: .zero, resume: proceed))
            if tickets[call].state == .granted { proceed() }
        }
        rig.run()
        #expect(finished == Self.calls && rig.ledger.used(account) == 0)
    }

    @Test("Calls that cannot wait are refused, and leave nothing behind", arguments: Ledger.Account.allCases)
    func refusals(account: Ledger.Account) {
        let ledger = Ledger(limits: [account: Self.room])
        let admitted = (0..<Self.calls).filter { ledger.take(account, 16, for: flow($0)) }
        #expect(admitted.count >= Self.room / 16 && ledger.used(account) <= Self.room + Self.room / 5)
        #expect(ledger.refusals(account) == UInt64(Self.calls - admitted.count))
        for call in admitted { ledger.release(account, 16, for: flow(call)) }
        #expect(Ledger.Account.allCases.allSatisfy { ledger.used($0) == 0 })
    }
}
