import ArgumentParser
import Server
import TLS

struct PasswordFlags: ParsableArguments {
    @Option(help: ArgumentHelp("Hash for new passwords. etcd can verify only bcrypt.", valueName: "HASH"))
    var passwordHash = Password.Scheme.scrypt

    func apply(to options: inout MemberOptions) { options.passwordHash = passwordHash }
}

extension Password.Scheme: ExpressibleByArgument {}
