"""Packs the given programs with scripts/package, and uses what is in the packages. scripts/install-test installs a release."""

import contextlib
import functools
import json
import os
import pathlib
import pty
import re
import select
import subprocess
import sys
import zipfile

import manual_pages
import pytest
import yaml
from etcd_rig import http_get
from expect import equal, eventually, true
from rig import ROOT, Rig, free_address, free_ports

# Packing only computes, and beside the other slow suites it gets a fraction of a processor. The first test packs twice.
PACKING_SECONDS = 900
REPOSITORY = "https://github.com/example/swiftwater"
pytestmark = [pytest.mark.suite(slow=True, seconds=90, needs=("tsc",), setup=("wheel", "typescript")),
              pytest.mark.timeout(2 * PACKING_SECONDS)]
# What is typed, and what Tab makes of its last word.
COMPLETIONS = [("swiftwater repl", "replace-server"), ("swiftwater --timeout 2s get --ra", "--raw"), ("swiftwater lab par", "partition"),
               ("swiftwater --user lab user pas", "passwd"), ("swiftwater lease kee", "keep-alive"), ("swiftwater --output j", "json"),
               ("swiftwater up --http-b", "--http-base-port"), ("swiftwaterd --initial-c", "--initial-cluster")]


class Packages(Rig):
    def output(self, *words, code=0, timeout=240, **environment):
        """Standard output and standard error together."""
        return self.run(*words, env=environment, status=code, capture_output=False, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                        timeout=timeout).stdout

    def pack(self, out):
        self.output(ROOT / "scripts/package", "--programs", self.binaries, "--version", "1.0", "--repository", REPOSITORY, "--out", out,
                    timeout=PACKING_SECONDS)


@pytest.fixture(scope="module")
def packages():
    """The working directory has the packages in `first`, the Debian package's files in `deb`, and the image's in `bundle`."""
    with Packages() as rig, contextlib.chdir(rig.directory):
        rig.pack("first")
        rig.output("sh", "-c", "dpkg-deb --extract first/swiftwater_*.deb deb")
        rig.output("sh", "-c", "mkdir layout && tar -C layout -xf first/swiftwater_*.oci.tar")
        rig.output("umoci", "unpack", "--rootless", "--image", "layout:1.0", "bundle")
        yield rig


@pytest.fixture
def run(packages):
    return packages.output


def test_packing_twice_gives_the_same_bytes(packages, run):
    packages.pack("second")
    equal(run("sh", "-c", "cd second && sha256sum --check ../first/SHA256SUMS").count(": OK"), 18)


def test_the_manuals_test_passes_with_the_installed_wheels(run):
    manual = manual_pages.page("use/testing")
    run(sys.executable, "-m", "venv", "venv")
    run("sh", "-c", "cd first && ../venv/bin/" + manual_pages.blocks(manual, "sh")[0], timeout=600)
    pathlib.Path("test_failover.py").write_text(*manual_pages.blocks(manual, "python"))
    true("1 passed" in run("venv/bin/pytest", "test_failover.py", PATH="/nonexistent"), "the test did not run")


def test_the_servers_wheel_needs_only_what_manylinux_promises(packages, run, monkeypatch):
    monkeypatch.syspath_prepend(ROOT / "packaging/tools")
    import symbols
    [wheel] = pathlib.Path("first").glob("swiftwater_server-*-manylinux_2_34_*.whl")
    run(sys.executable, "-m", "pip", "install", "--no-index", "--target", "target", wheel)
    found = dict(re.findall(r"(\S+) => (\S+)", run("ldd", "target/bin/swiftwater", "target/bin/swiftwaterd")))
    from_system = {name for name, path in found.items() if not path.startswith(os.path.abspath("target"))}
    equal(from_system - {"libc.so.6", "libm.so.6", "libgcc_s.so.1", "libstdc++.so.6"}, set())
    # The other libraries are bundled only with --programs.
    for name in "libcrypt-swiftwater.so.1", "libtinfo.so.6":
        equal(symbols.too_new(found[name]), [])
    [notices] = pathlib.Path("target").glob("*.dist-info/THIRD-PARTY")
    true("==== libcrypt1 " in notices.read_text() and notices.with_name("LGPL-2.1").exists(), "libxcrypt's licence is missing")


def test_the_bundled_libcrypt_checks_bcrypt_passwords(packages, run):
    run(sys.executable, "-m", "pip", "install", "--no-index", "--target", "bcrypt", *pathlib.Path("first").glob("swiftwater_server-*.whl"))
    pathlib.Path("password").write_text("secret")
    address = free_address()
    member = packages.spawn("member", "bcrypt/bin/swiftwaterd", "--data-dir=hashes", "--listen", address, "--password-hash=bcrypt",
                            "--root-password-file=password")
    client = ["bcrypt/bin/swiftwater", "--endpoints", address, "--timeout=1m"]
    run(*client, "--user=root:secret", "set", "a", "b")
    equal(packages.run(*client, "--user=root:wrong", "get", "a").stdout, "")
    member.kill()


