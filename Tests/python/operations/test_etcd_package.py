"""The maintainer scripts of both packages, run by real dpkg in a temporary root."""

import os
import shutil
import subprocess

import pytest
from rig import ROOT

pytestmark = pytest.mark.suite(quick=True)
SCRIPTS = {f"DEBIAN/{name}": (ROOT / "packaging/debian-etcd" / name).read_text() for name in ("preinst", "postrm")}
PURGES_DATA = '#!/bin/sh\n[ "$1" != purge ] || rm -r "${DPKG_ROOT:?}/var/lib/etcd"\n'


class System:
    def __init__(self, directory):
        self.directory, self.root = directory, directory / "root"
        self.data = self.root / "var/lib/etcd"
        for path in (self.data, self.root / "var/lib/dpkg"):
            path.mkdir(parents=True)
        # The scripts run outside a chroot, and must not reach this machine's systemd.
        for name in ("systemctl", "deb-systemd-helper"):
            (directory / name).symlink_to(shutil.which("true"))

    def dpkg(self, *words):
        command = ["dpkg", f"--root={self.root}", "--log=/dev/null", "--force-script-chrootless,not-root,bad-path", *words]
        return subprocess.call(command, env=os.environ | {"PATH": f"{self.directory}:{os.environ['PATH']}"}) == 0

    def install(self, name, files, fields=""):
        tree = self.directory / name
        shutil.rmtree(tree, ignore_errors=True)
        control = f"Package: {name}\nVersion: 1\nArchitecture: all\nMaintainer: test\nDescription: test\n{fields}"
        for path, text in (files | {"DEBIAN/control": control}).items():
            (tree / path).parent.mkdir(0o755, parents=True, exist_ok=True)
            (tree / path).write_text(text)
            (tree / path).chmod(0o755)
        subprocess.run(["dpkg-deb", "--build", tree], check=True)
        return self.dpkg("--install", f"{tree}.deb")

    def replace_etcd(self, files):
        return self.install("swiftwater-etcd", SCRIPTS | {"usr/bin/etcd": "new"} | files, "Conflicts: etcd-server\nReplaces: etcd-server\n")


@pytest.fixture(params=["installed", "removed"])
def system(request, tmp_path):
    """apt removes etcd-server before it unpacks the replacement, and dpkg alone afterwards."""
    made = System(tmp_path)
    assert made.install("etcd-server", {"DEBIAN/postrm": PURGES_DATA, "usr/bin/etcd": "old"})
    assert made.install("bystander", {"usr/bin/taken": ""})
    assert request.param == "installed" or made.dpkg("--remove", "etcd-server")
    return made


@pytest.mark.parametrize("fault", [{"usr/bin/taken": ""}, {"DEBIAN/preinst": SCRIPTS["DEBIAN/preinst"] + "false\n"}])
def test_an_aborted_installation_leaves_etcd_server_as_it_was(system, fault):
    assert not system.replace_etcd(fault)
    assert (system.root / "var/lib/dpkg/info/etcd-server.postrm").read_text() == PURGES_DATA
    assert (system.root / "var/lib/dpkg/diversions").read_text() == ""
    assert system.dpkg("--purge", "etcd-server") and not system.data.exists()


def test_once_replaced_etcd_server_never_deletes_the_data(system):
    assert system.replace_etcd({}) and system.dpkg("--remove", "swiftwater-etcd")
    assert not system.replace_etcd({"usr/bin/taken": ""})
    assert system.dpkg("--purge", "etcd-server") and system.data.exists()


def test_a_purge_of_the_replacement_keeps_the_data_and_says_where(system, capfd):
    assert system.replace_etcd({}) and system.dpkg("--purge", "swiftwater-etcd")
    assert system.data.exists() and "kept the data in /var/lib/etcd" in capfd.readouterr().out


@pytest.mark.parametrize("own", [[], ["var/lib/swiftwater/data/log", "var/backups/swiftwater/one", "etc/swiftwater/archive.key"]])
def test_a_purge_keeps_data_backups_and_keys_and_says_where(tmp_path, capfd, own):
    system, settings = System(tmp_path), "etc/swiftwater/swiftwater.yaml"
    script = (ROOT / "packaging/debian/postrm").read_text()
    assert system.install("swiftwater", {"DEBIAN/postrm": script, "DEBIAN/conffiles": f"/{settings}\n", settings: ""})
    for folder in ("var/lib/swiftwater", "var/backups/swiftwater", "var/log/swiftwater"):
        (system.root / folder).mkdir(parents=True)
    for path in own:
        (system.root / path).parent.mkdir(exist_ok=True)
        (system.root / path).write_text("precious")
    assert system.dpkg("--purge", "swiftwater")
    assert all((system.root / path).read_text() == "precious" for path in own) and not (system.root / settings).exists()
    left = {f"/{path.relative_to(system.root)}" for pattern in ("etc/swiftwater", "var/*/swiftwater") for path in system.root.glob(pattern)}
    named = {line.split()[-1] for line in capfd.readouterr().out.splitlines() if line.startswith("swiftwater: kept")}
    assert left == named and len(left) == len(own)
