import Base
import Platform

/// The current time as RFC 3339 writes it: 2026-12-24T18:30:00.250Z.
public func wallTimeText() -> String { WallTime.text(wallMilliseconds()) }
