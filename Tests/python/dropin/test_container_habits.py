"""What images and service managers do to a member."""

import os
import shutil
import signal

import pytest
from switch_steps import FLAGS, assert_keeps_etcd_out, logs, put, value

pytestmark = pytest.mark.suite(needs_root=True, io_threads=2)


def test_data_in_a_layer_of_an_image_converts(etcd):
    member = etcd.member(flags=FLAGS | {"snapshot-count": 1}).start(real=True)
    put(member, "baked in")
    member.stop()
    for name in "upper", "work":
        (etcd.directory / name).mkdir()
    mount = 'mount -t overlay -o "lowerdir=$0,upperdir=upper,workdir=work,redirect_dir=off" none "$0" && exec "$@"'
    for real in False, True, False:
        member.prefix = ["unshare", "--mount", "sh", "-c", mount, member.data]
        if real:
            assert_keeps_etcd_out(member)
            continue
        member.start(wait=False).prefix = []
        assert value(member) == "baked in"
        member.stop()
    assert {path.suffix for path in (etcd.directory / "upper/member/etcd-before-switch/snap").iterdir()} == {"", ".snap"}


@pytest.mark.parametrize("part", [".", "member", "member/wal", "member/snap/db"])
def test_a_directory_of_another_user_is_named_with_its_owner(etcd, part):
    member = etcd.member(flags=FLAGS).start(real=True)
    member.stop()
    for path in member.data, *member.data.rglob("*"):
        os.chown(path, 4711 if path == member.data / part else 0, -1)
    member.prefix = [shutil.which("setpriv"), "--bounding-set=-dac_override,-dac_read_search", "--inh-caps=-all"]
    assert member.start(wait=False).wait_for_exit() == 1
    assert f"{member.data / part} belongs to uid 4711" in member.log()


def test_a_hangup_does_not_stop_a_member(etcd):
    member = etcd.member().start()
    member.child.send_signal(signal.SIGHUP)
    logs(member, "rereading the certificates")
    put(member, "alive")
