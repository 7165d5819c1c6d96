import ArgumentParser

/// Chooses between the native command line and etcd's.
@main
enum Program {
    static func main() {
        let name = CommandLine.arguments.first?.split(separator: "/").last ?? ""
        let arguments = CommandLine.arguments.dropFirst()
        // Some installers append the version: etcd-3.6.4.
        if name == "etcd" || name.hasPrefix("etcd-") {
            Process.restoreName(String(name))
            EtcdCommand.main(arguments)
        } else if arguments.first == "etcd" {
            EtcdCommand.main(arguments.dropFirst())
        } else {
            Command.main()
        }
    }
}
