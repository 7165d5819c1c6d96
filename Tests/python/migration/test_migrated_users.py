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
    true(1 < store.ask("AuthStatus").authRevision < 100, "the switch-over restores etcd's revision of the users")


def test_the_mirror_names_the_changes_of_users_that_it_would_undo(rig):
    etcd = Etcd(rig).start()
    etcd.ask("Put", key=b"app/1", value=b"1")
    add_reader(etcd, "ann", "pw")
    add_reader(etcd, "gone", "pw")
    etcd.enable_auth("pw")
    store = etcd.follower("--etcd-user", "root:pw", flags=["--password-hash", "bcrypt"])
    mirror = ("mirror", "--from-etcd", etcd.endpoint, "--etcd-user", "root:pw")
    etcd.ask("UserDelete", name="gone")
    store.tool(*mirror, "--until-caught-up")
    store.sign_in("root", "pw")

    store.ask("UserAdd", name="prometheus", options={"no_password": True})
    store.ask("RoleAdd", name="ops")
    for goal in ["--switch-over"], ["--until-caught-up"], []:
        said = store.tool(*mirror, *goal, status=2)
        true("would delete user prometheus, delete role ops" in said and "--accept-loss" in said, said)
    etcd.ask("Put", key=b"still open")
    store.ask("UserDelete", name="prometheus")
    store.ask("RoleDelete", role="ops")
    store.tool(*mirror, "--until-caught-up")

    # Changes in etcd do not hide those in the store.
    for _ in range(5):
        etcd.ask("UserChangePassword", name="ann", password="pw")
    store.tool(*mirror, "--until-caught-up")
    store.ask("UserChangePassword", name="ann", password="other")
    store.ask("RoleGrantPermission", name="ann", perm={"permType": "READ", "key": b"secret"})
    for _ in range(5):
        etcd.ask("UserChangePassword", name="ann", password="pw")
    said = store.tool(*mirror, "--switch-over", status=2)
    true("would overwrite user ann, overwrite role ann" in said, said)
    store.tool(*mirror, "--switch-over", "--accept-loss")
    store.token = ""
    expect_reader(store, "ann", "pw")


def test_a_snapshot_for_etcd_names_every_user_that_it_locks_out(rig):
    store = Server(rig).start()
    store.ask("UserAdd", name="ann", password="pw")
    store.ask("UserAdd", name="machine", options={"no_password": True})
    store.tool("backup", "open.backup")
    true("sign in to it: ann" in store.tool("etcd-snapshot", "open.backup", "open.db")["warnings"][0], "only a warning is needed")
    store.enable_auth("pw")
    for name, locked_out in ("root", "ann, root"), ("ann", "ann"):
        store.stop()
        said = store.tool("etcd-snapshot", store.data, "back.db", status=2)
        true(re.search(f"sign in to it: {locked_out}\\b(?!,)", said) and not list(rig.directory.glob("back.db*")), said)
        true(locked_out in store.tool("etcd-snapshot", store.data, f"{name}.db", "--accept-loss")["warnings"][-1], "no warning")
        store.start("--password-hash", "bcrypt").sign_in("root", "pw")
        store.ask("UserChangePassword", name=name, password="pw")
    store.stop()
    true("sign in" not in str(store.tool("etcd-snapshot", store.data, "back.db")), "all passwords have bcrypt now")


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
