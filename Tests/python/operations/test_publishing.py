"""scripts/publish, against a registry on loopback."""

import hashlib
import json
import re
import shutil
import tarfile

import pytest
from etcd_rig import http_get
from expect import equal, eventually
from kubernetes import program
from manual_pages import page
from rig import ROOT, Rig, free_address

# Packing only computes, and beside the other slow suites it gets a fraction of a processor.
pytestmark = [pytest.mark.suite(slow=True, seconds=60, needs=("helm", "cosign", "syft", "tsc"), setup=("publish", "wheel", "typescript")),
              pytest.mark.timeout(1200)]


@pytest.fixture(autouse=True)
def tools(monkeypatch):
    monkeypatch.syspath_prepend(ROOT / "packaging/tools")
    monkeypatch.setenv("PATH", str(ROOT / ".venv/publish/bin"), prepend=":")


@pytest.fixture(scope="module")
def dist():
    with Rig() as rig:
        rig.run(ROOT / "scripts/package", "--programs", rig.binaries, "--version", "1.2.3", "--out", "dist", status=0, timeout=900)
        yield rig.directory / "dist"


def test_every_artifact_has_a_bill_and_a_scanner_finds_the_images_libraries(rig, dist):
    artifacts = [path for path in dist.glob("swiftwater*") if path.suffix != ".json"]
    bills = {path: json.loads(path.with_name(f"{path.name}.cdx.json").read_text()) for path in artifacts}
    for path, bill in bills.items():
        equal(bill["metadata"]["component"]["hashes"][0]["content"], hashlib.sha256(path.read_bytes()).hexdigest())
    images = [path for path in artifacts if path.name.endswith(".oci.tar")]
    equal((len(artifacts), len(images)), (9, 2))
    for path in images:
        scan = rig.run("syft", f"oci-archive:{path}", "-o", "json", env={"SYFT_CHECK_FOR_APP_UPDATE": "false", "HOME": rig.directory})
        report = json.loads(scan.stdout)
        found = [each for each in report["artifacts"] if each["type"] == "deb"]
        equal(report["distro"]["id"], "debian")
        assert {"openssl", "nghttp2", "libuv1", "curl", "glibc"} <= {each["metadata"]["source"] for each in found}
        for each in found:
            equal(each["version"], rig.run("dpkg-query", "-W", "-f", "${Version}", each["name"], status=0).stdout)
        equal({(each["name"], each["version"]) for each in bills[path]["components"] if each.get("purl", "").startswith("pkg:deb/")},
              {(each["name"], each["version"]) for each in found})
        assert {"swift", "swift-nio"} <= {each["name"] for each in bills[path]["components"]}


def verify(rig, address):
    """The exit status of each command that the manual gives for a key of one's own."""
    [script] = re.findall(r"```sh\n(cosign [^`]*cosign\.pub[^`]*)```", page("start/install"))
    script = re.sub(r"\d+\.\d+\.\d+", "1.2.3", script).replace("registry.example.net", address).replace("\\\n", "")
    return [rig.run("sh", "-c", line, cwd=rig.directory / "dist").returncode for line in script.splitlines()]


def test_the_published_chart_names_the_published_image_and_all_is_signed(rig, dist, monkeypatch):
    import image
    address, helm = free_address(), program("helm")
    (rig.directory / "registry.yml").write_text(json.dumps({"version": "0.1", "storage": {"inmemory": {}}, "http": {"addr": address}}))
    rig.spawn("registry", ROOT / ".venv/registry/usr/bin/docker-registry", "serve", "registry.yml")
    eventually(lambda: http_get(f"http://{address}/v2/")[0] == 200, "the registry answers")
    shutil.copytree(dist, rig.directory / "dist")
    publish = [ROOT / "scripts/publish", "dist", "1.2.3", f"{address}/Team", "--plain-http", "--key=dist/cosign.key"]
    monkeypatch.setenv("COSIGN_PASSWORD", "")
    monkeypatch.setenv("PATH", helm.rpartition("/")[0], prepend=":")
    monkeypatch.setenv("HOME", str(rig.directory))
    [other] = {"amd64", "arm64"} - {image.ARCHITECTURE}
    assert other in rig.run(*publish, status=1).stderr

    # This machine cannot build the other architecture, so that image has no programs.
    monkeypatch.setattr(image, "ARCHITECTURE", other)
    layer = image.tar({"placeholder": b""})
    for name in "swiftwater", "swiftwater-etcd":
        (rig.directory / f"dist/{name}_1.2.3_{other}.oci.tar").write_bytes(image.archive(layer, image.gzipped(layer), {}, "1.2.3"))
    assert "cosign" in rig.run(*publish, status=1).stderr
    equal(json.loads(http_get(f"http://{address}/v2/_catalog")[1]), {"repositories": []})
    rig.run("cosign", "generate-key-pair", cwd=rig.directory / "dist", status=0)
    rig.run(*publish, status=0, timeout=600)
    equal(rig.run("sha256sum", "--check", "SHA256SUMS", cwd=rig.directory / "dist", status=0).stdout.count(": OK"), 20)
    rendered = rig.run(helm, "template", f"oci://{address}/team/charts/swiftwater", "--plain-http", status=0).stdout
    [named] = set(re.findall(r'image: "(.*)"', rendered))
    for reference in named, f"{address}/team/swiftwater-etcd:1.2.3":
        for architecture in "amd64", "arm64":
            found = rig.run("skopeo", "--override-arch", architecture, "inspect", "--tls-verify=false", f"docker://{reference}", status=0)
            equal(json.loads(found.stdout)["Architecture"], architecture)
    rig.run("skopeo", "copy", "--src-tls-verify=false", f"docker://{named}", "dir:pulled", status=0)
    with tarfile.open(max((rig.directory / "pulled").iterdir(), key=lambda path: path.stat().st_size)) as files:
        equal([files.getmember(path).mode for path in ("usr/bin/swiftwaterd", "tmp", "var/tmp")], [0o755, 0o1777, 0o1777])

    # The checksums' signature, the checksums, the image and the chart.
    equal(verify(rig, address), [0, 0, 0, 0])
    [wheel] = rig.directory.glob("dist/swiftwater_server-*.whl")
    wheel.write_bytes(b"changed")
    equal(verify(rig, address), [0, 1, 0, 0])
    rig.run("sh", "-c", "sha256sum swiftwater* >SHA256SUMS", cwd=rig.directory / "dist", status=0)
    (rig.directory / "changed.tar").write_bytes(image.archive(layer, image.gzipped(layer), {"User": "0"}, "1.2.3"))
    rig.run("skopeo", "copy", "--dest-tls-verify=false", "oci-archive:changed.tar", f"docker://{named}", status=0)
    rig.run(helm, "package", ROOT / "packaging/helm", "--version=1.2.3", status=0)
    rig.run(helm, "push", "swiftwater-1.2.3.tgz", f"oci://{address}/team/charts", "--plain-http", status=0)
    equal([bool(status) for status in verify(rig, address)], [True, False, True, True])


def test_a_symbol_of_a_newer_glibc_is_found_and_can_be_avoided(rig):
    import symbols
    source = "#include <math.h>\nint main(int count, char **words) { return hypot(3 * count, 4); }"
    for flags, found in ([], ["GLIBC_2.35 (hypot)"]), ([ROOT / "packaging/tools/old_glibc.c", "-Wl,--wrap=hypot"], []):
        rig.run("cc", "-xc", "-", *flags, "-lm", "-o", "program", input=source, status=0)
        equal(symbols.too_new(rig.directory / "program"), found)
        rig.run("./program", status=5)
