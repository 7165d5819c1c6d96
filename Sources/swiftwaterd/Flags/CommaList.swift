import ArgumentParser

/// One or more values, separated by commas. Blanks around each are dropped.
struct CommaList<Element: ExpressibleByArgument>: ExpressibleByArgument {
    private(set) var values: [Element] = []

    init?(argument: String) {
        for part in argument.split(separator: ",") {
            var text = part.drop(while: \.isWhitespace)
            while text.last?.isWhitespace == true { text.removeLast() }
            guard !text.isEmpty else { continue }
            guard let value = Element(argument: String(text)) else { return nil }
            values.append(value)
        }
        if values.isEmpty { return nil }
    }
}

extension String {
    var listItems: [String] { CommaList<String>(argument: self)?.values ?? [] }
}
