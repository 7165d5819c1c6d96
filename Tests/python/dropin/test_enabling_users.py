"""What clients meet when authentication is switched on."""

import pytest
from etcd_rig import ETCD_BIN
from expect import eventually
from installer_pki import enable_users

pytestmark = pytest.mark.suite(io_threads=2)


def test_anybody_may_ask_whether_it_is_on(etcd):
    member = etcd.member().start()
    assert "Status: false" in member.ctl("auth", "status")
    enable_users(member)
    assert "Status: true" in member.ctl("auth", "status")


def test_an_open_watch_resumes_if_its_client_can_sign_in(etcd):
    member = etcd.member().start()
    watch = [ETCD_BIN / "etcdctl", f"--endpoints={member.client_url}", "--dial-timeout=30s", "watch", "--rev=1", "key"]
    root, stranger = etcd.spawn("root", *watch, "--user=root:pw"), etcd.spawn("stranger", *watch)
    member.ctl("put", "key", "value-1")
    eventually(lambda: "value-1" in root.log() and "value-1" in stranger.log(), "both watch")
    enable_users(member)
    member.ctl("--user=root:pw", "put", "key", "value-2")
    eventually(lambda: root.assert_running() or "value-2" in root.log(), "root's watch goes on")
    assert root.log().count("value-1") == 1
    stranger.wait_for_exit()
    assert "value-2" not in stranger.log()
