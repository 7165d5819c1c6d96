import Base
import FoundationEssentials
import Wire

/// Writes the messages of a stream as etcd's gateway does, one `{"result": …}` a line.
///
/// The member sends the events of a large revision in parts. They are joined into one line, which is never in memory as a whole.
struct EtcdResultLines {
    private(set) var isWithinLine = false

    /// Returns the text to send for the next message.
    mutating func add(_ message: JSONText) -> Data {
        var members: [(String, JSONText)] = []
        if case .object(let all) = message { members = all }
        let continues = members.contains {
            if case ("cancel_reason", .string(Wire.Etcd.WatchResponse.continued)) = $0 { true } else { false }
        }
        guard continues || isWithinLine, let (_, events) = members.last else { return Data("{\"result\":\(message.text)}\n".utf8) }
        let head = JSONText.object(members.filter { $0.0 == "header" || $0.0 == "watch_id" }).text.dropLast()
        var text = Data((isWithinLine ? "," : "{\"result\":\(head),\"events\":[").utf8)
        text.append(Data(events.text.utf8).dropFirst().dropLast())
        if !continues { text.append(contentsOf: "]}}\n".utf8) }
        isWithinLine = continues
        return text
    }
}
