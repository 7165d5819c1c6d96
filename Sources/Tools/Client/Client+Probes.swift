import Base
import EventLoop
import TLS
import Health
import Wire

// A member's HTTP probes need no credentials, so they still answer when nobody can sign in.
extension Client {
    private static let mostProbeBytes = 64 << 10

    /// Replaces a refusal or a silence by what the member's probes say.
    package func probed(_ report: MemberReport) async -> MemberReport {
        guard !report.hasAnswered, let readiness = await probe("/readyz", at: report.endpoint) else { return report }
        func line(after opening: String) -> String? {
            readiness.split(whereSeparator: \.isNewline).first { $0.hasPrefix(opening) }.map { String($0.dropFirst(opening.count)) }
        }
        // These two formats are etcd's.
        let whyNotReady = line(after: "[-]linearizable_read failed: ")
        var reason = whyNotReady ?? "running"
        if whyNotReady == nil, await probe("/health", at: report.endpoint)?.contains("ALARM NOSPACE") == true { reason = "out of space" }
        var probed = report
        probed.answer = .failure(ClientError(.noAnswer, attempts: [.init(endpoint: report.endpoint, reason: reason, count: 1)]))
        probed.presence = whyNotReady == nil ? .wantsSignIn : .notServing
        probed.refusal = line(after: "\(Wire.diagnosisField): ").flatMap { Bytes(base64: $0) }.flatMap(diagnosis(in:)) ?? report.refusal
        if probed.name.isEmpty { probed.name = probed.refusal?.member ?? "" }
        return probed
    }

    /// The whole response, which in HTTP/1.0 ends with the connection. Nil without one.
    private func probe(_ path: String, at member: Endpoint) async -> String? {
        let timeout = min(options.statusTimeout, options.timeout)
        return await withUnsafeContinuation { continuation in
            TCPConnection.connect(to: member.host, port: member.port, on: loop, timeout: timeout) { [options] result in
                guard case .success(let tcp) = result else { return continuation.resume(returning: nil) }
                tcp.secureHTTP(with: options.credentials?.current, to: member.host)
                let request = Bytes(utf8: "GET \(path) HTTP/1.0\r\n\(Wire.diagnosisField): ?\r\n\r\n")
                tcp.fetch([request], timeout: timeout, maxBytes: Self.mostProbeBytes) { status, response in
                    // Another server at this address answers with another status.
                    continuation.resume(returning: status == 200 || status == 503 ? String(decoding: response, as: UTF8.self) : nil)
                }
            }
        }
    }
}
