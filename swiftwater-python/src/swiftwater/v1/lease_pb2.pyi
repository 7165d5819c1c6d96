# mypy: ignore-errors
from swiftwater.v1 import kv_pb2 as _kv_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ContendRequest(_message.Message):
    __slots__ = ["lease", "name", "request_id", "ttl_ms", "value"]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    lease: int
    name: bytes
    request_id: _kv_pb2.RequestId
    ttl_ms: int
    value: _kv_pb2.Value
    def __init__(self, name: _Optional[bytes] = ..., lease: _Optional[int] = ..., value: _Optional[_Union[_kv_pb2.Value, _Mapping]] = ..., ttl_ms: _Optional[int] = ..., request_id: _Optional[_Union[_kv_pb2.RequestId, _Mapping]] = ...) -> None: ...

class ExpiryRequest(_message.Message):
    __slots__ = ["key", "renew"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    RENEW_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    renew: bool
    def __init__(self, key: _Optional[bytes] = ..., renew: bool = ...) -> None: ...

class ExpiryResponse(_message.Message):
    __slots__ = ["exists", "lease", "left_ms", "ttl_ms"]
    EXISTS_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    LEFT_MS_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    exists: bool
    lease: int
    left_ms: int
    ttl_ms: int
    def __init__(self, exists: bool = ..., lease: _Optional[int] = ..., ttl_ms: _Optional[int] = ..., left_ms: _Optional[int] = ...) -> None: ...

class LeaseGrantRequest(_message.Message):
    __slots__ = ["id", "ttl_ms"]
    ID_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    id: int
    ttl_ms: int
    def __init__(self, id: _Optional[int] = ..., ttl_ms: _Optional[int] = ...) -> None: ...

class LeaseGrantResponse(_message.Message):
    __slots__ = ["id", "ttl_ms"]
    ID_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    id: int
    ttl_ms: int
    def __init__(self, id: _Optional[int] = ..., ttl_ms: _Optional[int] = ...) -> None: ...

class LeaseInfo(_message.Message):
    __slots__ = ["id", "ttl_ms"]
    ID_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    id: int
    ttl_ms: int
    def __init__(self, id: _Optional[int] = ..., ttl_ms: _Optional[int] = ...) -> None: ...

class LeaseKeepAliveRequest(_message.Message):
    __slots__ = ["id"]
    ID_FIELD_NUMBER: _ClassVar[int]
    id: int
    def __init__(self, id: _Optional[int] = ...) -> None: ...

class LeaseKeepAliveResponse(_message.Message):
    __slots__ = ["id", "ttl_ms"]
    ID_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    id: int
    ttl_ms: int
    def __init__(self, id: _Optional[int] = ..., ttl_ms: _Optional[int] = ...) -> None: ...

class LeaseListRequest(_message.Message):
    __slots__ = ["limit", "start_after"]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    START_AFTER_FIELD_NUMBER: _ClassVar[int]
    limit: int
    start_after: int
    def __init__(self, start_after: _Optional[int] = ..., limit: _Optional[int] = ...) -> None: ...

class LeaseListResponse(_message.Message):
    __slots__ = ["leases", "more"]
    LEASES_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    leases: _containers.RepeatedCompositeFieldContainer[LeaseInfo]
    more: bool
    def __init__(self, leases: _Optional[_Iterable[_Union[LeaseInfo, _Mapping]]] = ..., more: bool = ...) -> None: ...

class LeaseRevokeRequest(_message.Message):
    __slots__ = ["abandoned", "id"]
    ABANDONED_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    abandoned: _kv_pb2.RequestId
    id: int
    def __init__(self, id: _Optional[int] = ..., abandoned: _Optional[_Union[_kv_pb2.RequestId, _Mapping]] = ...) -> None: ...

class LeaseRevokeResponse(_message.Message):
    __slots__ = ["revision"]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    revision: int
    def __init__(self, revision: _Optional[int] = ...) -> None: ...

class LeaseTimeToLiveRequest(_message.Message):
    __slots__ = ["id", "start_after", "with_keys"]
    ID_FIELD_NUMBER: _ClassVar[int]
    START_AFTER_FIELD_NUMBER: _ClassVar[int]
    WITH_KEYS_FIELD_NUMBER: _ClassVar[int]
    id: int
    start_after: bytes
    with_keys: bool
    def __init__(self, id: _Optional[int] = ..., with_keys: bool = ..., start_after: _Optional[bytes] = ...) -> None: ...

class LeaseTimeToLiveResponse(_message.Message):
    __slots__ = ["id", "keys", "left_ms", "more", "ttl_ms"]
    ID_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    LEFT_MS_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    id: int
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    left_ms: int
    more: bool
    ttl_ms: int
    def __init__(self, id: _Optional[int] = ..., ttl_ms: _Optional[int] = ..., left_ms: _Optional[int] = ..., keys: _Optional[_Iterable[bytes]] = ..., more: bool = ...) -> None: ...

class LockRequest(_message.Message):
    __slots__ = ["lease", "name", "token", "value"]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    lease: int
    name: bytes
    token: int
    value: _kv_pb2.Value
    def __init__(self, name: _Optional[bytes] = ..., lease: _Optional[int] = ..., value: _Optional[_Union[_kv_pb2.Value, _Mapping]] = ..., token: _Optional[int] = ...) -> None: ...

class LockResponse(_message.Message):
    __slots__ = ["blocking_key", "cluster_id", "held", "key", "obstacle", "revision", "token"]
    BLOCKING_KEY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    OBSTACLE_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    blocking_key: bytes
    cluster_id: int
    held: bool
    key: bytes
    obstacle: str
    revision: int
    token: int
    def __init__(self, held: bool = ..., key: _Optional[bytes] = ..., token: _Optional[int] = ..., revision: _Optional[int] = ..., cluster_id: _Optional[int] = ..., blocking_key: _Optional[bytes] = ..., obstacle: _Optional[str] = ...) -> None: ...
