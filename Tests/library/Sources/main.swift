import Logging
import Testing

LoggingSystem.bootstrap { _ in SwiftLogNoOpLogHandler() }
await __swiftPMEntryPoint() as Never
