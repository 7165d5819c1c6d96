"""The TypeScript package as users install it: its calls, its types, its manual page and its example."""

import json
import os
import re
import shutil
from pathlib import Path

import pytest
from expect import eventually
from manual_pages import all_pages, blocks, page
from members import Daemon
from npm_project import install_tarball
from rig import ROOT, Rig, free_address
from tls import SecureCluster

pytestmark = [pytest.mark.suite(seconds=90, needs=("tsc", "biome"), setup=("typescript",)), pytest.mark.cluster(members=1)]
CALLS = ROOT / "Tests/typescript/calls.mjs"
FAULTS = ROOT / "Tests/typescript/faults.mjs"
EVERYDAY = ROOT / "Tests/typescript/everyday.mjs"
QUEUES = ROOT / "Tests/typescript/queues.mjs"
SCOPES = ROOT / "Tests/typescript/scopes.mjs"
TYPES = ROOT / "Tests/typescript/types.ts"
RELEASED = ROOT / "Tests/typescript/manual-0.6.0.ts"
DISCOVERY = ROOT / "Examples/typescript/discovery.ts"
TOOL = ROOT / "scripts/typescript"


def program_of(text: str) -> str:
    """A page's blocks continue each other."""
    return "".join(code for language in ("ts", "typescript", "js", "javascript") for code in blocks(text, language))


@pytest.fixture(scope="module")
def project():
    """A folder outside the checkout, with the tarball installed. The examples of all pages, and types.ts, are compiled against it."""
    with Rig() as rig:
        install_tarball(rig, "1.2.3+4.05", {"type": "module"})
        for path in CALLS, FAULTS, EVERYDAY, QUEUES, SCOPES, TYPES, RELEASED, DISCOVERY:
            shutil.copy(path, rig.directory)
        for number, path in enumerate(all_pages()):
            if code := program_of(path.read_text()):
                (rig.directory / ("manual.ts" if path.name == "typescript.md" else f"page-{number}.ts")).write_text(code)
        sources = [path.name for path in rig.directory.glob("*.ts")]
        options = "--strict", "--skipLibCheck", "--module", "nodenext", "--target", "es2022", "--types", "node"
        rig.run(TOOL, "tsc", *options, *sources, status=0)
        yield rig.directory


def settings(cluster):
    return {"SWIFTWATER_ENDPOINTS": ",".join(cluster.endpoints)}


def test_biome_finds_nothing(rig):
    rig.run(TOOL, "lint", status=0)


def test_its_tools_are_set_up_without_swift(rig):
    folders = [folder for folder in os.get_exec_path() if not shutil.which("swift", path=folder)]
    if not shutil.which("bash", path=os.pathsep.join(folders)):
        pytest.skip("Swift is in the folder of the system's programs")
    rig.run(TOOL, "tsc", "--version", env={"PATH": os.pathsep.join(folders)}, status=0)


def test_the_dashboards_typed_modules_pass_strict_checks(rig):
    modules = [path for path in (ROOT / "Sources/API/Dashboard/page").glob("*.js") if path.read_text().startswith("// @ts-check")]
    listed = re.search(r"page/\{(.*?)\}", (ROOT / "biome.json").read_text())[1].split(",")
    assert {path.stem for path in modules} == set(listed)
    # The later --typeRoots counts, and keeps Node's declarations out.
    rig.run(TOOL, "tsc", "--typeRoots", rig.directory, "--allowJs", "--strict", "--noEmit", "--target", "esnext", *modules, status=0)


def test_values_keep_their_type_in_a_project_that_lists_no_types(project, rig):
    (project / "mistake.ts").write_text('import { Client } from "swiftwater";\nconst count: number = await new Client().get("k");\n')
    options = {"strict": True, "module": "nodenext", "noEmit": True, "skipLibCheck": True, "types": []}
    (project / "mistake.json").write_text(json.dumps({"files": ["mistake.ts"], "compilerOptions": options}))
    assert "TS2322" in rig.run(TOOL, "tsc", "--project", project / "mistake.json").stdout


def test_a_member_without_the_json_api_is_named_with_the_remedy(project, rig):
    member = Daemon(rig, "plain", ["--disable-json"]).start().wait_until_ready()
    code = f"import {{ Client }} from 'swiftwater'; await new Client('{member.endpoint}', {{ timeout: Infinity }}).set('k', 'v')"
    assert "without --disable-json" in rig.run("node", "--input-type=module", input=code, cwd=project, status=1).stderr


