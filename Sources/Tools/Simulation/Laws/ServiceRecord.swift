/// What clients got from each member during a `Trial`.
struct ServiceRecord {
    enum Service: Int, CaseIterable { case read, renewal, write }

    struct Period {
        /// Requests that succeeded, by the member's place in the trial and then by `Service`.
        var answers: [[Int]]
        /// How often a leader dropped history because some member was short of memory.
        var forcedCompactions = 0

        init(members: Int) { answers = Array(repeating: Service.allCases.map { _ in 0 }, count: members) }

        /// Where this period had less than half of the other's service. A few answers more or less are chance.
        func shortfall(from other: Period, at places: [Int], of services: [Service] = Service.allCases) -> String? {
            for place in places {
                for service in services {
                    let own = answers[place][service.rawValue]
                    let theirs = other.answers[place][service.rawValue]
                    if 2 * own + 2 < theirs { return "member \(place) answers \(own) \(service)s instead of \(theirs)" }
                }
            }
            return forcedCompactions > 0 && other.forcedCompactions == 0 ? "the leader drops history" : nil
        }
    }

    /// Once the illnesses have settled, and once the healing has.
    var periods: [Period] = []
    var isMeasuring = false
    /// The members by their places; empty before the onset.
    var places: [Machine] = []
    /// For each machine, when it last answered a read or said that it is not ready.
    var excusedAt: [UInt64]
    /// The numbers of the faults that make each place sick.
    var faults: [[Int]] = []
}
