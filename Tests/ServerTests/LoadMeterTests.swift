import Base
import Keyspace
import Logging
import Testing
import Wire

@testable import Server

@Suite struct LoadMeterTests {
    private let meter = LoadMeter(now: .zero)
    private let record = CallRecord()
    private let method = LoadName("Put" as Bytes)

    private func request(_ key: String, by client: UInt64 = 0, failed: UInt64 = 0) {
        record.open(method, clientKey: client) { Bytes(utf8: "c\(client)") }
        record.note(.key(Bytes(utf8: key)))
        record.counts[.failedComparisons] = failed
        meter.count(record, time: .zero)
    }

    @Test("a million prefixes and clients do not grow the tables, or hide the few that matter")
    func fixedMemory() {
        for number in 0..<UInt64(1_000_000) {
            request(number % 4 == 0 ? "/tenants/\(number)/k" : "/\(number)/k", by: number + 10)
            if number % 20 == 0 { request("/hot/k") }
            if number % 25 == 0 { request("/contended/k", by: 1, failed: 1) }
        }
        let periods = meter.periods(within: 60, at: .zero)
        #expect(periods[0].rows.values.allSatisfy { $0.count < LoadTable.capacity })
        let report = LoadReport(of: periods)
        #expect(report.total[.requests] == 1_090_000)
        #expect(report.rows[.prefix]?.prefix(3).map(\.name) == ["/contended/", "/tenants/", "/hot/"])
        #expect(report.rows[.client]?.prefix(2).map { $0.counts[.requests] } == [40_000, 50_000])
    }

    @Test("the only failed comparison among many requests does not decide the order")
    func negligibleColumn() {
        for number in 0..<1_000 { request(number % 3 == 0 ? "/second/k" : "/first/k") }
        request("/rare/k", failed: 1)
        #expect(LoadReport(of: meter.periods(within: 60, at: .zero)).rows[.prefix]?.map(\.name) == ["/first/", "/second/", "/rare/"])
    }

    @Test("the last 15 minutes are kept")
    func window() {
        for second in 1...UInt64(2_000) {
            request("k")
            meter.advance(to: .zero + .seconds(second))
        }
        let counts = [1, 0, 900, .max].map { LoadReport(of: meter.periods(within: $0, at: .zero + .seconds(2_000))).total[.requests] }
        #expect(counts == [10, 60, 900, 900])
    }

    @Test("a request counts under the folder that holds all its keys")
    func prefixes() {
        let cases: [(KeyRange, Bytes)] = [
            (.key("/registry/pods/shop/web"), "/registry/pods/"), (.key("/registry/a.io/cats/shop/tom"), "/registry/a.io/cats/"),
            (.span(from: "/registry/pods/shop/web", before: "/registry/pods0"), "/registry/pods/"), (.prefix("/registry/"), "/registry/"),
            (.span(from: "/a/b/c", before: "/a/x"), "/a/"), (.span(from: [0], before: nil), ""), (.prefix("/"), "/"),
            (.key("app/color"), "app/"), (.key("user:ada"), "user:"), (.key("job0042"), "job"), (.key("greeting"), "greeting"),
        ]
        for (keys, prefix) in cases {
            record.open(method, clientKey: 0) { "c" }
            record.note(keys)
            #expect(record.prefix.map { Bytes(copying: $0) } == prefix && LoadPrefix.name(of: keys).text == prefix && record.keys == keys)
        }
    }

    @Test("a write's disk time is the running sync and its own, however busy the disk is afterwards")
    func whereTheTimeWent() {
        func at(_ ms: UInt64) -> Instant { .zero + .milliseconds(ms) }
        var log = SlowLog(SlowThresholds(), log: Logger(label: "test"))
        for ms in stride(from: UInt64(90), to: 900, by: 30) { log.noteDisk(syncingSince: at(ms), at: at(ms)) }
        let timing = CallRecord.Timing(
            submitted: at(20), answered: at(807), waited: .milliseconds(700), applied: .milliseconds(7), writeBegan: at(100))
        let parts = log.parts(of: at(10)..<at(830), timing).mapValues(\.milliseconds)
        #expect(parts == ["took": 820, "queue": 90, "disk": 50, "quorum": 650, "apply": 7, "sending": 23])
    }
}
