import Base

/// Builds one B+tree bottom-up from ascending records. It holds one unfinished page for each level.
struct BoltTree {
    private struct Branch {
        var children: [(key: Bytes, page: UInt64)] = []
        var size = BoltFormat.pageHeadBytes

        mutating func append(_ child: (key: Bytes, page: UInt64)) {
            children.append(child)
            size += BoltFormat.elementBytes + child.key.count
        }
    }

    private let holdsBuckets: Bool
    private var leaf: [BoltRecord] = []
    private var leafSize = BoltFormat.pageHeadBytes
    /// The lowest level first.
    private var branches: [Branch] = []

    init(holdsBuckets: Bool = false) { self.holdsBuckets = holdsBuckets }

    mutating func add(_ record: BoltRecord, to pages: inout BoltPages) {
        // etcd's quota counts padding too, so a leaf grows by overflow pages until little of it is padding.
        let padding = -leafSize & (BoltFormat.pageBytes - 1)
        if record.size > padding, padding <= leafSize / 8 { closeLeaf(&pages) }
        leaf.append(record)
        leafSize += record.size
    }

    /// Returns the number of the root page.
    consuming func finish(_ pages: inout BoltPages) -> UInt64 {
        closeLeaf(&pages)
        var level = 0
        while branches[level].children.count > 1 {
            closeBranch(level, &pages)
            level += 1
        }
        return branches[level].children[0].page
    }

    private mutating func closeLeaf(_ pages: inout BoltPages) {
        let page = pages.addLeaf(leaf, holdsBuckets: holdsBuckets)
        link(leaf.first?.key ?? Bytes(), page, level: 0, &pages)
        leaf.removeAll(keepingCapacity: true)
        leafSize = BoltFormat.pageHeadBytes
    }

    private mutating func closeBranch(_ level: Int, _ pages: inout BoltPages) {
        let children = branches[level].children
        branches[level] = Branch()
        link(children[0].key, pages.addBranch(children), level: level + 1, &pages)
    }

    private mutating func link(_ key: Bytes, _ page: UInt64, level: Int, _ pages: inout BoltPages) {
        if level == branches.count { branches.append(Branch()) }
        if branches[level].children.count > 2, branches[level].size + BoltFormat.elementBytes + key.count > BoltFormat.pageBytes {
            // bbolt panics when it rebalances below a branch with one child, so the next branch starts with two.
            let last = branches[level].children.removeLast()
            closeBranch(level, &pages)
            branches[level].append(last)
        }
        branches[level].append((key, page))
    }
}
