"""The throughput that open dashboards cost a cluster.

To the members, a dashboard is one event stream from each of them. curl reads these streams, so that drawing is not measured.
"""

import contextlib
import shutil
import statistics
from argparse import ArgumentParser, Namespace
from collections.abc import Iterator

from .rig.base import Failure, note, require, wait_for
from .rig.cluster import Swiftwater
from .rig.options import add_number
from .rig.report import Figures, alternate, print_table
from .rig.session import Rig


def add_options(parser: ArgumentParser) -> None:
    add_number(parser, "--rounds", 7, "pairs of runs")
    add_number(parser, "--seconds", 4.0, "length of a run")
    add_number(parser, "--pages", 5, "open dashboards")
    add_number(parser, "--clients", 100, "connections")
    add_number(parser, "--inflight", 10, "requests on each connection")
    add_number(parser, "--reads", 0.5, "fraction of reads", zero=True)
    add_number(parser, "--most", 5.0, "fail if the cost exceeds this percentage", zero=True)
    parser.add_argument("--browser", action="store_true", help="open real pages in Chromium, on the same machine")


@contextlib.contextmanager
def streams(cluster: Swiftwater, pages: int) -> Iterator[None]:
    def sizes() -> list[int]:
        return [reader.output.stat().st_size for reader in readers]

    readers = [cluster.rig.spawn("curl", ["curl", "--silent", "--no-buffer", "--noproxy", "*", f"{member.url}/v1/events"])
               for member in cluster.members * pages]
    try:
        wait_for("the event streams", lambda: all(sizes()), 10)
        before = sizes()
        yield
        require(all(reader.is_running for reader in readers), "an event stream ended")
        require(all(now > then for now, then in zip(sizes(), before, strict=True)), "an event stream was silent")
    finally:
        for reader in readers:
            reader.kill()


@contextlib.contextmanager
def browser(cluster: Swiftwater, pages: int) -> Iterator[None]:
    from playwright.sync_api import sync_playwright  # type: ignore[import-not-found]
    chromium = shutil.which("chromium") or shutil.which("chromium-browser") or shutil.which("chromium-headless-shell")
    require(chromium, "chromium not found; run scripts/setup test")
    with sync_playwright() as playwright, playwright.chromium.launch(executable_path=chromium, args=["--no-sandbox"]) as window:
        tabs = [window.new_page() for _ in range(pages)]
        for tab, member in zip(tabs, cluster.members * pages, strict=False):
            tab.goto(member.url)
            tab.wait_for_selector("#summary:has-text('leads in term')")
        yield
        require(all("leads in term" in tab.inner_text("#summary") for tab in tabs), "a dashboard shows no leader")


def measure(cluster: Swiftwater, options: Namespace, pages: int) -> Figures:
    for _ in range(3):
        try:
            term = cluster.term()
            with (browser if options.browser and pages else streams)(cluster, pages):
                report = cluster.bench("--clients", options.clients, "--inflight", options.inflight, "--reads", options.reads,
                                       "--seconds", options.seconds, at=cluster.members)
            require(cluster.term() == term, "there was an election")
            return {"rate": report["ops_per_second"]}
        except Failure as failure:
            note(f"repeating a run: {failure}")
    raise Failure("three runs in a row failed")


def run(rig: Rig, options: Namespace) -> object:
    with Swiftwater(rig) as cluster:
        # A warm-up.
        measure(cluster, options, 0)
        runs = alternate([0, options.pages], options.rounds, lambda pages: measure(cluster, options, pages))
    plain, watched = ([run["rate"] for run in own] for own in runs.values())
    ratios = [one / other for one, other in zip(watched, plain, strict=True)]
    median = statistics.median(ratios)
    print_table(["Dashboards", "Closed, req/s", "Open, req/s", "Median cost"],
                [[options.pages, statistics.median(plain), statistics.median(watched), f"{1 - median:.1%}"]])
    rig.expect(100 * (1 - median) <= options.most, f"the dashboards cost more than {options.most:g}%")
    return {"ratios": ratios, "median": median, "without": plain, "with": watched, "pages": options.pages, "browser": options.browser}
