import Base
import Client
import Console
import Glibc

/// The directory and the ports of `up --test`.
struct TemporaryCluster {
    /// The given plan, moved to this directory and these ports.
    private(set) var plan: UpPlan
    /// The ports' reservations, and our end of the cleaner's input.
    private var descriptors: [Int32] = []
    private var cleanerEnding: BlockingBox<ChildProcess.Ending>?

    /// Waits for the end of its input, so it also cleans up after a SIGKILL of `up`. Only running members have a `.pid` file.
    private static let cleaner = """
        trap '' HUP INT TERM
        read -r line
        for file in "$CLUSTER"/*.pid; do read -r id <"$file" && kill -KILL "$id"; done 2>/dev/null
        command -p rm -rf -- "$CLUSTER" 2>/dev/null || { command -p sleep 1; command -p rm -rf -- "$CLUSTER"; }
        """

    init(_ plan: UpPlan) { self.plan = plan }

    /// Call `remove` afterwards, even if this fails.
    mutating func create() throws(ToolError) {
        for place in plan.members.indices {
            plan.members[place].address = try reserveAddress()
            plan.members[place].http = nil
        }
        var ends: [Int32] = [0, 0]
        guard socketpair(AF_UNIX, Self.socketType, 0, &ends) == 0 else { throw ToolError(cannot: "create", "a socket pair") }
        descriptors.append(ends[0])
        defer { close(ends[1]) }
        plan.directory = try Self.makeTemporaryDirectory()
        let ending = BlockingBox<ChildProcess.Ending>()
        do {
            let environment = [Bytes(utf8: "CLUSTER=\(plan.directory)")]
            _ = try ChildProcess(shell: Bytes(utf8: Self.cleaner), environment: environment, input: ends[1]) { ending.put($0) }
        } catch {
            rmdir(plan.directory)
            throw error
        }
        cleanerEnding = ending
    }

    /// Frees the ports, and waits until the directory is gone.
    func remove() {
        for descriptor in descriptors { close(descriptor) }
        _ = cleanerEnding?.take()
    }

    private static let socketType = Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue)

    /// Binds a socket that never listens. With SO_REUSEADDR a member can still listen there, but Linux gives the port neither to an
    /// outgoing connection nor to a process that asks for a free one. So a stopped member keeps its address.
    private mutating func reserveAddress() throws(ToolError) -> Endpoint {
        let descriptor = socket(AF_INET, Self.socketType, 0)
        guard descriptor >= 0 else { throw ToolError(cannot: "create", "a socket") }
        descriptors.append(descriptor)
        var yes: Int32 = 1
        setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &yes, socklen_t(MemoryLayout<Int32>.size))
        let host = "127.0.0.1"
        var bound = sockaddr_in()
        var size = socklen_t(MemoryLayout<sockaddr_in>.size)
        let isBound = withUnsafeMutablePointer(to: &bound) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                bindSocket(descriptor, to: Endpoint(host: host, port: 0)) == 0 && getsockname(descriptor, $0, &size) == 0
            }
        }
        guard isBound else { throw ToolError(cannot: "reserve a port on", host) }
        return Endpoint(host: host, port: UInt16(bigEndian: bound.sin_port))
    }

    private static func makeTemporaryDirectory() throws(ToolError) -> String {
        let given = getenv("TMPDIR").map { String(cString: $0) } ?? ""
        let parent = given.isEmpty ? "/tmp" : given
        var path = Array("\(parent)/swiftwater-test-XXXXXX".utf8CString)
        guard mkdtemp(&path) != nil else {
            throw ToolError("cannot create a directory in \(parent): \(String(cString: strerror(errno))); set TMPDIR to a writable one")
        }
        return String(decoding: path.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }
}
