"""Imports, restores and mirrors keep users, roles and passwords."""

import base64
import re

from expect import equal, eventually, true
from migration_rig import Etcd, Server, prefix, refusal

DENIED, ANONYMOUS = "etcdserver: permission denied", "etcdserver: user name is empty"


def add_reader(etcd, name, password):
    etcd.ask("RoleAdd", name=name)
    etcd.ask("RoleGrantPermission", name=name, perm={"permType": "READ", **prefix(b"app/")})
    etcd.ask("UserAdd", name=name, password=password)
    etcd.ask("UserGrantRole", user=name, role=name)


def expect_reader(store, name, password):
    for wrong in ("", password[:-1], password[:20] + "\0x"):
        true("authentication failed" in refusal(store.sign_in, name, wrong), f"{wrong!r} signs in")
    equal(refusal(store.get, b"app/1"), ANONYMOUS)
    store.sign_in(name, password)
    equal((store.get(b"app/1"), refusal(store.get, b"secret"), refusal(store.ask, "Put", key=b"app/1")), (b"1", DENIED, DENIED))


def test_every_import_keeps_users_and_authentication(rig):
    etcd, readers = Etcd(rig).start(), {"ann": "pä:ß", "bob": "b" * 72}
    etcd.ask("Put", key=b"app/1", value=b"1")
    for name, password in readers.items():
        add_reader(etcd, name, password)
    etcd.ask("UserAdd", name="machine", options={"no_password": True})
    etcd.enable_auth("p:w")
    for user in (), ("--etcd-user", "root:wrong"), ("--etcd-user", "ann:pä:ß"):
        said = Server(rig).make("import", "--from-etcd", etcd.endpoint, *user, status=2)
        true("--etcd-user" in said, said)
    for way in ("restore", etcd.save()), ("import", "--from-etcd", etcd.endpoint, "--etcd-user", "root:p:w"):
        store = Server(rig)
        equal(store.make(*way)["auth"], {"enabled": True, "users": 4, "roles": 3})
        store.start()
        for name, password in readers.items():
            expect_reader(store, name, password)
        true(refusal(store.sign_in, "machine", ""), "a user without a password signs in")


def test_the_mirror_takes_over_later_changes_of_users_and_renews_its_token(rig):
    etcd = Etcd(rig).start()
    store = etcd.follower()
    add_reader(etcd, "gone", "pw")
    etcd.enable_auth("pw")
    mirror = ("mirror", "--from-etcd", etcd.endpoint, "--etcd-user", "root:pw")
    true("--etcd-user" in store.tool(*mirror[:3], "--switch-over", status=2), "the mirror asks for a user")
    running = store.background(*mirror)
    eventually(lambda: refusal(store.revision) == ANONYMOUS, "authentication is turned on")
    store.sign_in("gone", "pw")
    etcd.ask("UserChangePassword", name="root", password="pw")
    etcd.kill()
    etcd.token = ""
    etcd.start().sign_in("root", "pw")
    etcd.ask("Put", key=b"app/1", value=b"1")
    eventually(lambda: store.get(b"app/1", serializable=True), "the mirror signs in again")
    running.kill()
    etcd.ask("UserDelete", name="gone")
    add_reader(etcd, "late", "secret")
    store.tool(*mirror, "--switch-over")
    equal(refusal(store.get, b"app/1"), "etcdserver: invalid auth token")
    expect_reader(store, "late", "secret")


def test_hashed_passwords_the_root_role_and_large_roles(rig):
    etcd, store = Etcd(rig).start(), Server(rig).start()
    etcd.enable_auth("from etcd")
    hashed = base64.b64encode(re.search(rb"\$2a\$04\$.{53}", etcd.save().read_bytes())[0]).decode()
    store.enable_auth("pw")
    equal([(perm.permType, perm.key, perm.range_end) for perm in store.ask("RoleGet", role="root").perm], [(2, b"", b"\0")])
    store.ask("UserAdd", name="ann", hashedPassword=hashed)
    for number in range(101):
        store.ask("RoleAdd", name=f"role{number}")
        store.ask("UserGrantRole", user="ann", role=f"role{number}")
    for bad in "no base64", "bm8gaGFzaA==":
        true("hashedPassword" in refusal(store.ask, "UserChangePassword", name="ann", hashedPassword=bad), bad)
    store.ask("UserChangePassword", name="root", hashedPassword=hashed)
    for name in "ann", "root":
        store.sign_in(name, "from etcd")
