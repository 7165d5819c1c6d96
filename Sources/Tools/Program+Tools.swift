import Bench
import CLI
import Glibc
import Lab
import Migrate

extension Program {
    /// The program with all of its commands.
    package init(environment: @escaping @Sendable (String) -> String? = { getenv($0).map { String(cString: $0) } }) {
        self.init(tools: [benchTools, labTools, migrateTools], environment: environment)
    }
}
