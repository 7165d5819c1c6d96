import EventLoop
import HTTP
import Server

/// Answers `/metrics`. Scrapes bypass the scheduler, because they matter most under overload; those that arrive together share one page.
final class Scrapes {
    private let telemetry: Telemetry
    private let http: HTTPServer
    private var waiting: [ObjectIdentifier: JSONExchange] = [:]
    private var isRunning = false

    init(_ telemetry: Telemetry, _ http: HTTPServer) { (self.telemetry, self.http) = (telemetry, http) }

    func answer(_ exchange: JSONExchange) {
        let id = ObjectIdentifier(exchange)
        waiting[id] = exchange
        exchange.onCancel = { self.waiting[id] = nil }
        run()
    }

    /// The loop only copies its figures. A thread that may block reads the rest, and writes the text.
    private func run() {
        guard !isRunning, !waiting.isEmpty else { return }
        let served = exchange(&waiting, with: [:]).values
        let metrics = Metrics(telemetry, http, scrapes: served.count)
        func respond(_ reply: Reply) {
            isRunning = false
            for exchange in served { exchange.respond(reply) }
            run()
        }
        isRunning = http.loop.work({ Metrics.reply(metrics.text()) }, then: respond)
        if !isRunning { respond(Reply.text(503, "the worker pool is full\n").retriable) }
    }
}
