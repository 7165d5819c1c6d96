import Admission

// A stream starts with a small window. A request that exceeds it gets a wider one once its length is reserved in the ledger. Meanwhile the
// other calls of its connection go on.
extension ServerCall {
    /// Called after each piece of a request that comes in several.
    func paceUpload(received count: Int, _ session: ServerSession) {
        guard phase == .running else { return }
        let core = session.core
        if upload == nil {
            guard assembler.expectedBytes > core.initialWindowBytes else { return }
            guard policy.access == .client else {
                return core.ledger.admitsPeerUpload(holding: session.inboundBytes - heldBytes) ? widenWindow() : refuse(at: .inbound)
            }
            let bytes = assembler.expectedBytes - assembler.partialBytes + count
            upload = core.uploads.reserve(bytes, for: flow, at: core.now, resume: obeyUpload)
            obeyUpload()
        }
        if let upload, !core.uploads.receive(count, of: upload) { refuse(at: .inbound) }
    }

    private func obeyUpload() {
        guard let upload, let session else { return }
        switch upload.state {
        case .waiting:
            assembler.growthLimit = session.core.initialWindowBytes
            holdInput()
        case .granted, .unpaced:
            assembler.growthLimit = .max
            resumeInput()
            widenWindow()
        case .refused: refuse(at: .uploads)
        }
    }

    /// Smaller requests reserve no scratch memory. They are decoded one at a time, and the scheduler bounds those that wait.
    private static let leastScratchRequest = 256 << 10
    /// An estimate, because the length of a compressed message shows only as it is decompressed.
    private static let compressionRatio = 8

    /// False: the call waits for memory to decode its message, and then takes another turn in `LongRequests`.
    func reserveScratch(forMessageOf count: Int, _ session: ServerSession) -> Bool {
        if let scratch { return scratch.isGranted }
        let core = session.core
        let length = assembler.isCompressed ? min(count * Self.compressionRatio, core.options.maxMessageBytes) : count
        guard length > Self.leastScratchRequest, policy.access == .client else { return true }
        scratch = core.scratch.reserve(ScratchQueue.bytes(forRequestOf: length), for: flow, at: core.now) { [self] isGranted in
            guard isGranted else { return refuse(at: .scratch) }
            self.session?.addLongRequest(LongRequests.Call(stream: streamID, isCompressed: assembler.isCompressed))
        }
        return scratch?.isGranted == true
    }

    func endUpload(_ session: ServerSession) {
        if let upload = upload.take() { session.core.uploads.end(upload) }
        if let scratch = scratch.take() { session.core.scratch.end(scratch) }
    }

    func widenWindow() {
        guard let session, session.core.initialWindowBytes < session.core.options.streamWindowBytes, !isHalfClosed else { return }
        guard !isWindowWide else { return }
        isWindowWide = true
        perform(.widenWindow(Int32(clamping: session.core.options.streamWindowBytes)), session)
    }

    private func refuse(at account: Ledger.Account) {
        guard let session else { return }
        abort(session.core.refusal(account), session.core.options.refusalTrailers)
        releaseInput(session)
        request.removeAll()
    }
}
