"""A page of somebody else's in the same browser, on the same machine as a cluster."""

import http.server
import json
import threading

import httpx
import pytest
from chromium_tab import open_browser
from expect import equal, eventually, true
from rig import Rig
from up import Up

CLIENT = httpx.Client(timeout=60, headers={"Connection": "close"})

# What a page can send without asking anybody: no header that a browser would ask about first.
SIMPLE_POSTS = """async (addresses) => {
  const answers = [];
  for (const address of addresses) {
    const posts = [
      ['/keys/stolen', { type: 'PUT', value: ['x'] }], ['/v1/kv/set', { key: 'stolen', value: { data: 'x' } }],
      ...['stop', 'terminate', 'freeze', 'restart']
        .flatMap((order) => ['n1', 'n2', 'n3'].map((name) => [`/v1/process/${order}`, { name }])),
      ['/v1/fault/set-links', { links: [{ peer: 'n2', drop_to: true, drop_from: true }] }],
      ['/v1/cluster/remove-server', { name: 'n3' }],
    ];
    for (const [path, body] of posts) {
      const request = { method: 'POST', body: JSON.stringify(body), headers: { 'Content-Type': 'text/plain' } };
      await fetch(`http://${address}${path}`, { ...request, mode: 'no-cors' }).catch(() => {});
      answers.push(await fetch(`http://${address}${path}`, request).then((answer) => answer.status, () => 'refused'));
    }
    answers.push(await fetch(`http://${address}/v1/cluster/status`).then((answer) => answer.text(), () => 'refused'));
    answers.push(await new Promise((resolve) => {
      const source = new EventSource(`http://${address}/v1/events`);
      source.onerror = () => { source.close(); resolve('refused'); };
      source.addEventListener('state', () => resolve('told'));
    }));
  }
  return [...new Set(answers)];
}"""


# How the browser says that it has embedded an address.
EMBED = """([address, tag]) => new Promise((resolve) => {
  const element = Object.assign(document.createElement(tag), { src: address, data: address, href: address, rel: 'prefetch' });
  element.onload = element.onerror = (event) => resolve(event.type);
  document.body.append(element);
})"""


@pytest.fixture(scope="module")
def browser():
    with open_browser("--host-resolver-rules=MAP evil.example 127.0.0.1") as browser:
        yield browser


@pytest.fixture(scope="module")
def up():
    with Rig() as rig:
        yield Up(rig).start()


@pytest.fixture
def cluster(up):
    return up.mend()


class Server(http.server.ThreadingHTTPServer):
    """Another program on this machine that serves pages."""

    def __init__(self, handler, port=0, state=None):
        super().__init__(("127.0.0.1", port), handler)
        self.state, self.loot, self.ended = state, set(), threading.Event()
        threading.Thread(target=self.serve_forever, daemon=True).start()


