import Testing
import Wire

@Suite struct LoadWeightTests {
    @Test(
        "A column orders the rows only if it is not negligible",
        arguments: [LoadCounts.Column.leasesGranted, .failedComparisons, .watchBytes, .refused])
    func order(column: LoadCounts.Column) {
        for (amount, leads) in [(UInt64(3), false), (900_000, true)] {
            var (busy, other) = (LoadCounts(), LoadCounts())
            (busy[.requests], busy[.bytesIn], other[.requests], other[.bytesIn], other[column]) = (9_000, 900_000, 3, 300, amount)
            var total = busy
            total += other
            #expect((other.weight(in: total) > busy.weight(in: total)) == leads)
        }
    }
}
