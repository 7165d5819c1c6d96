/// Columns under headings, as wide as they need to be.
package struct TextTable {
    package enum Alignment { case left, right }

    private let columns: [(heading: String, alignment: Alignment)]
    /// Cells, and a note that spans the rest of the row after the cells that it has.
    private var rows: [(cells: [String], note: String?)] = []

    package init(_ columns: [(String, Alignment)]) { self.columns = columns }

    package mutating func add(_ cells: [String], note: String? = nil) {
        rows.append((cells, note))
    }

    /// The lines, headings first, without blanks at their ends.
    package var lines: [String] {
        let all = [(columns.map(\.heading), nil)] + rows
        let widths = columns.indices.map { column in
            all.map { column < $0.cells.count ? $0.cells[column].count : 0 }.max() ?? 0
        }
        return all.map { row in
            var cells = row.cells.enumerated().map { place, cell in
                Self.padded(cell, to: widths[place], columns[place].alignment)
            }
            if let note = row.note { cells.append(note) }
            return Self.line(cells)
        }
    }

    /// A row without blanks at its end.
    package static func line(_ cells: [String]) -> String {
        String(cells.joined(separator: "  ").reversed().drop { $0 == " " }.reversed())
    }

    /// A terminal gives a character one place, near enough for names and numbers.
    package static func padded(_ cell: String, to width: Int, _ alignment: Alignment) -> String {
        let blanks = String(repeating: " ", count: max(0, width - cell.count))
        return alignment == .left ? cell + blanks : blanks + cell
    }
}
