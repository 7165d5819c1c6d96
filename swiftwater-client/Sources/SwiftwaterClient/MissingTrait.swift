// The repository's root package compiles this module even when its NIO trait is off, so every other file is inside `#if NIO`.
#if !NIO
@available(*, unavailable, message: "add traits: [\"NIO\"] to the swiftwater dependency in your Package.swift")
public enum Swiftwater {}
#endif
