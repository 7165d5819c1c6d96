import Console

// EventLoop, ArgumentParser and Keyspace have types of the same names.
typealias Durations = Console.Durations
typealias ExitCode = Console.ExitCode
typealias Failure = Console.Failure
