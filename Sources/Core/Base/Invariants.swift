/// Finds the first of a part's invariants that does not hold. The simulator and debug builds ask after each step; a release never does,
/// so a wrong invariant cannot stop a member.
package struct Invariants {
    package private(set) var broken: String?

    package init() {}

    /// `otherwise` says what is wrong.
    package mutating func expect(_ holds: Bool, otherwise problem: @autoclosure () -> String) {
        if !holds, broken == nil { broken = problem() }
    }
}
