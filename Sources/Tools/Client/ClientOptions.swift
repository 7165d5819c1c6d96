import Base
public import TLS

/// How a client goes about its calls.
public struct ClientOptions: Sendable {
    /// How long a call may take, all attempts together.
    public var timeout = Interval.seconds(5)
    /// How long a change of members may take, a newcomer's catching up included.
    public var changeTimeout = Interval.seconds(60)
    /// How long one attempt at a read may take before another member is asked. (A write without a session is
    /// sent once and waited for: to send it again could apply it twice.)
    public var readAttempt = Interval.seconds(1)
    /// How long one attempt at a write may take that a session keeps from being applied twice, before it is sent again. Both
    /// limits double after each round in which an attempt ran out of time.
    public var writeAttempt = Interval.seconds(2)
    /// Writes travel in a session that is opened with the first one, and are applied once however often they are sent
    /// (Raft dissertation 6.3). Without, a write is sent once.
    public var usesSession = true
    /// The members that answers name are called too. Each must first show the ID of the cluster that named it. That does not
    /// tell a cluster on copied volumes from its original.
    public var learnsEndpoints = true
    /// If set, only the members whose host names are in this domain are learned.
    public var memberDomain: String?
    /// Those of the client's endpoints that the user did not name.
    package var learned = LearnedAddresses()
    /// How long connecting to a member may take.
    public var connectTimeout = Interval.seconds(1)
    /// How long a member may leave a connection unanswered before the next one is tried beside it.
    public var connectStagger = Interval.milliseconds(25)
    /// The wait after a round in which no member could do it; it doubles with each, up to `maxBackoff`, less up to a
    /// half at random.
    public var initialBackoff = Interval.milliseconds(20)
    public var maxBackoff = Interval.milliseconds(400)
    /// How long a member may take to tell its own status.
    public var statusTimeout = Interval.seconds(2)
    /// How long a member may say nothing to a watch before another one is asked: it speaks every ten seconds.
    public var watchSilence = Interval.seconds(30)
    /// A watch pings a silent member, and leaves it if no byte arrives for this long.
    public var lifeSignTimeout = Interval.seconds(2)
    /// Called with the reasons once no member has served a watch for `timeout`, and with nil when one does again.
    package var onWatchOutage: (@Sendable (ClientError?) -> Void)?
    /// Called with the explanation when a lock's waiter finds a key in its way that is no contender.
    package var onObstacle: (@Sendable (String) -> Void)?
    /// A call over a rate limit is repeated until `timeout`, instead of being rejected at once.
    package var waitsForRateLimit = false
    /// For members with TLS: whom to believe, and who we are.
    public var credentials: CredentialStore?
    /// Names the user, before a certificate does: `Client.signIn` gives one.
    public var token: String?
    /// If set, `token` goes only to servers that show this cluster ID.
    package var tokenCluster: ClusterID?
    /// Used to sign in through etcd's API when a call is refused for want of a valid token.
    public var etcdLogin: EtcdLogin?
    /// The largest message that is received.
    public var maxMessageBytes = 64 << 20
    /// The most elements of a stream (keys, log entries) that are held for a caller that is busy; then the member is
    /// made to wait.
    public var streamBuffer = 10_000

    public init() {}

    public init(timeout: Interval) {
        self.timeout = timeout
        changeTimeout = timeout
    }
}
