"""Imports, restores and mirrors keep leases, users and revisions safe, and accept every healthy input.

    [KEYS=1000000] migrations.py BINARIES [PART-OF-A-TITLE]
"""

import base64
import os
import re
import select
import signal
import struct
import sys
import threading

from expect import equal, eventually, true
from migration_rig import Etcd, Server, prefix, put, refusal, rpc, run_checks

# More than one request of the mirror can name.
KEYS = int(os.environ.get("KEYS", "56000"))
LARGE_REQUESTS = ("--max-request-bytes", str(12 << 20))
LARGE_STORE = ("--max-request-size", "12MiB")
DENIED, ANONYMOUS = "etcdserver: permission denied", "etcdserver: user name is empty"


def renew_until(stop, etcd, lease):
    def renew():
        while not stop.wait(0.2):
            refusal(lambda: next(etcd.call("LeaseKeepAlive", iter([rpc.LeaseKeepAliveRequest(ID=lease)]))))
    thread = threading.Thread(target=renew)
    thread.start()
    etcd.rig.callback(thread.join)
    etcd.rig.callback(stop.set)


def hold_lock(etcd, key):
    """Returns the event that makes the holder give up."""
    lease, stop = etcd.ask("LeaseGrant", TTL=3).ID, threading.Event()
    renew_until(stop, etcd, lease)
    etcd.ask("Put", key=key, value=b"held", lease=lease)
    return stop


def check_a_lease_lives_while_it_is_renewed_in_etcd_and_no_longer(rig):
    etcd = Etcd(rig).start()
    etcd.enable_auth("pw")
    store = etcd.follower("--etcd-user", "root:pw")
    hold_lock(etcd, b"stays")
    gives_up = hold_lock(etcd, b"goes")
    done = store.tool("mirror", "--from-etcd", etcd.at, "--etcd-user", "root:pw", "--switch-over")
    releaser = rig.adopt(done["release_process"])
    equal(done["held_leases"], 2)
    true("stop etcd" in done["next"], done)
    store.sign_in("root", "pw")
    gives_up.set()
    eventually(lambda: not store.get(b"goes"), "a lease that expires in etcd expires here", 30)
    equal(store.get(b"stays"), b"held")
    etcd.stop()
    eventually(lambda: not store.get(b"stays"), "leases expire once etcd has stopped", 30)
    true(select.select([releaser], [], [], 10)[0], "the background process exits")


def check_a_lease_stays_held_through_a_restart_until_it_is_released(rig):
    etcd = Etcd(rig).start()
    hold_lock(etcd, b"lock")
    store = etcd.follower()
    os.kill(store.tool("mirror", "--from-etcd", etcd.at, "--switch-over")["release_process"], signal.SIGKILL)
    store.stop()
    store.start()
    store.ask("Put", key=b"new", value=b"1", lease=store.ask("LeaseGrant", TTL=4).ID)
    eventually(lambda: not store.get(b"new"), "a new lease expires", 30)
    equal(store.get(b"lock"), b"held")
    store.tool("mirror", "--release-leases")
    eventually(lambda: not store.get(b"lock"), "the released lease expires", 30)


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


def check_every_import_keeps_users_and_authentication(rig):
    etcd, readers = Etcd(rig).start(), {"ann": "pä:ß", "bob": "b" * 72}
    etcd.ask("Put", key=b"app/1", value=b"1")
    for name, password in readers.items():
        add_reader(etcd, name, password)
    etcd.ask("UserAdd", name="machine", options={"no_password": True})
    etcd.enable_auth("p:w")
    for user in (), ("--etcd-user", "root:wrong"), ("--etcd-user", "ann:pä:ß"):
        said = Server(rig).make("import", "--from-etcd", etcd.at, "--timeout", "1s", *user, status=2)
        true("--etcd-user" in said, said)
    for way in ("restore", etcd.save()), ("import", "--from-etcd", etcd.at, "--etcd-user", "root:p:w"):
        store = Server(rig)
        equal(store.make(*way)["auth"], {"enabled": True, "users": 4, "roles": 3})
        store.start()
        for name, password in readers.items():
            expect_reader(store, name, password)
        true(refusal(store.sign_in, "machine", ""), "a user without a password signs in")


