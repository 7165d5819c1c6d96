import Console

// EventLoop, ArgumentParser and Keyspace have types of the same names.
package typealias Durations = Console.Durations
package typealias ExitCode = Console.ExitCode
package typealias Failure = Console.Failure
