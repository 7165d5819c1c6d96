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

    mutating func insert(_ span: Span) { root = root.inserting(span) }

    mutating func remove(_ span: Span) { root = root.removing(span) }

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

private final class Branch: Sendable {
    let left: Branch?
    let span: SpanTree.Span
    let right: Branch?
    let height: Int
    /// Of this span and all below it.
    let lastEnd: Bytes?

    init(_ left: Branch?, _ span: SpanTree.Span, _ right: Branch?) {
        (self.left, self.span, self.right) = (left, span, right)
        height = 1 + max(left.height, right.height)
        func later(_ end: Bytes?, _ child: Branch?) -> Bytes? {
            guard let child else { return end }
            guard let end, let other = child.lastEnd else { return nil }
            return max(end, other)
        }
        lastEnd = later(later(span.end, left), right)
    }

    /// The heights of `left` and `right` may differ by two.
    static func balanced(_ left: Branch?, _ span: SpanTree.Span, _ right: Branch?) -> Branch {
        if let left, left.height > right.height + 1 {
            guard let inner = left.right, inner.height > left.left.height else {
                return Branch(left.left, left.span, Branch(left.right, span, right))
            }
            return Branch(Branch(left.left, left.span, inner.left), inner.span, Branch(inner.right, span, right))
        }
        if let right, right.height > left.height + 1 {
            guard let inner = right.left, inner.height > right.right.height else {
                return Branch(Branch(left, span, right.left), right.span, right.right)
            }
            return Branch(Branch(left, span, inner.left), inner.span, Branch(inner.right, right.span, right.right))
        }
        return Branch(left, span, right)
    }

    var first: SpanTree.Span { left?.first ?? span }
}

extension Branch? {
    fileprivate var height: Int { self?.height ?? 0 }

    fileprivate func inserting(_ span: SpanTree.Span) -> Branch {
        guard let self else { return Branch(nil, span, nil) }
        if span.precedes(self.span) { return .balanced(self.left.inserting(span), self.span, self.right) }
        return .balanced(self.left, self.span, self.right.inserting(span))
    }

    fileprivate func removing(_ span: SpanTree.Span) -> Branch? {
        guard let self else { return nil }
        if span.precedes(self.span) { return .balanced(self.left.removing(span), self.span, self.right) }
        if self.span.precedes(span) { return .balanced(self.left, self.span, self.right.removing(span)) }
        guard let next = self.right?.first else { return self.left }
        return .balanced(self.left, next, self.right.removing(next))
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
