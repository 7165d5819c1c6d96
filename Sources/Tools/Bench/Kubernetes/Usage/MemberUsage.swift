import Client

/// The resources that one member used during the load. A figure that could not be measured is nil.
struct MemberUsage {
    enum Source: String { case proc, metrics }

    /// Sizes are in bytes, and counters start with the process.
    struct Sample {
        var startTime: Double?
        var cpuSeconds: Double
        var memory: Double?
        var anonymous: Double?
        var diskWrites: Double?
    }

    let endpoint: Endpoint
    var source: Source?
    private(set) var cpuSeconds: Double?
    private(set) var peakMemory: Double?
    private(set) var peakAnonymous: Double?
    private(set) var diskWrites: Double?
    /// The member restarted, or missed a sample.
    private(set) var isPartial = false
    private var last: Sample?

    init(_ endpoint: Endpoint) { self.endpoint = endpoint }

    mutating func add(_ sample: Sample?) {
        guard let sample else { return isPartial = true }
        defer { last = sample }
        if let memory = sample.memory { peakMemory = max(peakMemory ?? 0, memory) }
        if let memory = sample.anonymous { peakAnonymous = max(peakAnonymous ?? 0, memory) }
        guard var base = last else { return }
        // etcd derives its start time from the boot time, which can shift by a second.
        if abs((sample.startTime ?? 0) - (base.startTime ?? 0)) > 1.5 || sample.cpuSeconds < base.cpuSeconds {
            (base, isPartial) = (Sample(cpuSeconds: 0, diskWrites: 0), true)
        }
        cpuSeconds = (cpuSeconds ?? 0) + (sample.cpuSeconds - base.cpuSeconds)
        if let now = sample.diskWrites, let before = base.diskWrites { diskWrites = (diskWrites ?? 0) + max(0, now - before) }
    }
}
