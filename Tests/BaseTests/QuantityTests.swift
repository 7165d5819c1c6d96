import Base
import Testing

@Suite("Sizes and durations")
struct QuantityTests {
    private func duration(_ text: String, bareSeconds: Bool = true) -> Result<UInt64, QuantityError> {
        Result { () throws(QuantityError) in
            try Interval(parsing: text, in: .zero...Interval.days(200_000), bareSeconds: bareSeconds).nanoseconds
        }
    }

    private func size(_ text: String) -> Result<Int, QuantityError> { Result { () throws(QuantityError) in try Sizes.parse(text) } }

    @Test("Durations are read with their units, and printed in the largest one that divides them")
    func durations() {
        let known: [(String, UInt64, String)] = [
            ("0", 0, "0s"), ("90", 90_000, "90s"), ("1h30m", 5_400_000, "90m"), ("1.5S", 1_500, "1500ms"), (".5m", 30_000, "30s"),
            ("500MS", 500, "500ms"), ("24h", 86_400_000, "1d"), ("2000\u{b5}s", 2, "2ms"), ("2000\u{3bc}s", 2, "2ms"),
        ]
        for (text, ms, printed) in known {
            #expect(duration(text) == .success(ms * 1_000_000), "\(text)")
            #expect(Interval.milliseconds(ms).text == printed)
        }
    }

    @Test("A refusal names its cause")
    func refusals() {
        for text in ["", ".", "s", "1m30", "-1s", "+1s", "1.2.3s", "5 s", "5sec", "nan", "1e3s", "٣s", "1\u{20e3}s"] {
            #expect(duration(text) == .failure(.notADuration), "\(text)")
        }
        for text in ["", "GiB", "-1", "1e3", "1.2.3MB", "1GiBB", "1GB ", "1PB", "٣", "1\u{20e3}"] {
            #expect(size(text) == .failure(.notASize), "\(text)")
        }
        for text in ["6M", "1.5M", "1M2d"] { #expect(duration(text) == .failure(.months)) }
        for text in ["1.5ns", "0.0009us"] { #expect(duration(text) == .failure(.fraction(of: "nanoseconds"))) }
        for text in ["1.5", "0.5B", "0.0009kB"] { #expect(size(text) == .failure(.fraction(of: "bytes"))) }
        for text in ["200001d", "99999999999999999999999s", "200000d200000d"] {
            #expect(duration(text) == .failure(.outOfRange(least: "0s", most: "200000d")))
        }
        for text in ["8388608TiB", "99999999999TiB", "99999999999999999999999"] {
            #expect(size(text) == .failure(.outOfRange(least: "0", most: "\(Int.max) bytes")))
        }
        #expect(duration("60", bareSeconds: false) == .failure(.noUnit))
        #expect(duration("0", bareSeconds: false) == .success(0))
    }

    @Test("What is printed reads back as the same value")
    func roundTrips() {
        var random = SplitMix64(seed: 1)
        let factors: [UInt64] = [1, 1_000, 1_024, 1 << 20, 1_000_000, 1 << 30, 1_000_000_000, 1 << 40, 60_000_000_000, 86_400_000_000_000]
        for round in 0..<1_000 {
            let factor = factors[round % factors.count]
            let number = (random.next(below: UInt64(Int.max) / factor) >> random.next(below: 40)) * factor
            #expect(size(Sizes.short(number)) == .success(Int(number)))
            #expect(duration(Interval(nanoseconds: number).text, bareSeconds: false) == .success(number))
        }
    }

    /// A number with a fraction, and its product with `scale` by 128-bit arithmetic. Nil for a fraction of the smallest unit.
    private func number(times scale: UInt128, _ random: inout SplitMix64) -> (text: String, product: UInt128?) {
        let whole = random.next() >> random.next(below: 80)
        let places = Int(random.next(below: 5))
        let divisor = (0..<places).reduce(UInt64(1)) { power, _ in power * 10 }
        let fraction = random.next(below: divisor)
        let text = "\(whole)" + (places == 0 ? "" : "." + String(divisor + fraction).dropFirst())
        let scaled = (UInt128(whole) * UInt128(divisor) + UInt128(fraction)) * scale
        guard fraction == 0 || (scale > 1 && scaled >= UInt128(divisor)) else { return (text, nil) }
        return (text, (2 * scaled + UInt128(divisor)) / (2 * UInt128(divisor)))
    }

    @Test("Random sizes and durations agree with exact arithmetic")
    func reference() {
        var random = SplitMix64(seed: 2)
        let sizes: [(String, UInt128)] = [
            ("", 1), ("B", 1), ("k", 1_000), ("Ki", 1 << 10), ("MB", 1_000_000), (" MiB", 1 << 20), ("G", 1_000_000_000), ("gib", 1 << 30),
            ("TB", 1_000_000_000_000), ("Ti", 1 << 40),
        ]
        let durations: [(String, UInt128)] = [
            ("ns", 1), ("us", 1_000), ("ms", 1_000_000), ("s", 1_000_000_000), ("m", 60_000_000_000), ("h", 3_600_000_000_000),
            ("d", 86_400_000_000_000),
        ]
        for round in 0..<2_000 {
            let (unit, scale) = sizes[round % sizes.count]
            let (digits, bytes) = number(times: scale, &random)
            #expect((try? size(digits + unit).get()) == bytes.flatMap { Int(exactly: $0) }, "\(digits + unit)")

            var text = ""
            var total: UInt128? = 0
            for _ in 0...random.next(below: 2) {
                let (unit, scale) = durations[Int(random.next(below: 7))]
                let (digits, part) = number(times: scale, &random)
                text += digits + unit
                total = total.flatMap { sum in part.map { sum + $0 } }
            }
            let expected = total.flatMap { $0 <= 200_000 * durations[6].1 ? UInt64($0) : nil }
            #expect((try? duration(text).get()) == expected, "\(text)")
        }
    }
}
