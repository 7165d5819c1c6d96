import ArgumentParser
import FoundationEssentials
import Glibc
import Platform
import Server
import Startup

/// The daemon under the name `etcd`: translates the settings, then starts as `swiftwaterd` does.
enum EtcdCommand {
    static func main(_ arguments: ArraySlice<String>) {
        do {
            try run(EtcdArguments(arguments), environment: ProcessInfo.processInfo.environment)
        } catch let failure as EtcdFailure {
            complain([failure.message])
            exit(failure.exitCode)
        } catch {
            complain(((error as? SettingsFailure)?.lines ?? [Command.message(for: error)]).map(Translation.flagNames.applied))
            exit(1)
        }
    }

    private static func run(_ arguments: EtcdArguments, environment: [String: String]) throws {
        if arguments.asksForHelp { return print(EtcdHelp.text) }
        if arguments.isOn("version") { return print(EtcdHelp.version) }
        let memory = environment[Setting.variable(for: "memory")].flatMap { try? MemoryBudget(bytes: Quantity.size($0)) }
        if arguments.isOn("dry-run") || arguments["dry-run-from"] != nil {
            var dryRun = DryRun(try EtcdSettings(arguments, environment: environment), environment, memory: memory ?? .detected())
            exit(dryRun.run(from: arguments["dry-run-from"]) ? 0 : 1)
        }
        let etcd = try EtcdSettings(arguments, environment: environment)
        let translation = try Translation(etcd, memory: memory ?? .detected(), hasData: EtcdSource.hasData(in: etcd.dataDirectory))
        let settings = try Settings(translated: translation.values, environment: environment, supplying: Translation.nativeOnly)
        var invocation = Invocation(
            checksConfig: arguments.isOn("check-config"), printsConfig: arguments.isOn("print-config"), notices: translation.notices,
            warnings: translation.warnings, flagNames: Translation.flagNames, failureCode: 1, etcdOnly: etcd.etcdOnlyFeatures)
        invocation.emptyList = etcd.emptyList
        if !settings.displacedVariables.isEmpty {
            invocation.notices.append("ignored in favour of etcd's settings: \(settings.displacedVariables.joined(separator: ", "))")
        }
        if !invocation.checksConfig, !invocation.printsConfig { invocation.notices.insert("starting \(EtcdHelp.product)", at: 0) }
        try Command.launch(settings, invocation, quotaCeiling: translation.quotaCeiling)
    }
}
