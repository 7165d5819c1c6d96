// swift-tools-version: 6.2
import PackageDescription

let package = Package(
    name: "greeter",
    platforms: [.macOS(.v15)],
    products: [.executable(name: "greeter", targets: ["greeter"]), .library(name: "Reception", targets: ["Reception"])],
    dependencies: [
        .package(path: "../../swiftwater-client"),
        .package(url: "https://github.com/hummingbird-project/hummingbird", from: "2.28.1"),
        .package(url: "https://github.com/apple/swift-configuration", from: "1.4.0"),
        .package(url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.13.0"),
    ],
    targets: [
        .target(
            name: "Reception",
            dependencies: [
                .product(name: "SwiftwaterClient", package: "swiftwater-client"),
                .product(name: "ServiceLifecycle", package: "swift-service-lifecycle"),
            ]),
        .executableTarget(
            name: "greeter",
            dependencies: [
                "Reception",
                .product(name: "SwiftwaterClient", package: "swiftwater-client"),
                .product(name: "Hummingbird", package: "hummingbird"),
                .product(name: "Configuration", package: "swift-configuration"),
            ]),
        .testTarget(
            name: "ReceptionTests", dependencies: ["Reception", .product(name: "SwiftwaterTesting", package: "swiftwater-client")]),
    ]
)
