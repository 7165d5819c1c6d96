import Disk
import Node

/// The store that an operator means by a path.
public enum StoreLocation: Sendable, Equatable {
    /// A folder with Swiftwater's files, or without any store.
    case member(String)
    /// etcd's database, or whatever file was named.
    case file(String)

    /// `path` may be a file, a data directory, its `member` folder under any name, or a folder in that. Throws where a member would
    /// refuse to choose.
    public init(_ path: String) throws(StartFailure) {
        let place = DiskPath(path)
        guard place.isFolder else {
            self = .file(path)
            return
        }
        if (place / "../db").fileID == place.fileID, (place / "README").isFile {
            throw .identity("\(path) is not etcd's database, because Swiftwater has taken over: name the data directory instead")
        }
        let isMemberFolder = !(place / "member").exists && ((place / "snap").exists || (place / "swiftwater/identity").exists)
        let isInPlace = (place / "../member").fileID == place.fileID
        let survey = isMemberFolder ? DirectorySurvey(isInPlace ? "\(path)/.." : path, member: place) : DirectorySurvey(path)
        switch try StartFailure.catching({ try survey.contents(needsLog: false).verdict }) {
        case .open(let layout): self = .member(survey.path(of: layout).description)
        default: self = survey.etcdGuard.path.isFile ? .file(survey.etcdGuard.path.description) : .member(path)
        }
    }

    public var path: String {
        switch self {
        case .member(let path), .file(let path): path
        }
    }
}
