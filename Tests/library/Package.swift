// swift-tools-version: 6.2
import PackageDescription

// Uses the library as a service does, and puts library, example and tests into one build. scripts/test-library runs it.
let package = Package(
    name: "library",
    dependencies: [
        .package(path: "../../swiftwater-client"),
        .package(path: "../../Examples/greeter"),
        .package(url: "https://github.com/apple/swift-nio", from: "2.0.0"),
        .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
        .package(url: "https://github.com/apple/swift-metrics", from: "2.13.0"),
        .package(url: "https://github.com/apple/swift-distributed-tracing", from: "1.7.3"),
    ],
    targets: [
        // An executable, because a test target makes SwiftPM index every dependency in search of tests.
        .executableTarget(
            name: "LibraryTests",
            dependencies: [
                .product(name: "SwiftwaterClient", package: "swiftwater-client"),
                .product(name: "SwiftwaterTesting", package: "swiftwater-client"),
                .product(name: "greeter", package: "greeter"),
                .product(name: "Reception", package: "greeter"),
                .product(name: "NIOPosix", package: "swift-nio"),
                .product(name: "InMemoryLogging", package: "swift-log"),
                .product(name: "MetricsTestKit", package: "swift-metrics"),
                .product(name: "InMemoryTracing", package: "swift-distributed-tracing"),
            ], path: "Sources"),
        .executableTarget(
            name: "Driver",
            dependencies: [
                .product(name: "SwiftwaterClient", package: "swiftwater-client"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "Tracing", package: "swift-distributed-tracing"),
            ], path: "Driver"),
        .executableTarget(
            name: "InterfaceLoad", dependencies: [.product(name: "SwiftwaterClient", package: "swiftwater-client")], path: "InterfaceLoad"),
    ]
)
