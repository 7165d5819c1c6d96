import Base
import CProto
import CProtobufC
import Consensus

// Questions about a member's disk, and their answers.
extension Wire.Codec {
    /// The number of `entries` in FetchResponse. They travel packed, as in AppendEntries.
    private static let fetchedEntriesField = 3

    public func encode(_ fetch: Fetch, _ header: Header) -> Bytes {
        let request = make(swiftwater__v1__fetch_request__init, header)
        switch fetch {
        case .holdings(let configuration): request.pointee.configuration = build(configuration)
        case .entries(let first, let last): (request.pointee.first_entry, request.pointee.last_index) = (build(first), last.rawValue)
        case .snapshot(let index, let offset): (request.pointee.snapshot_index, request.pointee.offset) = (index.rawValue, UInt64(offset))
        }
        return pack(request)
    }

    public func decodeFetch(_ span: RawSpan) throws(Wire.DecodeFailure) -> (header: Header, fetch: Fetch) {
        try unpack(swiftwater__v1__fetch_request__unpack, "FetchRequest", span) { request throws(Wire.DecodeFailure) in
            if let configuration = request.configuration { return (request.header, .holdings(try configuration.pointee.logged)) }
            if let first = request.first_entry {
                return (request.header, .entries(from: try first.pointee.checked, through: Index(request.last_index)))
            }
            guard request.snapshot_index > 0, request.offset < 1 << 60 else { throw .inconsistent("invalid fetch range") }
            return (request.header, .snapshot(Index(request.snapshot_index), offset: Int(request.offset)))
        }
    }

    public func encode(_ fetched: Fetched) -> Bytes {
        let response = arena.make(swiftwater__v1__fetch_response__init)
        switch fetched {
        case .holdings(let holdings): response.pointee.holdings = build(holdings)
        case .entries(let entries): return pack(response, followedBy: entries, field: Self.fetchedEntriesField, packed: \.packed)
        case .snapshot(let bytes): response.pointee.data = ProtobufCBinaryData(borrowing: bytes)
        }
        return withExtendedLifetime(fetched) { pack(response) }
    }

    public func decodeAnswer(to fetch: Fetch, _ span: RawSpan) throws(Wire.DecodeFailure) -> Fetched {
        guard let envelope = Envelope(Bytes(copying: span), taking: Self.fetchedEntriesField) else { throw .malformed("FetchResponse") }
        return try unpack(swiftwater__v1__fetch_response__unpack, "FetchResponse", envelope.rest) { response throws(Wire.DecodeFailure) in
            switch fetch {
            case .holdings:
                guard let holdings = response.holdings else { throw .malformed("FetchResponse") }
                return .holdings(try holdings.pointee.checked)
            case .entries:
                do { return .entries(try envelope.elements.map(Entry.init(unpacking:))) } catch { throw .malformed("Entry") }
            case .snapshot: return .snapshot(response.data.owned)
            }
        }
    }

    private func build(_ position: LogPosition) -> UnsafeMutablePointer<Swiftwater__V1__LogPosition>? {
        let message = arena.make(swiftwater__v1__log_position__init)
        (message.pointee.index, message.pointee.term) = (position.index.rawValue, position.term.rawValue)
        return message
    }

    private func build(_ stretch: Stretch) -> UnsafeMutablePointer<Swiftwater__V1__Stretch>? {
        let message = arena.make(swiftwater__v1__stretch__init)
        (message.pointee.first, message.pointee.last) = (stretch.first.rawValue, stretch.last.rawValue)
        (message.pointee.term, message.pointee.previous_term) = (stretch.term.rawValue, stretch.previousTerm.rawValue)
        return message
    }

    private func build(_ holdings: Holdings) -> UnsafeMutablePointer<Swiftwater__V1__Holdings> {
        let message = arena.make(swiftwater__v1__holdings__init)
        message.pointee.repairing = holdings.activity == .repairing ? 1 : 0
        message.pointee.leading = holdings.activity == .leading ? 1 : 0
        message.pointee.term = holdings.term.rawValue
        message.pointee.commit_index = holdings.committed.rawValue
        message.pointee.configuration = build(holdings.configuration)
        (message.pointee.n_snapshots, message.pointee.snapshots) = build(holdings.snapshots.map { build($0) })
        (message.pointee.n_stretches, message.pointee.stretches) = build(holdings.stretches.map { build($0) })
        message.pointee.succession = build(holdings.succession)
        if holdings.witnessed.index > 0 { message.pointee.witnessed = build(holdings.witnessed) }
        message.pointee.applied_index = holdings.applied.rawValue
        message.pointee.digest_index = holdings.digest?.index.rawValue ?? 0
        message.pointee.digest = holdings.digest?.checksum ?? 0
        return message
    }
}

extension Swiftwater__V1__LogPosition {
    fileprivate var checked: LogPosition {
        get throws(Wire.DecodeFailure) {
            guard index > 0, Index(index) <= .last else { throw .inconsistent("invalid log index \(index)") }
            return LogPosition(index: Index(index), term: Term(term))
        }
    }
}

extension Swiftwater__V1__Holdings {
    fileprivate var checked: Holdings {
        get throws(Wire.DecodeFailure) {
            guard let configuration, Index(commit_index) <= .last else { throw .malformed("Holdings") }
            var holdings = Holdings(
                repairing != 0 ? .repairing : leading != 0 ? .leading : .following, term: Term(term), committed: Index(commit_index),
                configuration: try configuration.pointee.logged, snapshots: [], stretches: [],
                digest: digest_index == 0 ? nil : StoreDigest(index: Index(digest_index), checksum: digest))
            for case let snapshot? in UnsafeBufferPointer(start: snapshots, count: n_snapshots) {
                holdings.snapshots.append(try snapshot.pointee.checked)
            }
            holdings.witnessed = try witnessed?.pointee.checked ?? .start
            holdings.applied = Index(applied_index)
            holdings.succession = try succession.succession
            for case let told? in UnsafeBufferPointer(start: stretches, count: n_stretches).map({ $0?.pointee }) {
                guard told.first > 0, told.first <= told.last, Index(told.last) <= .last, max(1, told.previous_term) <= told.term
                else { throw .malformed("Stretch") }
                holdings.stretches.append(
                    Stretch(term: Term(told.term), first: Index(told.first), last: Index(told.last), previousTerm: Term(told.previous_term))
                )
            }
            return holdings
        }
    }
}