def test_each_description_works_on_a_registry(run):
    [npm] = pathlib.Path("first").glob("*_npm.tgz")
    equal(json.loads(run("tar", "xOf", npm, "package/package.json"))["repository"]["url"], f"git+{REPOSITORY}.git")
    descriptions = [run("tar", "xOf", npm, "package/README.md")]
    for wheel in pathlib.Path("first").glob("*.whl"):
        [info] = (path for path in zipfile.Path(wheel).iterdir() if path.name.endswith(".dist-info"))
        fields, _, description = (info / "METADATA").read_text().partition("\n\n")
        true("Description-Content-Type: text/markdown" in fields, fields)
        [page] = re.findall(rf"Project-URL: Documentation, {REPOSITORY}/blob/\w+/(.*)", fields)
        true((ROOT / page).exists(), page)
        descriptions.append(description)
    equal([text[:12] for text in descriptions], ["# Swiftwater"] * 3)
    equal(re.findall(r"\]\((?!https://).*", "".join(descriptions)), [])


def test_man_pages_render_cleanly_and_name_every_option(run):
    pages = sorted(pathlib.Path("deb/usr/share/man").glob("*/*"))
    true(len(pages) > 40, f"only {len(pages)} pages")
    for page in pages:
        equal(run("sh", "-c", f"zcat {page} | groff -Kutf8 -man -Tutf8 -ww -z"), "")
    for command, page in [("swiftwaterd", "man8/swiftwaterd.8"), ("swiftwater", "man1/swiftwater.1"),
                          ("swiftwater up", "man1/swiftwater-up.1")]:
        options = re.findall(r"^  (--[\w-]+)", run("sh", "-c", f"deb/usr/bin/{command} --help"), re.M)
        terms = re.findall(r"^\.TP\nfB&(--[\w-]+?)(?: |fR)", run("zcat", f"deb/usr/share/man/{page}.gz").replace("\\", ""), re.M)
        equal(terms, options)


def test_bash_completes(run):
    for line, wanted in COMPLETIONS:
        name, *rest = line.split()
        script = f". deb/usr/share/bash-completion/completions/{name}; COMP_WORDS=({line}); COMP_CWORD={len(rest)}; _{name}"
        equal(run("bash", "-c", script + '; echo "${COMPREPLY[@]}"'), wanted + "\n")


def test_fish_completes(run):
    for line, wanted in COMPLETIONS:
        script = f"source deb/usr/share/fish/vendor_completions.d/{line.split()[0]}.fish; complete -C '{line}'"
        equal(run("fish", "--no-config", "-c", script, HOME=os.getcwd()).split("\n")[0].split("\t")[0], wanted)


def test_zsh_completes(packages):
    pathlib.Path(".zshrc").write_text("""fpath+=(~/deb/usr/share/zsh/vendor-completions); autoload compinit; compinit -u
        swiftwater swiftwaterd() { echo "<$argv[-1]>" }; PS1='ready '""")
    screen, terminal = pty.openpty()
    seen = bytearray()

    def shows(pattern):
        if select.select([screen], [], [], 0.1)[0]:
            seen.extend(os.read(screen, 65536))
        return re.search(pattern.encode(), seen, re.S)

    shell = packages.spawn("zsh", "zsh", "-di", env={"HOME": os.getcwd(), "ZDOTDIR": None, "TERM": "xterm"},
                           stdin=terminal, stdout=terminal, stderr=terminal, start_new_session=True)
    eventually(lambda: shows("ready "), "a prompt")
    for line, wanted in COMPLETIONS:
        os.write(screen, f"{line}\t\n".encode())
        eventually(functools.partial(shows, f"<{wanted}>.*ready "), f"{line} becomes {wanted}")
    shell.kill()


def test_the_packaged_configuration_is_valid_with_and_without_its_examples(packages, run):
    run(packages.binaries / "swiftwater", "certs", "ca")
    run(packages.binaries / "swiftwater", "certs", "member", "n1", "n1.example.net")
    text = pathlib.Path("deb/etc/swiftwater/swiftwater.yaml").read_text()
    text = text.replace("/etc/swiftwater", "certs").replace("/var/lib/swiftwater", os.getcwd())
    for variant in [text, re.sub(r"^#(?=\w)", "", text, flags=re.M)]:
        pathlib.Path("member.yaml").write_text(variant)
        run("deb/usr/bin/swiftwaterd", "--config", "member.yaml", "--check-config")


