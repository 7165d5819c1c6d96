// swift-tools-version: 6.2
import PackageDescription

let settings: [SwiftSetting] = [
    .define("NIO"), .enableUpcomingFeature("ExistentialAny"), .enableUpcomingFeature("NonisolatedNonsendingByDefault"),
]

// The root Package.swift declares these targets too, behind its NIO trait. Here that condition always holds.
let package = Package(
    name: "swiftwater-client",
    platforms: [.macOS(.v15)],
    products: [
        .library(name: "SwiftwaterClient", targets: ["SwiftwaterClient"]),
        .library(name: "SwiftwaterTesting", targets: ["SwiftwaterTesting"]),
    ],
    traits: [
        .trait(name: "Logging", description: "Logs failed attempts with swift-log."),
        .trait(name: "Metrics", description: "Times calls and counts failed attempts with swift-metrics."),
        .trait(name: "Tracing", description: "Makes a span of each call with swift-distributed-tracing."),
        .trait(name: "ServiceLifecycle", description: "Lets the client and the provider run in a ServiceGroup."),
        .trait(name: "Configuration", description: "Reads settings from swift-configuration, and adds a provider that follows a key."),
        .default(enabledTraits: ["Logging", "Metrics", "Tracing", "ServiceLifecycle", "Configuration"]),
    ],
    dependencies: [
        .package(url: "https://github.com/grpc/grpc-swift-2", from: "2.4.3"),
        .package(url: "https://github.com/grpc/grpc-swift-nio-transport", from: "2.9.2"),
        .package(url: "https://github.com/grpc/grpc-swift-protobuf", from: "2.4.1"),
        .package(url: "https://github.com/apple/swift-protobuf", from: "1.39.0", traits: []),
        .package(url: "https://github.com/apple/swift-nio", from: "2.101.2"),
        .package(url: "https://github.com/apple/swift-nio-ssl", from: "2.37.6"),
        .package(url: "https://github.com/apple/swift-async-algorithms", from: "1.1.4"),
        .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
        .package(url: "https://github.com/apple/swift-metrics", from: "2.13.0"),
        .package(url: "https://github.com/apple/swift-distributed-tracing", from: "1.7.3"),
        .package(url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.13.0"),
        .package(url: "https://github.com/apple/swift-configuration", from: "1.4.0"),
    ],
    targets: [
        // Generated from the server's .proto files; nothing by hand.
        .target(
            name: "SwiftwaterProtobuf", dependencies: [.product(name: "SwiftProtobuf", package: "swift-protobuf")],
            swiftSettings: [.define("NIO")]),
        .target(
            name: "SwiftwaterClient",
            dependencies: [
                "SwiftwaterProtobuf",
                .product(name: "GRPCCore", package: "grpc-swift-2"),
                .product(name: "GRPCNIOTransportHTTP2Posix", package: "grpc-swift-nio-transport"),
                .product(name: "GRPCProtobuf", package: "grpc-swift-protobuf"),
                .product(name: "SwiftProtobuf", package: "swift-protobuf"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOPosix", package: "swift-nio"),
                .product(name: "NIOTLS", package: "swift-nio"),
                .product(name: "NIOSSL", package: "swift-nio-ssl"),
                .product(name: "AsyncAlgorithms", package: "swift-async-algorithms"),
                .product(name: "Logging", package: "swift-log", condition: .when(traits: ["Logging"])),
                .product(name: "Metrics", package: "swift-metrics", condition: .when(traits: ["Metrics"])),
                .product(name: "Tracing", package: "swift-distributed-tracing", condition: .when(traits: ["Tracing"])),
                .product(name: "ServiceLifecycle", package: "swift-service-lifecycle", condition: .when(traits: ["ServiceLifecycle"])),
                .product(name: "Configuration", package: "swift-configuration", condition: .when(traits: ["Configuration"])),
            ],
            swiftSettings: settings),
        .target(name: "SwiftwaterTesting", dependencies: ["SwiftwaterClient"], swiftSettings: settings),
    ]
)
