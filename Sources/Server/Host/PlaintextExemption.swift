import Base
import Disk
import Glibc
import LogFormat
import Storage

/// Lets a member whose data directory predates TLS support listen on any address without `--insecure`.
///
/// Such a directory has a state file in format 1. The first start converts that file, so an empty marker file records the exemption. The
/// marker's name includes the member's id, so that a new member in the same directory does not inherit it.
struct PlaintextExemption {
    private let marker: String

    /// Nil if the directory is not exempt. Takes no lock and writes nothing, because `--check-config` may run beside the member.
    init?(directory: String) {
        let file = open("\(directory)/\(DiskFile.state.name)", O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        guard file >= 0 else { return nil }
        defer { close(file) }
        let slotBytes = 4096
        let slots = [0, slotBytes].compactMap { offset in
            try? StateSlot(decoding: Bytes(capacity: slotBytes) { max(0, pread(file, $0.baseAddress, slotBytes, offset)) })
        }
        guard let slot = slots.first else { return nil }
        marker = "\(directory)/.plaintext-\(slot.member)"
        guard !slot.hasTwin || access(marker, F_OK) == 0 else { return nil }
    }

    /// Writes or removes the marker durably, and returns whether that succeeded.
    func record(isKept: Bool) -> Bool {
        if isKept {
            let file = open(marker, O_RDONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0o600)
            guard file >= 0 else { return false }
            close(file)
        } else {
            guard unlink(marker) == 0 || errno == ENOENT else { return false }
        }
        return (try? RealDirectory.syncParent(of: marker)) != nil
    }
}
