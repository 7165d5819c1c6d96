# mypy: ignore-errors
from swiftwater.v1 import kv_pb2 as _kv_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Job(_message.Message):
    __slots__ = ["attempt", "error", "id", "lease", "name", "payload", "size", "token"]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    SIZE_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    attempt: int
    error: str
    id: bytes
    lease: int
    name: bytes
    payload: bytes
    size: int
    token: int
    def __init__(self, name: _Optional[bytes] = ..., id: _Optional[bytes] = ..., payload: _Optional[bytes] = ..., attempt: _Optional[int] = ..., token: _Optional[int] = ..., lease: _Optional[int] = ..., error: _Optional[str] = ..., size: _Optional[int] = ...) -> None: ...

class ListQueuesRequest(_message.Message):
    __slots__ = ["prefix", "start_after"]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    START_AFTER_FIELD_NUMBER: _ClassVar[int]
    prefix: bytes
    start_after: bytes
    def __init__(self, prefix: _Optional[bytes] = ..., start_after: _Optional[bytes] = ...) -> None: ...

class ListQueuesResponse(_message.Message):
    __slots__ = ["next", "queues"]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    next: bytes
    queues: _containers.RepeatedCompositeFieldContainer[QueueCounts]
    def __init__(self, queues: _Optional[_Iterable[_Union[QueueCounts, _Mapping]]] = ..., next: _Optional[bytes] = ...) -> None: ...

class QueueCounts(_message.Message):
    __slots__ = ["dead", "delayed", "queue", "running", "waiting"]
    DEAD_FIELD_NUMBER: _ClassVar[int]
    DELAYED_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    RUNNING_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    dead: int
    delayed: int
    queue: bytes
    running: int
    waiting: int
    def __init__(self, queue: _Optional[bytes] = ..., waiting: _Optional[int] = ..., running: _Optional[int] = ..., delayed: _Optional[int] = ..., dead: _Optional[int] = ...) -> None: ...

class RetryJobRequest(_message.Message):
    __slots__ = ["id", "queue", "request_id"]
    ID_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    id: bytes
    queue: bytes
    request_id: _kv_pb2.RequestId
    def __init__(self, queue: _Optional[bytes] = ..., id: _Optional[bytes] = ..., request_id: _Optional[_Union[_kv_pb2.RequestId, _Mapping]] = ...) -> None: ...

class RetryJobResponse(_message.Message):
    __slots__ = ["retried", "revision"]
    RETRIED_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    retried: bool
    revision: int
    def __init__(self, retried: bool = ..., revision: _Optional[int] = ...) -> None: ...

class ShowQueueRequest(_message.Message):
    __slots__ = ["limit", "preview", "queue", "start_after", "state"]
    class State(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = []
    DEAD: ShowQueueRequest.State
    DELAYED: ShowQueueRequest.State
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    NONE: ShowQueueRequest.State
    PREVIEW_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    RUNNING: ShowQueueRequest.State
    START_AFTER_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    WAITING: ShowQueueRequest.State
    limit: int
    preview: bool
    queue: bytes
    start_after: bytes
    state: ShowQueueRequest.State
    def __init__(self, queue: _Optional[bytes] = ..., state: _Optional[_Union[ShowQueueRequest.State, str]] = ..., start_after: _Optional[bytes] = ..., limit: _Optional[int] = ..., preview: bool = ...) -> None: ...

class ShowQueueResponse(_message.Message):
    __slots__ = ["counts", "jobs", "next"]
    COUNTS_FIELD_NUMBER: _ClassVar[int]
    JOBS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    counts: QueueCounts
    jobs: _containers.RepeatedCompositeFieldContainer[Job]
    next: bytes
    def __init__(self, counts: _Optional[_Union[QueueCounts, _Mapping]] = ..., jobs: _Optional[_Iterable[_Union[Job, _Mapping]]] = ..., next: _Optional[bytes] = ...) -> None: ...

class TakeJobsRequest(_message.Message):
    __slots__ = ["after", "attempts", "lease", "limit", "most", "only_repeat", "queue", "ttl_ms", "wait_ms"]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    MOST_FIELD_NUMBER: _ClassVar[int]
    ONLY_REPEAT_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    WAIT_MS_FIELD_NUMBER: _ClassVar[int]
    after: int
    attempts: int
    lease: int
    limit: int
    most: int
    only_repeat: bool
    queue: bytes
    ttl_ms: int
    wait_ms: int
    def __init__(self, queue: _Optional[bytes] = ..., lease: _Optional[int] = ..., ttl_ms: _Optional[int] = ..., most: _Optional[int] = ..., after: _Optional[int] = ..., attempts: _Optional[int] = ..., limit: _Optional[int] = ..., wait_ms: _Optional[int] = ..., only_repeat: bool = ...) -> None: ...

class TakeJobsResponse(_message.Message):
    __slots__ = ["jobs", "revision"]
    JOBS_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    jobs: _containers.RepeatedCompositeFieldContainer[Job]
    revision: int
    def __init__(self, jobs: _Optional[_Iterable[_Union[Job, _Mapping]]] = ..., revision: _Optional[int] = ...) -> None: ...
