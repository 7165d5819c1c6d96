extension Loop {
    /// Calls `handler` when the loop stops, before its handles close.
    public func onStop(_ handler: @escaping () -> Void) { _ = attach(StopHandler(self, handler)) }
}

private final class StopHandler: LoopAttachment {
    private unowned let loop: Loop
    private let handler: () -> Void

    init(_ loop: Loop, _ handler: @escaping () -> Void) { (self.loop, self.handler) = (loop, handler) }

    override func stop() {
        loop.detach(self)
        handler()
    }
}