def check_the_mirror_takes_over_later_changes_of_users_and_renews_its_token(rig):
    etcd = Etcd(rig).start()
    store = etcd.follower()
    add_reader(etcd, "gone", "pw")
    etcd.enable_auth("pw")
    mirror = ("mirror", "--from-etcd", etcd.at, "--etcd-user", "root:pw")
    true("--etcd-user" in store.tool(*mirror[:3], "--switch-over", status=2), "the mirror asks for a user")
    running = rig.spawn(rig.binaries / "swiftwater", "--endpoints", store.at, *mirror)
    eventually(lambda: refusal(store.revision) == ANONYMOUS, "authentication is turned on", 30)
    store.sign_in("gone", "pw")
    etcd.ask("UserChangePassword", name="root", password="pw")
    etcd.stop()
    etcd.token = ""
    etcd.start().sign_in("root", "pw")
    etcd.ask("Put", key=b"app/1", value=b"1")
    eventually(lambda: store.get(b"app/1"), "the mirror signs in again", 30)
    running.kill()
    etcd.ask("UserDelete", name="gone")
    add_reader(etcd, "late", "secret")
    store.tool(*mirror, "--switch-over")
    equal(refusal(store.get, b"app/1"), "etcdserver: invalid auth token")
    expect_reader(store, "late", "secret")


def check_hashed_passwords_the_root_role_and_large_roles(rig):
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


def events(server, revision):
    """Kind and key of each event of one revision, in order."""
    request = rpc.WatchRequest(create_request={"key": b"\0", "range_end": b"\0", "start_revision": revision})
    answers = server.call("Watch", iter([request]))
    first = next(answer for answer in answers if answer.events)
    answers.cancel()
    return [(event.type, event.kv.key) for event in first.events if event.kv.mod_revision == revision]


def fill_interleaved(server, keys):
    """Every other key belongs to the lease that is returned."""
    lease = server.ask("LeaseGrant", TTL=3_600).ID
    server.fill(put(b"k/%07d" % number, lease=lease * (number % 2)) for number in range(2 * keys))
    return lease


def delete_in_bulk(server, lease):
    ranges = [rpc.RequestOp(request_delete_range=prefix(start)) for start in (b"k/00005", b"k/")]
    return [server.ask("LeaseRevoke", ID=lease).header.revision,
            server.ask("Txn", success=[ranges[0], put(b"marker", b"1"), ranges[1]]).header.revision]


def check_the_mirror_follows_large_deletions_as_one_revision(rig):
    etcd = Etcd(rig).start()
    lease = fill_interleaved(etcd, KEYS)
    store = etcd.follower()
    revisions = delete_in_bulk(etcd, lease)
    equal(store.tool("mirror", "--from-etcd", etcd.at, "--until-caught-up")["revision"], revisions[-1])
    equal([store.count(b"k/", revision) for revision in revisions], [KEYS, 0])
    equal(events(store, revisions[-1]), events(etcd, revisions[-1]))


def check_the_way_back_follows_large_deletions_as_one_revision(rig):
    etcd, store, keys = Etcd(rig).start(), Server(rig).start(), KEYS if "KEYS" in os.environ else 1_500
    etcd.fill(put(b"%s/%d" % (start, number)) for start in (b"a", b"s", b"z") for number in range(700))
    lease = fill_interleaved(store, keys)
    rig.spawn(rig.binaries / "swiftwater", "--endpoints", store.at, "mirror", "--to-etcd", etcd.at)
    eventually(lambda: etcd.count(b"z/") == 0, "etcd is made equal", 600)
    equal([etcd.count(start) for start in (b"a/", b"k/", b"s/")], [0, 2 * keys, 0])
    before = etcd.revision()
    delete_in_bulk(store, lease)
    eventually(lambda: etcd.get(b"marker") and etcd.count(b"k/") == 0, "etcd follows", 300)
    equal({etcd.count(b"k/", revision) for revision in range(before, etcd.revision() + 1)}, {2 * keys, keys, 0})


