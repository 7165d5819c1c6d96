import Base
import CUV
import Glibc

extension TCPConnection {
    /// The socket, while it is open.
    var descriptor: Int32? {
        var descriptor: Int32 = -1
        guard let raw, uv_fileno(raw, &descriptor) == 0 else { return nil }
        return descriptor
    }

    /// Whether something that was sent waits for an acknowledgement, and none has come for so long. The kernel keeps it, and
    /// delivers it when the network is back, also after this process has ended, unless the connection is reset.
    public func isSilent(for interval: Interval) -> Bool {
        guard let descriptor else { return false }
        var info = tcp_info()
        var size = socklen_t(MemoryLayout<tcp_info>.size)
        guard getsockopt(descriptor, Int32(IPPROTO_TCP), TCP_INFO, &info, &size) == 0 else { return false }
        // On a connection that was quiet, what was sent just now has waited for no longer than that.
        func isOld(_ age: UInt32) -> Bool { .milliseconds(UInt64(age)) >= interval }
        return info.tcpi_unacked > 0 && isOld(info.tcpi_last_ack_recv) && (info.tcpi_retransmits > 0 || isOld(info.tcpi_last_data_sent))
    }

    /// Whether the peer has no room for more, because its program does not read. A Unix socket has no other reason to be stuck.
    var isWindowShut: Bool {
        guard let descriptor else { return true }
        // Words of `tcp_info` in linux/tcp.h. glibc's definition ends before `tcpi_snd_wnd`, which Linux has since 5.4.
        let (segmentSize, unacknowledged, window) = (4, 6, 57)
        var info = SIMD64<UInt32>()
        var size = socklen_t(MemoryLayout<SIMD64<UInt32>>.size)
        guard getsockopt(descriptor, Int32(IPPROTO_TCP), TCP_INFO, &info, &size) == 0 else { return true }
        return size > 4 * window ? info[window] < info[segmentSize] : info[unacknowledged] == 0
    }

    /// Bytes that the kernel has taken and the peer has not acknowledged.
    public var unacknowledgedBytes: Int {
        var count: Int32 = 0
        guard let descriptor, ioctl(descriptor, UInt(TIOCOUTQ), &count) == 0 else { return 0 }
        return Int(count)
    }

    /// Whether the peer has reset the connection. What it sent before can still be read.
    public var isReset: Bool {
        guard let descriptor else { return false }
        var request = pollfd(fd: descriptor, events: 0, revents: 0)
        return poll(&request, 1, 0) == 1 && request.revents & Int16(POLLHUP) != 0
    }

    /// How much the kernel takes for a peer that does not read. Left to itself it takes megabytes.
    public func limitSendBuffer(to bytes: Int32) {
        guard let descriptor else { return }
        var value = bytes
        setsockopt(descriptor, SOL_SOCKET, SO_SNDBUF, &value, socklen_t(MemoryLayout<Int32>.size))
    }

    /// What a process has sent goes on to be delivered when it is killed, for minutes while the network is cut: a write that
    /// nobody waits for any more. With `true` the kernel throws that away and resets the connection, unless it is closed in the
    /// ordinary way before.
    func sendsNothingAfterDeath(_ isOn: Bool) {
        guard let descriptor else { return }
        var value = linger(l_onoff: isOn ? 1 : 0, l_linger: 0)
        setsockopt(descriptor, SOL_SOCKET, SO_LINGER, &value, socklen_t(MemoryLayout<linger>.size))
    }
}
