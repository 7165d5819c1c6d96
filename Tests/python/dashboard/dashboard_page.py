"""The dashboard in headless Chromium, and a cluster that it may disturb."""

import contextlib
import re

import httpx
from expect import equal, eventually
from http_member import HTTPCluster, leader_of, wait_until_ready
from rig import ROOT

SCREENSHOTS = ROOT / ".build/test-logs/page"
# What Chromium says about a member that is gone, or that refuses what it was asked on purpose, is no fault of the page's.
NETWORK = re.compile(r"Failed to load resource: (net::ERR|the server responded with a status of (401|409|501|503))"
                     r"|ERR_(CONNECTION|INCOMPLETE|EMPTY)")
SCREENS = {"desktop": {"width": 1440, "height": 900}, "phone": {"width": 390, "height": 844}}

# Only the grid of log entries and the tables of Top may scroll sideways.
OUT_OF_REACH = """() => [...document.querySelectorAll(
  ':is(nav a, button, input, select, td, .panel):not(.logs *, #view-top table *)')]
  .filter((node) => node.getBoundingClientRect().right > innerWidth).map((node) => node.outerHTML.slice(0, 80))"""


class FaultyCluster(HTTPCluster):
    """Members that may be disturbed on purpose, from a page that has the token."""
    token = "0123456789abcdef"

    def __init__(self, **options):
        super().__init__(**options)
        (self.directory / "token").write_text(self.token)
        for member in self.members:
            member.flags += ["--enable-faults", "--control", self.directory]

    def dashboard(self):
        return f"http://{self.http[0]}/#token={self.token}"

    def cut_off(self, members, apart):
        """Cuts every link of the members at the places `apart`, and mends the others. No page is told."""
        for i, member in enumerate(members):
            links = [{"peer": f"n{j + 1}", **dict.fromkeys(["drop_to", "drop_from"], i in apart or j in apart)} for j in range(3) if j != i]
            equal(member.post("/v1/fault/set-links", {"links": links}, headers={"Authorization": f"Bearer {self.token}"}).status_code, 200)


class Page:
    def __init__(self, browser, address, scheme="light", width=1440, height=900):
        self.page = browser.new_page(viewport={"width": width, "height": height}, color_scheme=scheme)
        self.errors = []
        self.page.on("pageerror", lambda error: self.errors.append(str(error)))
        self.page.on("console", lambda message: message.type == "error" and not NETWORK.search(message.text)
                     and self.errors.append(message.text))
        self.page.on("dialog", self.dialog)
        self.page.set_default_timeout(60_000)
        self.page.goto(address)

    def dialog(self, dialog):
        self.errors.append(f"a dialog: {dialog.message}")
        dialog.accept()

    def answer(self, button):
        """Answers the question that the page asks."""
        self.until(self.page.locator("dialog").is_visible, "the page asks first")
        self.page.locator("dialog").get_by_role("button", name=button).click()

    def view(self, name):
        self.page.click(f"nav a[href='#{name}']")

    def text(self, selector):
        return self.page.inner_text(selector)

    def until(self, condition, what):
        """As `eventually`, while the page goes on. `what` may be a function that tells how far it came."""
        try:
            eventually(lambda: condition() or self.page.wait_for_timeout(50), "" if callable(what) else what, pause=0)
        except AssertionError as error:
            error.add_note(str(what()) if callable(what) else "")
            raise

    def roles(self):
        return self.page.evaluate("() => Object.fromEntries([...document.querySelectorAll('#members tbody tr')].map("
                                  "(row) => [row.children[0].textContent, row.children[1].textContent]))")

    def logs(self):
        """The last index of each member, as the table says it; 0 where it says nothing."""
        cells = self.page.locator("#members tbody tr td:nth-child(4)").all_text_contents()
        return [int(cell.replace(",", "").replace("–", "0")) for cell in cells]

    def command(self, command, key=None, value=None):
        self.page.select_option("#command [name=command]", command)
        if key is not None:
            self.page.fill("#command [name=key]", key)
        if value is not None:
            self.page.fill("#command [name=value]", value)
        self.page.click("#command button")


@contextlib.contextmanager
def open_page(browser, address, request):
    """Fails on any error in the browser's console, and takes a picture if the test has failed."""
    page, failures = Page(browser, address), request.session.testsfailed
    with page.page:
        yield page
        if request.session.testsfailed > failures:
            page.page.screenshot(path=SCREENSHOTS / f"failed-{request.node.name}.png")
    equal([error for error in page.errors if not was_refused_by_a_starting_member(error)], [])


def was_refused_by_a_starting_member(error):
    """Until a member knows the cluster's addresses, it takes their pages for foreign ones. That must not last."""
    if found := re.match(r"Access to \w+ at '(http://\S+)' from origin '(\S+)' has been blocked by CORS", error):
        def is_permitted():
            with httpx.stream("GET", found[1], headers={"Origin": found[2]}, trust_env=False, timeout=30) as response:
                return response.headers.get("Access-Control-Allow-Origin") == found[2]
        return eventually(is_permitted, error, ignoring=httpx.TransportError)


def choose(page, key):
    page.view("keys")
    page.page.fill("#browse [name=prefix]", key)
    page.page.click("#browse button")
    page.page.locator("#keys button", has_text=key).first.click()


def healthy(page, members):
    """Waits until all is well; gives the leader's place."""
    wait_until_ready(members)
    page.view("cluster")
    page.until(lambda: re.match(f"n{leader_of(members) + 1} leads.*all 3", page.text("#summary")), lambda: page.text("#summary"))
    return leader_of(members)


def photograph(page, views, directory=SCREENSHOTS):
    for screen, size in SCREENS.items():
        page.page.set_viewport_size(size)
        for view in views:
            page.view(view)
            page.page.wait_for_selector(f"#view-{view}")
            for scheme in ["dark", "light"]:
                page.page.emulate_media(color_scheme=scheme)
                page.page.screenshot(path=str(directory / f"{view}-{screen}-{scheme}.png"), full_page=True)
            equal((view, page.page.evaluate(OUT_OF_REACH)), (view, []))
            equal((view, page.page.evaluate("() => document.documentElement.scrollWidth")), (view, size["width"]))



def wait_until_shown(page, members):
    """Waits until the page has recorded all writes, so that pausing keeps them. Returns the last index."""
    page.view("cluster")
    last = members[leader_of(members)].get("/v1/cluster/status").json()["last_log_index"]
    page.until(lambda: page.logs() == [last] * 3, "now is shown")
    return last
