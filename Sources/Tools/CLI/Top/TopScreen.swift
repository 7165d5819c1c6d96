import Base
import Client
import Console
import EventLoop
import Files
import Glibc
import Synchronization
import Wire

/// The live `top`: it redraws the terminal, and takes single keys.
final class TopScreen: Sendable {
    private struct State {
        var view: TopView
        var load: Result<ClusterLoad, ClientError>?
        var isOver = false
    }

    private static let refresh = Interval.seconds(2)
    private static let windows: [UInt64] = [10, 60, 300, 900]
    private static let help = "1-9 sort  0 heaviest  c clients  p prefixes  m methods  a all  w window  q quit"

    private let client: Client
    private let state: Mutex<State>

    init(_ client: Client, _ view: TopView) {
        self.client = client
        state = Mutex(State(view: view))
    }

    func run() -> Printed {
        defer { blocking { await self.client.close() } }
        if case .failure(let error) = StatusLine.during("waiting for the cluster", { blocking { await self.fetch() } }) {
            return Runner(client: client, style: .plain, write: writeAll).printed(error)
        }
        let interrupts = Interrupts([SIGINT, SIGTERM, SIGHUP, SIGQUIT]) { _ in self.state.withLock { $0.isOver = true } }
        let fetching = Task.detached {
            while !Task.isCancelled {
                await sleep(Self.refresh)
                _ = await self.fetch()
            }
        }
        withRawTerminal(interact)
        fetching.cancel()
        interrupts.end()
        return Printed()
    }

    private func fetch() async -> Result<ClusterLoad, ClientError> {
        let load: Result<ClusterLoad, ClientError>
        do { load = .success(try await ClusterLoad(client, seconds: state.withLock { $0.view.seconds })) } catch { load = .failure(error) }
        state.withLock { $0.load = load }
        return load
    }

    /// On the alternate screen, without a cursor or wrapping.
    private func withRawTerminal(_ body: (_ input: Int32) -> Void) {
        let keys = KeyInput()
        _ = write(Array("\u{1b}[?1049h\u{1b}[?25l\u{1b}[?7l".utf8), to: STDOUT_FILENO)
        body(keys == nil ? -1 : STDIN_FILENO)
        _ = write(Array("\u{1b}[?7h\u{1b}[?25h\u{1b}[?1049l".utf8), to: STDOUT_FILENO)
        keys?.restore()
    }

    private func interact(input: Int32) {
        var drawn: [UInt8] = []
        while case let current = state.withLock({ $0 }), !current.isOver {
            let frame = Self.frame(current)
            guard frame == exchange(&drawn, with: frame) || write(frame, to: STDOUT_FILENO) else { return }
            var ready = pollfd(fd: input, events: Int16(POLLIN), revents: 0)
            guard poll(&ready, 1, 200) > 0 else { continue }
            guard let key = try? File.read(input, upTo: 1).first else { return }
            state.withLock { Self.press(Character(Unicode.Scalar(key)), &$0) }
        }
    }

    private static func press(_ key: Character, _ state: inout State) {
        switch key {
        case "q", "\u{4}": state.isOver = true
        case "0"..."9": state.view.order = key.wholeNumberValue.flatMap { LoadCounts.Column(rawValue: $0 - 1) }
        case "a", "c", "p", "m": state.view.only = LoadReport.Dimension.allCases.first { $0.rawValue.first == key }
        case "w": state.view.seconds = windows.first { $0 > state.view.seconds } ?? windows[0]
        default: break
        }
    }

    private static func frame(_ state: State) -> [UInt8] {
        var size = winsize()
        let isKnown = ioctl(STDOUT_FILENO, UInt(TIOCGWINSZ), &size) == 0 && size.ws_row > 1 && size.ws_col > 1
        let (height, width) = isKnown ? (Int(size.ws_row), Int(size.ws_col)) : (24, 80)
        let lines: [String] =
            switch state.load {
            // Four lines are fixed, and each dimension has a heading and a row for the others.
            case .success(let load):
                state.view.lines(load, most: max(1, (height - 4 - load.missing.count) / state.view.dimensions.count - 2))
            case .failure(let error): [error.brief] + error.attempts.map { "  \($0.endpoint): \($0.reason)" }
            case nil: [String]()
            }
        let rows = lines.prefix(height - 1).flatMap { line -> [UInt8] in
            Array("\u{1b}[K".utf8) + Quoting.forTerminal(Array((line.count > width ? "\(line.prefix(width - 1))…" : line).utf8)) + [10]
        }
        return Array("\u{1b}[H".utf8) + rows + Array("\u{1b}[J\u{1b}[\(height);1H\u{1b}[7m\(help.prefix(width))\u{1b}[m".utf8)
    }
}
