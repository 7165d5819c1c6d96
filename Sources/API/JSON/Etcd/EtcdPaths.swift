extension EtcdRoute {
    /// The calls of etcd's services by the rest of their paths (`google.api.http` in etcd's own rpc.proto).
    static let paths: [String: String] = {
        var paths = [
            "watch": "/etcdserverpb.Watch/Watch",
            "lock/lock": "/v3lockpb.Lock/Lock",
            "lock/unlock": "/v3lockpb.Lock/Unlock",
        ]
        for (start, service, calls) in services {
            for (path, call) in calls { paths["\(start)/\(path)"] = "/\(service)/\(call)" }
        }
        // etcd has moved these, and serves them where they were, too.
        for path in ["lease/revoke", "lease/timetolive", "lease/leases"] { paths["kv/\(path)"] = paths[path] }
        return paths
    }()

    private static let services: [(String, String, [String: String])] = [
        (
            "kv", "etcdserverpb.KV",
            ["range": "Range", "put": "Put", "deleterange": "DeleteRange", "txn": "Txn", "compaction": "Compact"]
        ),
        (
            "lease", "etcdserverpb.Lease",
            [
                "grant": "LeaseGrant", "revoke": "LeaseRevoke", "keepalive": "LeaseKeepAlive", "timetolive": "LeaseTimeToLive",
                "leases": "LeaseLeases",
            ]
        ),
        (
            "cluster/member", "etcdserverpb.Cluster",
            [
                "add": "MemberAdd", "remove": "MemberRemove", "update": "MemberUpdate", "list": "MemberList", "promote": "MemberPromote",
            ]
        ),
        (
            "maintenance", "etcdserverpb.Maintenance",
            [
                "alarm": "Alarm", "status": "Status", "defragment": "Defragment", "hash": "Hash", "snapshot": "Snapshot",
                "hashkv": "HashKV", "transfer-leadership": "MoveLeader", "downgrade": "Downgrade",
            ]
        ),
        (
            "auth", "etcdserverpb.Auth",
            ["enable": "AuthEnable", "disable": "AuthDisable", "status": "AuthStatus", "authenticate": "Authenticate"]
        ),
        (
            "auth/user", "etcdserverpb.Auth",
            [
                "add": "UserAdd", "get": "UserGet", "list": "UserList", "delete": "UserDelete", "changepw": "UserChangePassword",
                "grant": "UserGrantRole", "revoke": "UserRevokeRole",
            ]
        ),
        (
            "auth/role", "etcdserverpb.Auth",
            [
                "add": "RoleAdd", "get": "RoleGet", "list": "RoleList", "delete": "RoleDelete", "grant": "RoleGrantPermission",
                "revoke": "RoleRevokePermission",
            ]
        ),
        (
            "election", "v3electionpb.Election",
            ["campaign": "Campaign", "proclaim": "Proclaim", "leader": "Leader", "observe": "Observe", "resign": "Resign"]
        ),
    ]
}
