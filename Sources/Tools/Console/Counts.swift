/// 1,234,567
package func grouped(_ number: UInt64) -> String {
    var result = ""
    for (place, digit) in String(number).reversed().enumerated() {
        if place > 0, place % 3 == 0 { result.append(",") }
        result.append(digit)
    }
    return String(result.reversed())
}

/// "1 key", "2,500 keys".
package func countedKeys(_ count: Int) -> String { count == 1 ? "1 key" : "\(grouped(UInt64(count))) keys" }

package func countedJobs(_ count: Int) -> String { count == 1 ? "1 job" : "\(grouped(UInt64(count))) jobs" }
