import Base
import CProto
import CProtobufC
import Health

extension Wire {
    /// The trailer of a refused `Status` call that holds a Diagnosis.
    public static let diagnosisTrailer = "swiftwater-diagnosis-bin"
    /// A probe whose request has this field gets the same in its response, in base 64.
    public static let diagnosisField = "swiftwater-diagnosis"
}

extension Wire.Codec {
    public func encode(diagnosis: Diagnosis) -> Bytes { pack(build(diagnosis: diagnosis)) }

    public func decodeDiagnosis(_ span: RawSpan) throws(Wire.DecodeFailure) -> Diagnosis {
        try unpack(swiftwater__v1__diagnosis__unpack, "Diagnosis", span) { message throws(Wire.DecodeFailure) in try message.decoded }
    }

    func build(diagnosis: Diagnosis) -> UnsafeMutablePointer<Swiftwater__V1__Diagnosis> {
        let message = arena.make(swiftwater__v1__diagnosis__init)
        message.pointee.cluster_id = diagnosis.cluster.rawValue
        message.pointee.cause = Swiftwater__V1__Cause(rawValue: diagnosis.cause.rawValue)
        message.pointee.explanation = arena.copy(diagnosis.explanation)
        (message.pointee.n_steps, message.pointee.steps) = build(diagnosis.steps.map(build(step:)))
        (message.pointee.n_rivals, message.pointee.rivals) = build(diagnosis.rivals.map(build(rival:)))
        message.pointee.archive_problem = arena.copy(diagnosis.archiveProblem)
        return message
    }

    func build(step: Diagnosis.Step) -> UnsafeMutablePointer<Swiftwater__V1__Step>? {
        let message = arena.make(swiftwater__v1__step__init)
        message.pointee.kind = Swiftwater__V1__StepKind(rawValue: step.kind.rawValue)
        (message.pointee.n_members, message.pointee.members) = build(step.members.map { arena.copy($0) })
        (message.pointee.n_codes, message.pointee.codes) = build(step.codes.map { arena.copy($0) })
        message.pointee.replaced_cluster_id = step.replaced.rawValue
        message.pointee.text = arena.copy(step.text)
        return message
    }

    private func build(rival: Diagnosis.Rival) -> UnsafeMutablePointer<Swiftwater__V1__Rival>? {
        let message = arena.make(swiftwater__v1__rival__init)
        message.pointee.name = arena.copy(rival.name)
        message.pointee.cluster_id = rival.cluster.rawValue
        message.pointee.held = rival.isHeld ? 1 : 0
        return message
    }
}

extension Swiftwater__V1__Diagnosis {
    /// A later version's cause becomes `starting`, on which no rule depends.
    var decoded: Diagnosis {
        get throws(Wire.DecodeFailure) {
            var diagnosis = Diagnosis()
            diagnosis.cluster = ClusterID(cluster_id)
            diagnosis.cause = Diagnosis.Cause(rawValue: cause.rawValue) ?? .starting
            diagnosis.explanation = try explanation.text("diagnosis.explanation", most: .max)
            for number in 0..<n_steps { diagnosis.steps.append(try steps[number]!.pointee.decoded) }
            for number in 0..<n_rivals {
                let rival = rivals[number]!.pointee
                let name = try rival.name.text("diagnosis.rivals.name")
                diagnosis.rivals.append(Diagnosis.Rival(name: name, cluster: ClusterID(rival.cluster_id), isHeld: rival.held != 0))
            }
            diagnosis.archiveProblem = try archive_problem.text("diagnosis.archive_problem", most: .max)
            return diagnosis
        }
    }
}

extension Swiftwater__V1__Step {
    var decoded: Diagnosis.Step {
        get throws(Wire.DecodeFailure) {
            var step = Diagnosis.Step(Diagnosis.Step.Kind(rawValue: kind.rawValue) ?? .other, text: try text.text("steps.text", most: .max))
            for number in 0..<n_members { step.members.append(try members[number].text("steps.members")) }
            for number in 0..<n_codes { step.codes.append(try codes[number].text("steps.codes")) }
            step.replaced = ClusterID(replaced_cluster_id)
            return step
        }
    }
}
