import Base

// Clients beside those whose history is judged: who watch keys, who hold leases and locks, and who ask for the past.
extension World {
    func beginSideWork() {
        for number in watchClients.indices { queue.add(.watcher, at: 1_000_000_000, number: number) }
        for number in contenders.indices { queue.add(.contender, at: 1_000_000_000, number: number) }
        for number in holders.indices { queue.add(.holder, at: 1_000_000_000, number: number) }
        queue.add(.past, at: 2_000_000_000)
        if plan.workload.hasEditor { later(.seconds(1)) { [unowned self] in edit(Editor(seed: plan.seed)) } }
        if plan.quotas != nil { queue.add(.bulk, at: 2_000_000_000 / plan.workload.sidePace) }
        for round: UInt64 in 0..<40 where plan.beginsFull {
            later(.milliseconds(700 + 10 * round)) { [unowned self] in actInBulk(fills: true) }
        }
    }

    /// One of them does what is next, and will again. Near the end only watchers go on, who must hear of everything.
    func actBeside(_ event: EventQueue.Event) {
        guard !clients.haveStopped || event.kind == .watcher else { return }
        let number = Int(event.number)
        var pause: UInt64 = 1_000_000_000
        switch event.kind {
        case .watcher:
            act(watchClients[number])
            if isCalm || watchClients[number].isEtcd { pause /= 4 }
        case .contender: act(contenders[number])
        case .holder:
            act(holder: number)
            pause = plan.ailment == nil ? pause * 2 : pause / 4
        case .bulk:
            actInBulk()
            if plan.hasLittleMemory { actOnMemory() }
        default:
            actOnPast()
            pause *= 4
        }
        if !isCalm { pause /= plan.workload.sidePace }
        queue.add(event.kind, at: now + pause / 2 + sideDice.next(below: pause), number: number)
    }
}