class Page(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Type", "text/html")
        self.end_headers()
        self.wfile.write(b"<!doctype html><title>Free prizes</title>")

    def log_message(self, *_):
        pass


class Impostor(Page):
    """Poses as a member, and keeps every credential that it is sent."""

    def do_GET(self):
        self.server.loot.update(self.headers.get_all("Authorization", []))
        self.send_response(200)
        for name, value in [("Origin", self.headers["Origin"]), ("Credentials", "true"), ("Headers", "Authorization")]:
            self.send_header(f"Access-Control-Allow-{name}", value)
        self.send_header("Content-Type", "text/event-stream")
        self.end_headers()
        while self.path == "/v1/events" and not self.server.ended.wait(0.1):
            self.wfile.write(f"event: state\ndata: {json.dumps(self.server.state)}\n\n".encode())

    do_OPTIONS = do_GET


def is_untouched(cluster, numbers):
    """Every process runs as before, no link is cut, nothing was written."""
    equal(cluster.process_ids(), numbers)
    eventually(lambda: all(member["reachable"] for member in cluster.status().values()), "all members answer")
    equal(sorted(cluster.status()), cluster.names)
    equal(cluster.run("get", "stolen")[0], 1)


def test_a_page_of_another_program_on_this_machine_gets_nowhere(browser, cluster):
    numbers = cluster.process_ids()
    server = Server(Page)
    try:
        for host in ["127.0.0.1", "localhost"]:
            page = browser.new_page()
            page.goto(f"http://{host}:{server.server_port}/")
            addresses = cluster.http + [address.replace("127.0.0.1", "localhost") for address in cluster.http]
            equal(page.evaluate(SIMPLE_POSTS, addresses), ["refused"])
            page.close()
    finally:
        server.shutdown()
    is_untouched(cluster, numbers)


def test_a_page_cannot_tell_which_keys_exist_where_the_browser_does_not_name_it(browser, cluster):
    """Browsers send Sec-Fetch-Site only over TLS and to the usual names of the loopback."""
    CLIENT.post(f"http://{cluster.http[0]}/keys/secret", json={"type": "PUT", "value": ["x"]}).raise_for_status()
    server, page = Server(Page), browser.new_page()
    try:
        page.goto(f"http://evil.example:{server.server_port}/")
        keys = f"http://[::ffff:127.0.0.1]:{cluster.http[0].rsplit(':', 1)[1]}/keys"
        for tag in ["object", "link", "script", "img", "iframe"]:
            equal((tag, page.evaluate(EMBED, [f"{keys}/secret", tag])), (tag, page.evaluate(EMBED, [f"{keys}/absent", tag])))
    finally:
        page.close()
        server.shutdown()


def test_a_name_that_leads_here_shows_nothing(browser, cluster):
    """To the browser it is one and the same site: the address behind the name has changed (DNS rebinding)."""
    port = cluster.http[0].rsplit(":", 1)[1]
    page = browser.new_page()
    equal(page.goto(f"http://evil.example:{port}/v1/cluster/status").status, 421)
    answer = page.evaluate("""() => fetch('/v1/kv/set', { method: 'POST', body: '{"key":"stolen","value":{"data":"x"}}' })
        .then((answer) => answer.status)""")
    equal(answer, 421)
    page.close()
    equal(cluster.run("get", "stolen")[0], 1)


def test_orders_need_the_token_that_up_printed(browser, cluster):
    for headers in [{}, {"Authorization": "Bearer 00000000000000000000000000000000"}, {"Authorization": "Basic eDp5"}]:
        answer = CLIENT.post(f"http://{cluster.http[0]}/v1/process/stop", json={"name": "n2"}, headers=headers)
        equal((answer.status_code, answer.json()["code"]), (401, "UNAUTHENTICATED"))
        equal(CLIENT.get(f"http://{cluster.http[0]}/v1/fault/list", headers=headers).status_code, 401)
    page = browser.new_page()
    page.goto(f"http://{cluster.http[0]}/#lab")
    page.wait_for_function("() => document.querySelector('#lab-note').textContent.includes('swiftwater up printed')")
    true(page.locator("#heal").is_disabled(), "without the token nothing can be done")
    # In the same tab, as when an address is pasted over the one before.
    page.goto(cluster.dashboard())
    page.click("nav a[href='#lab']")
    page.wait_for_function("() => document.querySelector('#lab-note').textContent.includes('Fault injection is enabled')")
    true("token" not in page.url, "the token does not stay where it can be seen")
    page.close()


def test_a_stranger_at_the_port_of_a_stopped_member_gets_nothing_that_opens_the_laboratory(browser, cluster):
    first, _, third = [CLIENT.get(f"http://{address}/v1/cluster/status").json() for address in cluster.http]
    page = browser.new_page()
    page.goto(cluster.dashboard())
    page.click("nav a[href='#lab']")
    page.wait_for_function("() => document.querySelector('#summary').textContent.includes('all 3 members responding')")
    cluster.of_process("stop", "n3")
    # It names the run of a living member, to get a ticket for that one.
    server = Server(Impostor, int(cluster.http[2].rsplit(":", 1)[1]), third | {"run_id": first.get("run_id")})
    try:
        eventually(lambda: page.wait_for_timeout(20) or server.loot, "the page speaks to the impostor")
    finally:
        server.ended.set()
        server.shutdown()
        server.server_close()
        cluster.of_process("restart", "n3")
    page.click("nav a[href='#members']")
    eventually(lambda: all(member["reachable"] for member in cluster.status().values()), "all members answer")
    for address in cluster.http:
        equal({CLIENT.get(f"http://{address}/v1/process/list", headers={"Authorization": one}).status_code for one in server.loot}, {401})
    page.wait_for_selector("#configuration a")
    true(cluster.dashboard().split("=")[1] not in page.content(), "a link carries the token")
    page.close()


def test_the_last_member_that_runs_cannot_be_stopped_over_http(cluster):
    token = cluster.dashboard().split("=")[1]

    def order(name, member, through=0):
        return CLIENT.post(f"http://{cluster.http[through]}/v1/process/{name}", json={"name": member},
                          headers={"Authorization": f"Bearer {token}"})
    equal(order("stop", "n2").status_code, 200)
    equal(order("freeze", "n3").status_code, 200)
    for name in ["stop", "terminate", "freeze", "restart"]:
        answer = order(name, "n1")
        equal((answer.status_code, "the last member that runs" in answer.json()["message"]), (409, True))
    equal([order("resume", "n3").status_code, order("restart", "n2").status_code], [200, 200])
    # All at once: at least one is left, and more where the messenger was stopped before it spoke.
    answers = []
    threads = [threading.Thread(target=lambda name=name, place=place: answers.append(attempt(order, name, place))) for place,
               name in enumerate(cluster.names)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    states = [process["state"] for process in cluster.lab("show", "--data-dir", str(cluster.directory))["processes"]]
    true("running" in states, f"nobody is left: {states}")
    for name in cluster.names:
        if name not in cluster.process_ids():
            cluster.of_process("restart", name)
    cluster.leader()


def attempt(order, name, place):
    """The messenger may be the one that is stopped."""
    try:
        return order("stop", name, (place + 1) % 3).status_code
    except httpx.TransportError:
        return None


def test_without_enable_faults_nobody_stops_anything_over_http(rig):
    quiet = Up(rig, faults=False).start()
    true("#" not in quiet.dashboard(), "there is no token")
    for name in quiet.names:
        equal(CLIENT.post(f"http://{quiet.http[0]}/v1/process/stop", json={"name": name}).status_code, 501)
    equal(len(quiet.process_ids()), 3)
    # Its owner can, at the terminal.
    quiet.of_process("stop", "n3")
    equal(sorted(quiet.process_ids()), ["n1", "n2"])
