"""Steps of the tests of `--bootstrap auto`."""

import json
import shutil

from etcd_rig import http_get
from expect import eventually

AUTO = {"initial-cluster-state": "auto"}


def wait_for_votes(members):
    for member in members:
        eventually(lambda each=member: each.assert_running() or http_get(f"{each.client_url}/readyz")[0] == 200, f"{member.name} is ready")
    listed = members[0].json("member", "list")["members"]
    assert sorted(each["name"] for each in listed if not each.get("isLearner")) == [member.name for member in members]
    return {each["name"]: each["ID"] for each in listed}


def wipe(*members):
    for member in members:
        member.kill()
    for member in members:
        shutil.rmtree(member.data)
        member.start(wait=False)


def refuses_writes(member):
    return member.try_ctl("--command-timeout=1s", "put", "stray", "1").returncode != 0


def put_and_archive(member, key, text):
    revision = member.json("put", key, text)["header"]["revision"]
    names = member.rig.directory.glob
    eventually(lambda: any(path.name.split("-")[4:5] == [str(revision)] for path in names("archive/*/*/*")), "the write is archived")


def archive_to(etcd, members, restore):
    for member in members:
        member.env = {"SWIFTWATER_ARCHIVE": f"file://{etcd.directory}/archive", "SWIFTWATER_ARCHIVE_INTERVAL": "100ms",
                      "SWIFTWATER_ARCHIVE_RESTORE": json.dumps(restore)}
