import Base

/// How long a member waits for another. An operator raises the election timeout for a distant link, and these follow it.
package struct PeerTimeouts {
    /// For TCP's handshake, and again for those of TLS and HTTP/2.
    package let connect: Interval
    /// For a short call or a keep-alive.
    package var answer: Interval { connect * 2 }
    /// A vote is answered when it is on disk.
    var vote: Interval { max(.seconds(10), answer) }
    /// For a megabyte of a snapshot or of the log.
    var fetch: Interval { max(.seconds(30), connect * 5) }
}

extension MemberOptions {
    package var peerTimeouts: PeerTimeouts { PeerTimeouts(connect: max(.seconds(1), electionTimeout)) }
}
