import Base
import EtcdFiles
import Keyspace
import Server

// The dry run and the conversion judge by the same rules.
extension EtcdOnlyFeatures {
    /// Why the clients of an etcd with these users would be locked out after a switch.
    public func refusals(for auth: AuthTable) -> [String] {
        var refusals = v2Emulation.map { ["\($0) serves v2 clients, and Swiftwater has no v2 API: move them to v3, then unset this"] } ?? []
        guard auth.isOn else { return refusals }
        let remedy = "Give the users passwords or client certificates, then set it to simple"
        if let outsideTokens {
            refusals.append(
                "\(outsideTokens) has a pub-key and no priv-key, so clients bring tokens from an outside issuer, which Swiftwater does not "
                    + "accept. \(remedy)")
        } else if let passwordlessTokens, let user = auth.users.first(where: \.passwordHash.isEmpty) {
            refusals.append(
                "the user '\(user.name)' has no password, and can sign in only with an outside issuer's token under \(passwordlessTokens), "
                    + "which Swiftwater does not accept. \(remedy)")
        }
        return refusals
    }

    /// Why a switch would lose data that is in etcd's folder. Blocks.
    public func refusal(ofKeysIn folder: EtcdFolder) -> String? {
        guard let v2Store else { return nil }
        let keys: [String]
        do { keys = try V2Store(folder).keys } catch {
            return "\(v2Store) is on, and a switch might drop v2 keys: \(error). Turn this off if no client needs the v2 API"
        }
        guard let first = keys.first else { return nil }
        return """
            \(v2Store) is on, and etcd has v2 keys (\(keys.count), such as \(JSONText.string(first.abridged).text)) as far as its files \
            show. A switch would drop them: Swiftwater has no v2 API. Move their clients to v3, then turn this off. Deleting the keys \
            may not be enough, since the files do not show every deletion
            """
    }
}
