# mypy: ignore-errors
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

AUTH_ACTION_ADD_ROLE: AuthAction
AUTH_ACTION_ADD_USER: AuthAction
AUTH_ACTION_DELETE_ROLE: AuthAction
AUTH_ACTION_DELETE_USER: AuthAction
AUTH_ACTION_DISABLE: AuthAction
AUTH_ACTION_ENABLE: AuthAction
AUTH_ACTION_GRANT_ADMINISTER: AuthAction
AUTH_ACTION_GRANT_PERMISSION: AuthAction
AUTH_ACTION_GRANT_ROLE: AuthAction
AUTH_ACTION_LIMIT_USER: AuthAction
AUTH_ACTION_REVOKE_ADMINISTER: AuthAction
AUTH_ACTION_REVOKE_PERMISSION: AuthAction
AUTH_ACTION_REVOKE_ROLE: AuthAction
AUTH_ACTION_SET_PASSWORD: AuthAction
AUTH_ACTION_UNSPECIFIED: AuthAction
DESCRIPTOR: _descriptor.FileDescriptor
PERMISSION_KIND_READ: PermissionKind
PERMISSION_KIND_READ_WRITE: PermissionKind
PERMISSION_KIND_WRITE: PermissionKind

class ChangeAuthRequest(_message.Message):
    __slots__ = ["action", "password", "permission", "quota", "role", "user"]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    PASSWORD_FIELD_NUMBER: _ClassVar[int]
    PERMISSION_FIELD_NUMBER: _ClassVar[int]
    QUOTA_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    action: AuthAction
    password: str
    permission: Permission
    quota: Quota
    role: str
    user: str
    def __init__(self, action: _Optional[_Union[AuthAction, str]] = ..., user: _Optional[str] = ..., role: _Optional[str] = ..., password: _Optional[str] = ..., permission: _Optional[_Union[Permission, _Mapping]] = ..., quota: _Optional[_Union[Quota, _Mapping]] = ...) -> None: ...

class ChangeAuthResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class DescribeAuthRequest(_message.Message):
    __slots__ = ["all"]
    ALL_FIELD_NUMBER: _ClassVar[int]
    all: bool
    def __init__(self, all: bool = ...) -> None: ...

class DescribeAuthResponse(_message.Message):
    __slots__ = ["enabled", "roles", "users"]
    ENABLED_FIELD_NUMBER: _ClassVar[int]
    ROLES_FIELD_NUMBER: _ClassVar[int]
    USERS_FIELD_NUMBER: _ClassVar[int]
    enabled: bool
    roles: _containers.RepeatedCompositeFieldContainer[UserRole]
    users: _containers.RepeatedCompositeFieldContainer[User]
    def __init__(self, enabled: bool = ..., users: _Optional[_Iterable[_Union[User, _Mapping]]] = ..., roles: _Optional[_Iterable[_Union[UserRole, _Mapping]]] = ...) -> None: ...

class Permission(_message.Message):
    __slots__ = ["key", "kind", "range_end"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    RANGE_END_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    kind: PermissionKind
    range_end: bytes
    def __init__(self, kind: _Optional[_Union[PermissionKind, str]] = ..., key: _Optional[bytes] = ..., range_end: _Optional[bytes] = ...) -> None: ...

class Quota(_message.Message):
    __slots__ = ["bytes", "requests"]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    REQUESTS_FIELD_NUMBER: _ClassVar[int]
    bytes: int
    requests: int
    def __init__(self, requests: _Optional[int] = ..., bytes: _Optional[int] = ...) -> None: ...

class SignInRequest(_message.Message):
    __slots__ = ["password", "user"]
    PASSWORD_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    password: str
    user: str
    def __init__(self, user: _Optional[str] = ..., password: _Optional[str] = ...) -> None: ...

class SignInResponse(_message.Message):
    __slots__ = ["token"]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    token: str
    def __init__(self, token: _Optional[str] = ...) -> None: ...

class SignOutRequest(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class SignOutResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class User(_message.Message):
    __slots__ = ["has_password", "name", "quota", "roles"]
    HAS_PASSWORD_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    QUOTA_FIELD_NUMBER: _ClassVar[int]
    ROLES_FIELD_NUMBER: _ClassVar[int]
    has_password: bool
    name: str
    quota: Quota
    roles: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, name: _Optional[str] = ..., roles: _Optional[_Iterable[str]] = ..., has_password: bool = ..., quota: _Optional[_Union[Quota, _Mapping]] = ...) -> None: ...

class UserRole(_message.Message):
    __slots__ = ["administers", "name", "permissions"]
    ADMINISTERS_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    PERMISSIONS_FIELD_NUMBER: _ClassVar[int]
    administers: bool
    name: str
    permissions: _containers.RepeatedCompositeFieldContainer[Permission]
    def __init__(self, name: _Optional[str] = ..., permissions: _Optional[_Iterable[_Union[Permission, _Mapping]]] = ..., administers: bool = ...) -> None: ...

class PermissionKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class AuthAction(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []
