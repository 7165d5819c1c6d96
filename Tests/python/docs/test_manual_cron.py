"""The manual's cron line for nightly backups works as printed."""

import os

import pytest
from manual_pages import ROOT, blocks, page
from rig import free_ports


@pytest.mark.cluster(members=1)
def test_the_cron_line_reads_settings_with_comments_and_quotes(cluster, rig, tmp_path):
    cluster.cli("set", "greeting", "hello")
    settings = tmp_path / "backup.env"
    settings.write_text(f'# Nightly backups\nSWIFTWATER_ENDPOINTS="{cluster.endpoints[0]}"\nPROOF_PORT={free_ports(1)[0]}\n')
    [line] = blocks(page("operate/backup"), "text")
    # The schedule's five fields and the user precede the command.
    command = line.split(maxsplit=6)[6]
    command = command.replace("/etc/swiftwater/backup.env", str(settings)).replace("/var/backups/swiftwater", str(tmp_path))
    command = command.replace("/usr/libexec/swiftwater/backup", f"bash {ROOT}/packaging/debian/backup")
    done = rig.run("sh", "-c", command, env={"PATH": f"{rig.binaries}:{os.environ['PATH']}"}, status=0)
    assert "serves 1 keys" in done.stdout
    assert len(list(tmp_path.glob("swiftwater-*.backup"))) == 1
