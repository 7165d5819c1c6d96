"""After a switch-over, a lease that a client still renews in etcd does not expire in Swiftwater."""

import os
import select
import signal
import threading

import pytest
from etcd import rpc_pb2 as rpc
from expect import equal, eventually, true
from migration_rig import Etcd, adopt, refusal
from rig import PATIENCE

pytestmark = pytest.mark.suite(seconds=35, io_threads=2)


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
    lease, stop = etcd.ask("LeaseGrant", TTL=5).ID, threading.Event()
    renew_until(stop, etcd, lease)
    etcd.ask("Put", key=key, value=b"held", lease=lease)
    return stop


def test_a_lease_lives_while_it_is_renewed_in_etcd_and_no_longer(rig):
    etcd = Etcd(rig).start()
    etcd.enable_auth("pw")
    store = etcd.follower("--etcd-user", "root:pw")
    hold_lock(etcd, b"stays")
    gives_up = hold_lock(etcd, b"goes")
    done = store.tool("mirror", "--from-etcd", etcd.endpoint, "--etcd-user", "root:pw", "--switch-over")
    releaser = adopt(rig, done["release_process"])
    equal(done["held_leases"], 2)
    true("stop etcd" in done["next"], done)
    store.sign_in("root", "pw")
    gives_up.set()
    eventually(lambda: not store.get(b"goes"), "a lease that expires in etcd expires here")
    equal(store.get(b"stays"), b"held")
    etcd.kill()
    eventually(lambda: not store.get(b"stays"), "leases expire once etcd has stopped")
    true(select.select([releaser], [], [], PATIENCE)[0], "the background process exits")


def test_a_lease_stays_held_through_a_restart_until_it_is_released(rig):
    etcd = Etcd(rig).start()
    hold_lock(etcd, b"lock")
    store = etcd.follower()
    os.kill(store.tool("mirror", "--from-etcd", etcd.endpoint, "--switch-over")["release_process"], signal.SIGKILL)
    store.kill()
    store.start()
    store.ask("Put", key=b"new", value=b"1", lease=store.ask("LeaseGrant", TTL=6).ID)
    eventually(lambda: not store.get(b"new"), "a new lease expires")
    equal(store.get(b"lock"), b"held")
    true("--from-etcd" in store.tool("mirror", "--release-leases", status=2), "it asks where etcd is")
    etcd.kill()
    store.tool("mirror", "--from-etcd", etcd.endpoint, "--release-leases")
    eventually(lambda: not store.get(b"lock"), "the released lease expires")
