import ArgumentParser
import Base

/// One or more values, separated by commas. Blanks around each are dropped.
struct CommaList<Element: ExpressibleByArgument>: ExpressibleByArgument {
    private(set) var values: [Element] = []

    init?(argument: String) {
        for text in argument.split(separator: ",").map(\.trimmed) where !text.isEmpty {
            guard let value = Element(argument: text) else { return nil }
            values.append(value)
        }
        if values.isEmpty { return nil }
    }
}

extension String {
    var listItems: [String] { CommaList<String>(argument: self)?.values ?? [] }
}
