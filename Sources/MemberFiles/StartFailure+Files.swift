import Disk
import EtcdFiles
import Storage

extension StartFailure {
    /// For steps that use both etcd's files and this member's.
    package static func catching<Value>(_ body: () throws -> Value) throws(StartFailure) -> Value {
        do {
            return try body()
        } catch let failure as StartFailure {
            throw failure
        } catch let failure as RecoveryFailure {
            throw .recovery(failure)
        } catch let failure as RealDirectory.Failure {
            throw .directory(failure)
        } catch let error as DiskError {
            throw .disk(error)
        } catch let error as EtcdFileError where error.code == .damaged {
            throw .identity(
                "\(error). etcd's files are unchanged. If etcd can start on them, write a key, stop it cleanly and try again; otherwise "
                    + "replace this member if the cluster has a leader. Without a quorum, see 'swiftwater status', or restore a snapshot")
        } catch {
            throw .identity("\(error)")
        }
    }
}
