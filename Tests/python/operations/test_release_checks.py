"""What the release workflow and the Debian package check by themselves. The guest stage runs the package's check under real systemd."""

import os
import re
import shutil

import pytest
from rig import ROOT, free_ports

pytestmark = pytest.mark.suite(seconds=5)
# Runs the temporary unit's command as systemd would, with its variables and its output file.
SYSTEMCTL = r"""#!/bin/sh
case $1 in
    --quiet) [ -e active ] ;;
    show) echo "{ path=$(cat active) ; argv[]=… }" ;;
    cat) cat unit ;;
    start)
        cp "run/systemd/system/$2" copy
        setting() { sed -n "s/^$1=//p" copy | tail -1; }
        env $(setting Environment) $(setting ExecStart) >"$(setting StandardOutput | cut -d: -f2)" 2>&1 ;;
esac
"""


def test_the_restore_test_passes_only_for_a_whole_archive(rig):
    def run(action, folder, status):
        return rig.run(ROOT / "scripts/restore-test", action, rig.binaries, folder, "--port", str(free_ports(1)[0]), status=status)

    run("write", "whole", 0)
    assert run("restore", "whole", 0).stdout == "restored 4001 keys\n"
    shutil.copytree(rig.directory / "whole", rig.directory / "short")
    for path in rig.directory.glob("short/archive/*/*/"):
        if path.is_dir() and path.name != "base":
            shutil.rmtree(path)
    assert "2000 keys differ" in run("restore", "short", 1).stderr


@pytest.fixture
def restart(rig):
    """Runs the packages' restart-member for a unit with one drop-in. `program` is what the unit runs, or None if it is stopped."""
    for name, text in ("systemctl", SYSTEMCTL), ("deb-systemd-invoke", '#!/bin/sh\necho "$@"\n'):
        (rig.directory / name).write_text(text)
        (rig.directory / name).chmod(0o755)
    (rig.directory / "run/systemd/system").mkdir(parents=True)

    def run(variable, program="/usr/bin/swiftwaterd"):
        if program:
            (rig.directory / "active").write_text(program)
        (rig.directory / "unit").write_text((ROOT / "packaging/debian/swiftwater.service").read_text() + f"""[Service]
            Environment={variable}
            ExecStopPost=/bin/false
            ExecStart=
            ExecStart={rig.binaries}/swiftwaterd \\
                # A comment does not end the line.
                --data-dir data
            """)
        environment = {"DPKG_ROOT": rig.directory, "PATH": f"{rig.directory}:{os.environ['PATH']}"}
        done = rig.run(ROOT / "packaging/debian/restart-member", "swiftwater.service", env=environment, status=0)
        assert not [path for path in rig.directory.glob("run/**/*") if path.is_file()]
        return done
    return run


def test_an_upgrade_restarts_a_member_whose_configuration_is_valid(rig, restart):
    done = restart("SWIFTWATER_IO_THREADS=1")
    assert (done.stdout, done.stderr) == ("restart swiftwater.service\n", "")
    copy = (rig.directory / "copy").read_text()
    assert "\nUser=swiftwater\n" in copy and not re.search("ExecStopPost|Restart=|WantedBy", copy)
    assert not (rig.directory / "data").exists()


def test_an_upgrade_leaves_a_member_running_if_the_new_program_refuses_its_configuration(restart):
    done = restart("SWIFTWATER_IO_THREADS=many")
    assert done.stdout == "" and "swiftwater.service was not restarted" in done.stderr and "many" in done.stderr


@pytest.mark.parametrize("program", [None, "/usr/local/bin/wrapper"])
def test_an_upgrade_checks_neither_a_stopped_unit_nor_a_wrapper(rig, restart, program):
    assert restart("SWIFTWATER_IO_THREADS=many", program).stdout == "restart swiftwater.service\n"
    assert not (rig.directory / "copy").exists()