def test_the_tarball_has_the_releases_version_and_no_dependencies(project):
    installed = project / "node_modules/swiftwater"
    assert json.loads((installed / "package.json").read_text())["version"] == "1.2.3+4.05"
    assert (installed / "LICENSE").read_text() == (ROOT / "LICENSE").read_text()
    assert [*project.glob("node_modules/[!.]*")] == [installed]


def cases_of(path: Path) -> list[str]:
    return re.findall(r"^  async (\w+)\(\)", path.read_text(), re.M)


@pytest.mark.parametrize("case", cases_of(CALLS))
def test_calls(project, shared, case):
    shared.run("node", project / CALLS.name, case, free_address(), env=settings(shared), status=0)


@pytest.mark.parametrize("case", cases_of(EVERYDAY))
def test_everyday(project, shared, case):
    shared.run("node", project / EVERYDAY.name, case, free_address(), env=settings(shared), status=0)


@pytest.mark.parametrize("case", cases_of(QUEUES))
def test_queues(project, shared, case):
    shared.run("node", project / QUEUES.name, case, env=settings(shared), status=0)


def test_random_calls_through_a_scope_agree_with_the_prefix_written_out(project, rig):
    stores = [Daemon(rig, name).start() for name in ("scoped", "plain")]
    endpoints = [store.wait_until_ready().endpoint for store in stores]
    rig.run("node", project / SCOPES.name, os.environ.get("SWIFTWATER_SEED", "1"), *endpoints, status=0)


@pytest.mark.parametrize("case", cases_of(FAULTS))
def test_faults(project, shared, case):
    shared.run("node", project / FAULTS.name, case, env=settings(shared), status=0)


@pytest.mark.parametrize("name", ["manual", RELEASED.stem])
def test_the_manuals_example_prints_its_comments(project, shared, name):
    code = re.sub(r"127\.0\.0\.1:740\d", shared[0].endpoint, (project / f"{name}.js").read_text())
    done = shared.run("node", "--input-type=module", input=code, cwd=project, status=0)
    source = program_of(page("use/typescript")) if name == "manual" else RELEASED.read_text()
    assert done.stdout.splitlines() == re.findall(r"console\.log.* // (.*)", source) != []


def test_the_environment_gives_certificates_and_a_token(project):
    with SecureCluster(members=1, client="root") as cluster:
        files = dict(zip(["SWIFTWATER_CA", "SWIFTWATER_CERT", "SWIFTWATER_KEY"], cluster.cli_flags[1::2], strict=True))

        def run(variables):
            code = "import { Client } from 'swiftwater'; await new Client(undefined, { timeout: 10 }).set('k', 'v')"
            return cluster.run("node", "--input-type=module", input=code, cwd=project, env=settings(cluster) | variables)

        for words in ("user", "add", "root", "--no-password"), ("user", "grant", "root", "root"), ("auth", "enable"):
            cluster.cli(*words)
        assert run(files).returncode == 0
        assert "if the member uses TLS, set ca" in run({}).stderr
        assert "UNAUTHENTICATED" in run(files | {"SWIFTWATER_TOKEN": "stale"}).stderr


@pytest.mark.cluster(failover=True)
def test_a_view_is_cut_off_while_its_member_has_no_quorum(project, cluster):
    code = "import { Client } from 'swiftwater'; const v = await new Client().view(''); setInterval(() => console.log(v.isCutOff), 50)"
    process = cluster.spawn("view", "node", "--input-type=module", "--eval", code, cwd=project, env=settings(cluster))
    eventually(lambda: "false" in process.log(), "the view opens")
    cluster[1].kill()
    cluster[2].kill()
    eventually(lambda: process.log().endswith("true\n" * 60), "the view stays cut off")
    cluster[1].start()
    eventually(lambda: process.log().endswith("false\n"), "the view follows again")


@pytest.mark.cluster(failover=True)
def test_discovery_goes_on_through_a_frozen_leader_and_a_full_restart(project, cluster):
    assert len(DISCOVERY.read_text().splitlines()) <= 15

    def start(name):
        return cluster.spawn(name, "node", project / "discovery.js", name, f"{name}:80", env=settings(cluster))

    def agree(*instances):
        line = " ".join(["peers:", *(f"{each.name}:80" for each in instances)])
        for each in instances:
            eventually(lambda each=each: each.assert_running() or re.findall("peers:.*", each.log())[-1:] == [line], line)

    cluster.cli("transfer-leadership", "n1")
    a, b = start("a"), start("b")
    agree(a, b)
    cluster[0].pause()
    c = start("c")
    agree(a, b, c)
    b.kill()
    agree(a, c)
    cluster.kill()
    cluster.start()
    d = start("d")
    agree(a, c, d)
    assert c.stop() == 0
    assert "services/web/c" not in cluster.cli("keys", "services/")
    agree(a, d)
