import Base

/// Finds the spans of keys that hold a given key, in O(log n) for each one found. It is an interval tree (Cormen, Leiserson, Rivest and
/// Stein, "Introduction to Algorithms", 14.3): an AVL tree ordered by where spans start, whose nodes know the last end below them.
struct SpanTree: Sendable {
    struct Span: Sendable {
        let start: Bytes
        /// The first key behind the span; nil: there is none.
        let end: Bytes?
        /// Names the span, and orders those with the same bounds.
        let number: UInt64

        /// Negative if its bounds come first, and zero if they are the same.
        fileprivate func order(toStart otherStart: Bytes, end otherEnd: Bytes?) -> Int {
            let byStart = Bytes.order(start, otherStart)
            guard byStart == 0 else { return byStart }
            guard let end, let otherEnd else { return (end == nil ? 1 : 0) - (otherEnd == nil ? 1 : 0) }
            return Bytes.order(end, otherEnd)
        }

        fileprivate func precedes(_ other: Span) -> Bool { (order(toStart: other.start, end: other.end), number) < (0, other.number) }
    }

    private var root: Branch?

    var isEmpty: Bool { root == nil }

    mutating func insert(_ span: Span) { root.insert(span) }

    mutating func remove(_ span: Span) { root.remove(span) }

    /// Of a span with these bounds.
    func number(from start: Bytes, before end: Bytes?) -> UInt64? {
        var next = root
        while let branch = next {
            let order = branch.span.order(toStart: start, end: end)
            guard order != 0 else { return branch.span.number }
            next = order < 0 ? branch.right : branch.left
        }
        return nil
    }

    /// Gives `found` the number of each span that holds `key`. Returns how many spans it looked at.
    func find(_ key: UnsafeRawBufferPointer, _ found: (UInt64) -> Void) -> Int { root.find(key, found) }
}

/// Invariant: a branch is changed only after `unshared` has returned it, so a copy of the tree never sees the change.
private final class Branch: @unchecked Sendable {
    var left: Branch?
    var span: SpanTree.Span
    var right: Branch?
    private(set) var height = 1
    /// Of this span and all below it.
    private(set) var lastEnd: Bytes?

    init(_ left: Branch?, _ span: SpanTree.Span, _ right: Branch?) {
        self.left = left
        self.span = span
        self.right = right
        refresh()
    }

    var first: SpanTree.Span { left?.first ?? span }

    func extend(to end: Bytes?) {
        if lastEnd != nil, end == nil || lastEnd! < end! { lastEnd = end }
    }

    /// Computes `height` and `lastEnd` from the children.
    func refresh() {
        height = 1 + max(left.height, right.height)
        lastEnd = span.end
        if let left { extend(to: left.lastEnd) }
        if let right { extend(to: right.lastEnd) }
    }

    /// Returns the branch that takes this one's place. The heights of `left` and `right` may differ by two.
    func balanced() -> Branch {
        let lean = left.height - right.height
        if lean > 1, let child = left.unshared() {
            return rotateRight(child.right.height > child.left.height ? child.rotateLeft(child.right.unshared()!) : child)
        }
        if lean < -1, let child = right.unshared() {
            return rotateLeft(child.left.height > child.right.height ? child.rotateRight(child.left.unshared()!) : child)
        }
        height = 1 + max(left.height, right.height)
        return self
    }

    /// Puts `child`, the top of the left side, above this branch.
    private func rotateRight(_ child: Branch) -> Branch {
        left = exchange(&child.right, with: self)
        refresh()
        child.refresh()
        return child
    }

    private func rotateLeft(_ child: Branch) -> Branch {
        right = exchange(&child.left, with: self)
        refresh()
        child.refresh()
        return child
    }
}

extension Branch? {
    fileprivate var height: Int { self?.height ?? 0 }

    /// Copies the branch first if another tree has it too.
    fileprivate mutating func unshared() -> Branch? {
        if !isKnownUniquelyReferenced(&self), let shared = self { self = Branch(shared.left, shared.span, shared.right) }
        return self
    }

    fileprivate mutating func insert(_ span: SpanTree.Span) {
        guard let branch = unshared() else {
            self = Branch(nil, span, nil)
            return
        }
        branch.extend(to: span.end)
        if span.precedes(branch.span) { branch.left.insert(span) } else { branch.right.insert(span) }
        self = branch.balanced()
    }

    fileprivate mutating func remove(_ span: SpanTree.Span) {
        guard let branch = unshared() else { return }
        if span.precedes(branch.span) {
            branch.left.remove(span)
        } else if branch.span.precedes(span) {
            branch.right.remove(span)
        } else if let next = branch.right?.first {
            branch.span = next
            branch.right.remove(next)
        } else {
            self = branch.left
            return
        }
        branch.refresh()
        self = branch.balanced()
    }

    fileprivate func find(_ key: UnsafeRawBufferPointer, _ found: (UInt64) -> Void) -> Int {
        func isBefore(_ bound: Bytes?) -> Bool { bound?.withUnsafeBytes { Bytes.order(key, $0) < 0 } ?? true }
        var (next, looks) = (self, 0)
        while let branch = next {
            looks += 1
            if isBefore(branch.span.start) {
                next = branch.left
                continue
            }
            guard isBefore(branch.lastEnd) else { break }
            if isBefore(branch.span.end) { found(branch.span.number) }
            if let left = branch.left, isBefore(left.lastEnd) { looks += branch.left.find(key, found) }
            next = branch.right
        }
        return looks
    }
}
