public import Base
import CUV

extension TCPConnection {
    /// Has the kernel probe a peer that was silent for so long. The connection fails if the peer's host is gone.
    public func probe(afterSilence interval: Interval) {
        if let tcp, isUsable { uv_tcp_keepalive(tcp, 1, UInt32(interval.milliseconds / 1_000)) }
    }
}
