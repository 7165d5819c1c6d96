import Base

/// Why a caller may not do something, or why users and roles cannot be changed so. The numbers stand in answers between members.
public enum AuthRefusal: UInt8, Error, Sendable, CaseIterable {
    case anonymous = 1, stranger, unknownCaller, denied
    case wrongPassword, isOff
    case noRootUser, noRootRole, needsRoot
    case emptyUser, userExists, userMissing
    case emptyRole, roleExists, roleMissing, roleNotGranted
    case emptyRange, permissionNotGranted
    case tooMuch, tooIntricate

    public var failure: Failure {
        switch self {
        // Of an unknown caller nobody can say whether an earlier attempt in its session was applied.
        case .anonymous:
            Failure(.unauthenticated, "sign in (swiftwater login), or show a user's certificate", notApplied: false, reason: .anonymous)
        case .stranger: Failure(.unauthenticated, "show a certificate that this cluster's authority has signed", notApplied: false)
        case .unknownCaller:
            Failure(
                .unauthenticated, "the token has ended, or the certificate names no user: sign in (swiftwater login)", notApplied: false,
                reason: .unknownCaller)
        case .denied:
            Failure(.permissionDenied, "permission denied: no role of yours allows this (swiftwater whoami shows them)", reason: .denied)
        case .wrongPassword: Failure(.unauthenticated, "wrong name or password", reason: .wrongPassword)
        case .isOff: Failure(.failedPrecondition, "authentication is off: nobody needs to sign in", reason: .authIsOff)
        case .noRootUser: Failure(.failedPrecondition, "there is no user 'root' yet: swiftwater user add root", reason: .noRootUser)
        case .noRootRole:
            Failure(.failedPrecondition, "the user 'root' lacks the role 'root': swiftwater user grant root root", reason: .noRootRole)
        case .needsRoot:
            Failure(.failedPrecondition, "the user 'root' and its role 'root' stay while authentication is on", reason: .needsRoot)
        case .emptyUser: Failure(.invalidArgument, "the user's name is empty", reason: .emptyUser)
        case .userExists: Failure(.alreadyExists, "there is a user of this name already", reason: .userExists)
        case .userMissing: Failure(.notFound, "there is no user of this name", reason: .userMissing)
        case .emptyRole: Failure(.invalidArgument, "the role's name is empty", reason: .emptyRole)
        case .roleExists: Failure(.alreadyExists, "there is a role of this name already", reason: .roleExists)
        case .roleMissing: Failure(.notFound, "there is no role of this name", reason: .roleMissing)
        case .roleNotGranted: Failure(.failedPrecondition, "the user does not have this role", reason: .roleNotGranted)
        case .emptyRange: Failure(.invalidArgument, "no key lies in this range", reason: .emptyRange)
        case .permissionNotGranted:
            Failure(.failedPrecondition, "the role has no permission for exactly these keys", reason: .permissionNotGranted)
        case .tooIntricate:
            Failure(.resourceExhausted, "this request reaches across too many permissions to be judged: ask for less at a time")
        case .tooMuch:
            Failure(
                .resourceExhausted,
                "over a limit: \(AuthTable.mostUsers) users and as many roles, \(AuthTable.mostRolesOfUser(at: .newest)) roles of a user "
                    + "and \(AuthTable.mostPermissionsOfRole(at: .newest)) permissions of a role (a tenth of each before "
                    + "`swiftwater upgrade finalize`), \(AuthTable.mostPermissions) permissions in all, "
                    + "\(AuthTable.longestName) bytes of a name, \(AuthTable.longestKey) of a permission's key")
        }
    }
}
