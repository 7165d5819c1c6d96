import Base
import CProto
import CProtobufC

// SetMember, and the clocks, links and learners in a status.
extension Wire.Codec {
    public func encodeSetMember(name: String, to setting: Wire.MemberSetting) -> Bytes {
        let message = arena.make(swiftwater__v1__set_member_request__init)
        message.pointee.name = arena.copy(name)
        switch setting {
        case .priority(let priority):
            message.pointee.setting_case = SWIFTWATER__V1__SET_MEMBER_REQUEST__SETTING_PRIORITY
            message.pointee.priority = UInt32(priority)
        case .voter(let isVoter):
            message.pointee.setting_case = SWIFTWATER__V1__SET_MEMBER_REQUEST__SETTING_VOTER
            message.pointee.voter = isVoter ? 1 : 0
        }
        return pack(message)
    }

    public func decodeSetMember(_ span: RawSpan) throws(Wire.DecodeFailure) -> (name: String, setting: Wire.MemberSetting) {
        try unpack(swiftwater__v1__set_member_request__unpack, "SetMemberRequest", span) { message throws(Wire.DecodeFailure) in
            let name = try message.name.text("name")
            guard !name.isEmpty else { throw .missing("name") }
            if message.setting_case == SWIFTWATER__V1__SET_MEMBER_REQUEST__SETTING_VOTER { return (name, .voter(message.voter != 0)) }
            guard message.setting_case == SWIFTWATER__V1__SET_MEMBER_REQUEST__SETTING_PRIORITY else { throw .missing("priority or voter") }
            guard let priority = UInt8(exactly: message.priority) else {
                throw .unknownValue("priority: use 0 to 255", Int(message.priority))
            }
            return (name, .priority(priority))
        }
    }

    func build(clock: Wire.ClockOffset) -> UnsafeMutablePointer<Swiftwater__V1__ClockOffset>? {
        let message = arena.make(swiftwater__v1__clock_offset__init)
        message.pointee.name = arena.copy(clock.name)
        message.pointee.offset_ms = clock.offsetMs
        return message
    }

    func build(lossy link: Wire.LossyLink) -> UnsafeMutablePointer<Swiftwater__V1__LossyLink>? {
        let message = arena.make(swiftwater__v1__lossy_link__init)
        message.pointee.sender = arena.copy(link.sender)
        message.pointee.receiver = arena.copy(link.receiver)
        return message
    }

    func build(learner: Wire.LearnerLag) -> UnsafeMutablePointer<Swiftwater__V1__LearnerLag>? {
        let message = arena.make(swiftwater__v1__learner_lag__init)
        message.pointee.name = arena.copy(learner.name)
        message.pointee.lag_ms = learner.lagMs
        return message
    }
}

extension Wire.Status {
    mutating func readClocksLinksAndLags(of message: Swiftwater__V1__StatusResponse) throws(Wire.DecodeFailure) {
        for number in 0..<message.n_wrong_clocks {
            let clock = message.wrong_clocks[number]!.pointee
            wrongClocks.append(Wire.ClockOffset(name: try clock.name.text("wrong_clocks.name"), offsetMs: clock.offset_ms))
        }
        for number in 0..<message.n_lossy_links {
            let link = message.lossy_links[number]!.pointee
            let sender = try link.sender.text("lossy_links.sender")
            lossyLinks.append(Wire.LossyLink(sender: sender, receiver: try link.receiver.text("lossy_links.receiver")))
        }
        for number in 0..<message.n_learner_lags {
            let learner = message.learner_lags[number]!.pointee
            learnerLags.append(Wire.LearnerLag(name: try learner.name.text("learner_lags.name"), lagMs: learner.lag_ms))
        }
    }
}
