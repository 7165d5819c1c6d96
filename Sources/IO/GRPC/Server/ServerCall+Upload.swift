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

    func endUpload(_ session: ServerSession) { if let upload = upload.take() { session.core.uploads.end(upload) } }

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
