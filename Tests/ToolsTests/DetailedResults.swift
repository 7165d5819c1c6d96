import Client

// Client exports frozen types under these names. The command line prints the detailed ones.
typealias OperationResult = DetailedResult
typealias TransactionAnswer = DetailedAnswer
