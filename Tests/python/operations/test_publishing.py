"""scripts/publish, against a registry on loopback."""

import json
import re
import tarfile

import pytest
from etcd_rig import http_get
from expect import equal, eventually
from kubernetes import program
from rig import ROOT, free_address

# Packing only computes, and beside the other slow suites it gets a fraction of a processor.
pytestmark = [pytest.mark.suite(slow=True, seconds=60, needs=("helm",), setup=("publish", "wheel")), pytest.mark.timeout(1200)]


@pytest.fixture(autouse=True)
def tools(monkeypatch):
    monkeypatch.syspath_prepend(ROOT / "packaging/tools")


def test_the_published_chart_names_the_published_image(rig, monkeypatch):
    import image
    address, helm = free_address(), program("helm")
    (rig.directory / "registry.yml").write_text(json.dumps({"version": "0.1", "storage": {"inmemory": {}}, "http": {"addr": address}}))
    rig.spawn("registry", ROOT / ".venv/registry/usr/bin/docker-registry", "serve", "registry.yml")
    eventually(lambda: http_get(f"http://{address}/v2/")[0] == 200, "the registry answers")
    rig.run(ROOT / "scripts/package", "--programs", rig.binaries, "--version", "1.2.3", "--out", "dist", status=0, timeout=900)
    publish = [ROOT / "scripts/publish", "dist", "1.2.3", f"{address}/Team", "--plain-http"]
    monkeypatch.setenv("PATH", helm.rpartition("/")[0], prepend=":")
    monkeypatch.setenv("HOME", str(rig.directory))
    [other] = {"amd64", "arm64"} - {image.ARCHITECTURE}
    assert other in rig.run(*publish, status=1).stderr

    # This machine cannot build the other architecture, so that image has no programs.
    monkeypatch.setattr(image, "ARCHITECTURE", other)
    layer = image.tar({"placeholder": b""})
    for name in "swiftwater", "swiftwater-etcd":
        (rig.directory / f"dist/{name}_1.2.3_{other}.oci.tar").write_bytes(image.archive(layer, image.gzipped(layer), {}, "1.2.3"))
    rig.run(*publish, status=0)
    equal(rig.run("sha256sum", "--check", "SHA256SUMS", cwd=rig.directory / "dist", status=0).stdout.count(": OK"), 9)
    rendered = rig.run(helm, "template", f"oci://{address}/team/charts/swiftwater", "--plain-http", status=0).stdout
    [named] = set(re.findall(r'image: "(.*)"', rendered))
    for reference in named, f"{address}/team/swiftwater-etcd:1.2.3":
        for architecture in "amd64", "arm64":
            found = rig.run("skopeo", "--override-arch", architecture, "inspect", "--tls-verify=false", f"docker://{reference}", status=0)
            equal(json.loads(found.stdout)["Architecture"], architecture)
    rig.run("skopeo", "copy", "--src-tls-verify=false", f"docker://{named}", "dir:pulled", status=0)
    with tarfile.open(max((rig.directory / "pulled").iterdir(), key=lambda path: path.stat().st_size)) as files:
        equal([files.getmember(path).mode for path in ("usr/bin/swiftwaterd", "tmp", "var/tmp")], [0o755, 0o1777, 0o1777])


def test_a_symbol_of_a_newer_glibc_is_found_and_can_be_avoided(rig):
    import symbols
    source = "#include <math.h>\nint main(int count, char **words) { return hypot(3 * count, 4); }"
    for flags, found in ([], ["GLIBC_2.35 (hypot)"]), ([ROOT / "packaging/tools/old_glibc.c", "-Wl,--wrap=hypot"], []):
        rig.run("cc", "-xc", "-", *flags, "-lm", "-o", "program", input=source, status=0)
        equal(symbols.too_new(rig.directory / "program"), found)
        rig.run("./program", status=5)
