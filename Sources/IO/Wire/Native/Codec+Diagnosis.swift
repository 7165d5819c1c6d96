import Base
import CProto
import CProtobufC
import Consensus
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
        message.pointee.member = arena.copy(diagnosis.member)
        message.pointee.deployment = arena.copy(diagnosis.deployment.rawValue)
        (message.pointee.n_copies, message.pointee.copies) = build(diagnosis.copies.map(build(served:)))
        return message
    }

    func build(step: Diagnosis.Step) -> UnsafeMutablePointer<Swiftwater__V1__Step>? {
        let message = arena.make(swiftwater__v1__step__init)
        message.pointee.kind = Swiftwater__V1__StepKind(rawValue: step.kind.rawValue)
        (message.pointee.n_members, message.pointee.members) = build(step.members.map { arena.copy($0) })
        (message.pointee.n_codes, message.pointee.codes) = build(step.codes.map { arena.copy($0) })
        message.pointee.replaced_cluster_id = step.replaced.rawValue
        message.pointee.text = arena.copy(step.text)
        message.pointee.joining = step.joining.map(build(joining:))
        return message
    }

    private func build(joining: Diagnosis.Joining) -> UnsafeMutablePointer<Swiftwater__V1__Joining> {
        let message = arena.make(swiftwater__v1__joining__init)
        message.pointee.cluster_id = joining.cluster.rawValue
        message.pointee.code = arena.copy(joining.code)
        (message.pointee.n_missing, message.pointee.missing) = build(joining.missing.map { arena.copy($0) })
        (message.pointee.n_namesakes, message.pointee.namesakes) = build(joining.namesakes.map { arena.copy($0) })
        (message.pointee.n_admissions, message.pointee.admissions) = build(joining.admissions.map { arena.copy($0) })
        message.pointee.loses_writes = joining.losesWrites ? 1 : 0
        message.pointee.unrelated = joining.isRelative ? 0 : 1
        return message
    }

    private func build(served: Diagnosis.Copy) -> UnsafeMutablePointer<Swiftwater__V1__ServedCopy>? {
        let message = arena.make(swiftwater__v1__served_copy__init)
        message.pointee.member = arena.copy(served.member)
        message.pointee.cluster_id = served.cluster.rawValue
        message.pointee.revision = served.revision
        message.pointee.written_ms = served.writtenMs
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
            diagnosis.member = try member.text("diagnosis.member")
            diagnosis.deployment = Deployment(rawValue: try deployment.text("diagnosis.deployment")) ?? .flags
            for number in 0..<n_copies {
                let served = copies[number]!.pointee
                let name = try served.member.text("diagnosis.copies.member")
                let cluster = ClusterID(served.cluster_id)
                diagnosis.copies.append(
                    Diagnosis.Copy(member: name, cluster: cluster, revision: served.revision, writtenMs: served.written_ms))
            }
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
            step.joining = try joining?.pointee.decoded
            return step
        }
    }
}

extension Swiftwater__V1__Joining {
    fileprivate var decoded: Diagnosis.Joining {
        get throws(Wire.DecodeFailure) {
            var joining = Diagnosis.Joining(cluster: ClusterID(cluster_id), code: try code.text("joining.code"))
            for number in 0..<n_missing { joining.missing.append(try missing[number].text("joining.missing")) }
            for number in 0..<n_namesakes { joining.namesakes.append(try namesakes[number].text("joining.namesakes")) }
            for number in 0..<n_admissions { joining.admissions.append(try admissions[number].text("joining.admissions", most: .max)) }
            joining.losesWrites = loses_writes != 0
            joining.isRelative = unrelated == 0
            return joining
        }
    }
}
