/// A Linux control group that limits this process.
package struct ControlGroup {
    /// Ends in a slash.
    package let directory: String
    /// It belongs to version 2 of the hierarchy.
    package let isUnified: Bool

    /// This process's groups and their ancestors.
    package static func all(for controller: Substring, reading lines: (String) -> [String]) -> [ControlGroup] {
        var groups: [ControlGroup] = []
        for line in lines("/proc/self/cgroup") {
            let fields = line.utf8.split(separator: UInt8(ascii: ":"), maxSplits: 2, omittingEmptySubsequences: false).map(Substring.init)
            guard fields.count == 3, fields[1].isEmpty || fields[1].split(separator: ",").contains(controller) else { continue }
            var directory = fields[1].isEmpty ? "/sys/fs/cgroup" : "/sys/fs/cgroup/\(controller)"
            for step in [Substring()] + fields[2].split(separator: "/") {
                directory += "\(step)/"
                groups.append(ControlGroup(directory: directory, isUnified: fields[1].isEmpty))
            }
        }
        return groups
    }
}