def test_the_image_unpacks_and_accepts_the_settings_of_the_stateful_set(packages, run):
    for request in ["ca", "member swiftwater-0 swiftwater-0.swiftwater-members"]:
        run(packages.binaries / "swiftwater", "certs", *request.split(), "--dir", "bundle/rootfs/etc/swiftwater")
    *_, members = yaml.safe_load_all((ROOT / "packaging/kubernetes/swiftwater.yaml").read_text())
    settings = {each["name"]: each.get("value", "swiftwater-0").replace("$(SWIFTWATER_NAME)", "swiftwater-0")
                for each in members["spec"]["template"]["spec"]["containers"][0]["env"]}
    # This root has no /proc, so the program must see its arguments without it.
    user = ["--map-root-user"] if os.getuid() else []
    run("unshare", *user, "--root", "bundle/rootfs", "/usr/bin/swiftwaterd", "--check-config", **settings)
    # This loads libcurl, and contacts nothing.
    s3 = {"SWIFTWATER_ARCHIVE": f"s3://b?endpoint=http://{free_address()}", "AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "s"}
    run("unshare", *user, "--root", "bundle/rootfs", "/usr/bin/swiftwaterd", "--check-config", **settings, **s3)


@contextlib.contextmanager
def healthy_etcd(rig, *command, **settings):
    client, peer = (f"http://127.0.0.1:{port}" for port in free_ports(2))
    urls = {"ETCD_LISTEN_CLIENT_URLS": client, "ETCD_ADVERTISE_CLIENT_URLS": client, "ETCD_LISTEN_PEER_URLS": peer,
            "ETCD_INITIAL_ADVERTISE_PEER_URLS": peer}
    member = rig.spawn("etcd", *command, env=settings | urls | {"ETCD_LOG_LEVEL": "error"})
    eventually(lambda: http_get(f"{client}/health")[0] == 200, f"{command} is healthy")
    yield
    member.kill()


def test_the_etcd_image_starts_a_member_as_root_and_both_images_have_etcd(packages, run):
    run("sh", "-c", "mkdir etcd && tar -C etcd -xf first/swiftwater-etcd_*.oci.tar && umoci unpack --rootless --image etcd:1.0 etcd-bundle")
    unshare = ["unshare", *(["--map-root-user"] if os.getuid() else []), "--pid", "--kill-child", "--mount-proc"]
    for bundle, user, command in [("bundle", 7401, "/usr/bin/swiftwaterd"), ("etcd-bundle", 0, "/usr/local/bin/etcd")]:
        process = json.loads(pathlib.Path(bundle, "config.json").read_text())["process"]
        equal((process["user"]["uid"], process["args"]), (user, [command]))
        os.mkdir(f"{bundle}/rootfs/proc")
        inside = [*unshare, "--root", f"{bundle}/rootfs", "--wd", process["cwd"]]
        settings = dict(entry.split("=", 1) for entry in process["env"])
        for program in ["etcd", "/usr/local/bin/etcd"]:
            equal(run(*inside, program, "--version", **settings)[:13], "etcd Version:")
    with healthy_etcd(packages, *inside, command, **settings):
        equal(os.listdir("etcd-bundle/rootfs/var/lib/etcd"), ["default.etcd"])


def test_the_etcd_unit_starts_a_member_with_the_user_and_settings_of_debians(packages, run):
    def service(path):
        pattern = r"^(?:Type|User|ExecStart|EnvironmentFile|Environment=ETCD_\w+)=.*"
        return sorted(re.findall(pattern, pathlib.Path(path).read_text().replace("%p", "etcd"), re.M))

    run("sh", "-c", "dpkg-deb --extract first/swiftwater-etcd_*.deb deb")
    equal(service("deb/usr/lib/systemd/system/etcd.service"), service(ROOT / ".venv-etcd/usr/lib/systemd/system/etcd.service"))
    with healthy_etcd(packages, "deb/usr/bin/etcd", ETCD_NAME="Host.example.net", ETCD_DATA_DIR="default"):
        true(os.listdir("default"), "the data directory is empty")


@pytest.mark.cluster(members=1)
def test_the_nightly_backup_deletes_older_ones_only_after_its_proof(run, cluster):
    os.mkdir("backups")
    older = ["swiftwater-2001.backup", "swiftwater-2002.backup"]
    for name in older:
        pathlib.Path("backups", name).touch()
    settings = {"PATH": f"{cluster.binaries}:{os.environ['PATH']}", "SWIFTWATER_ENDPOINTS": cluster.endpoints[0], "KEEP": "2"}
    run("swiftwater", "--timeout", "1m", "transaction", "set a 1; set b 2", **settings)
    run("deb/usr/libexec/swiftwater/backup", "backups", code=64, PROOF_PORT="none", **settings)
    equal(sorted(os.listdir("backups")), older)
    said = run("deb/usr/libexec/swiftwater/backup", "backups", PROOF_PORT=str(free_ports(1)[0]), **settings)
    true("serves 2 keys" in said, said)
    equal(sorted(os.listdir("backups"))[:-1], older[1:])