def check_large_values_and_transactions_go_both_ways(rig):
    etcd, large = Etcd(rig).start(*LARGE_REQUESTS), os.urandom(11 << 20)
    etcd.ask("Put", key=b"imported", value=large)
    store = etcd.follower(flags=LARGE_STORE)
    etcd.ask("Put", key=b"followed", value=large)
    etcd.ask("Txn", success=[put(b"part/%d" % number, large[:100_000]) for number in range(110)])
    store.tool("mirror", "--from-etcd", etcd.at, "--switch-over")
    equal((store.revision(), store.count(b"part/")), (etcd.revision(), 110))
    back = Etcd(rig).start(*LARGE_REQUESTS)
    store.tool("mirror", "--to-etcd", back.at, "--switch-over")
    true(back.get(b"imported") == back.get(b"followed") == large and back.count(b"part/") == 110, "all values are back")


def check_a_mirror_into_a_full_store_says_so_and_resumes(rig):
    etcd = Etcd(rig).start()
    store = etcd.follower(flags=("--quota", "4MiB"))
    for number in range(8):
        etcd.ask("Put", key=b"k/%d" % number, value=bytes(1 << 20))
    said = store.tool("mirror", "--from-etcd", etcd.at, "--switch-over", status=2)
    true("--quota" in said, said)
    etcd.ask("Put", key=b"k/etcd is still open")
    store.stop()
    store.start()
    eventually(lambda: not store.ask("Alarm").alarms, "the quota is raised", 30)
    store.tool("mirror", "--from-etcd", etcd.at, "--switch-over")
    equal(store.count(b"k/"), 9)


def check_restores_fill_an_empty_volume_and_give_short_new_revisions(rig):
    store = Server(rig).start()
    last = store.ask("Put", key=b"k", value=b"v").header.revision
    for _ in range(2):
        file = store.save()
        for _ in range(2):
            store = Server(rig)
            (store.directory / "lost+found").mkdir(parents=True)
            inode = store.directory.stat().st_ino
            store.make("restore", file)
            equal(store.directory.stat().st_ino, inode)
            true("not empty" in store.make("restore", file, status=64), "a member is not overwritten")
            true(last < store.start().revision() < 10**14, f"revision {store.revision()} after {last}")
            equal(store.get(b"k"), b"v")
            last = store.ask("Put", key=b"other").header.revision


def check_a_killed_etcd_is_restored_with_a_warning(rig):
    etcd = Etcd(rig).start()
    etcd.ask("Put", key=b"k")
    equal(Server(rig).make("restore", etcd.save())["warnings"], [])
    etcd.stop()
    for source in etcd.directory, etcd.directory / "member/snap/db":
        true("acknowledged writes" in Server(rig).make("restore", source)["warnings"][0], source)


def check_the_marker_of_a_bumped_revision_is_no_damage(rig):
    """`etcdutl snapshot restore --bump-revision` leaves a record without a value at the compacted revision. Older etcd lacks that tool."""
    etcd, store = Etcd(rig).start(), Server(rig)
    revision = etcd.ask("Put", key=b"marker", value=bytes(77)).header.revision
    etcd.ask("Put", key=b"k", value=b"v")
    etcd.call("Compact", rpc.CompactionRequest(revision=revision, physical=True))
    file, size = etcd.save(), etcd.ask("Range", key=b"marker").kvs[0].ByteSize()
    file.write_bytes(file.read_bytes()[:-32].replace(struct.pack("<II", 17, size), struct.pack("<II", 17, 0)))
    store.make("restore", file)
    equal((store.start().get(b"k"), store.get(b"marker")), (b"v", None))


def check_a_survivor_gives_a_snapshot_without_a_quorum(rig):
    members = [Server(rig) for _ in range(3)]
    for number, member in enumerate(members):
        member.spawn("--name", f"n{number}", "--initial-cluster", ",".join(f"n{i}={other.at}" for i, other in enumerate(members)))
    survivor = members[0].wait()
    survivor.ask("Put", key=b"k", value=b"v")
    equal(survivor.get(b"k"), b"v")
    for member in members[1:]:
        member.stop()
    files = [survivor.save(), rig.directory / "backup"]
    survivor.stop()
    survivor.spawn()
    survivor.tool("backup", "--allow-stale", files[1])
    for file in files:
        store = Server(rig)
        store.make("restore", file)
        equal(store.start().get(b"k"), b"v")


if __name__ == "__main__":
    sys.exit(run_checks(sys.modules[__name__]))
