"""A member builds the page's remedy. RemedyPrintingTests has the rules."""

import json

import httpx
from dashboard_page import Page
from expect import equal, eventually

FIRST, SECOND = "rebuild-00000000000a", "rebuild-00000000000b"


def diagnosis(code, text):
    steps = [{"kind": "rebuild", "codes": [code], "text": text}]
    return {"cluster_id": "7", "cause": "no_quorum", "explanation": "no leader is known", "steps": steps}


def test_a_member_assesses_the_answers_that_the_page_has_gathered(page):
    def shown(**codes):
        health = {"level": "down", "priority": 20, "advice": "", "steps": [{"kind": "start", "members": ["n2", "n3"], "text": "Start."}]}
        states = [{"name": name, "cluster_id": "7", "health": health, "diagnosis": diagnosis(code, code)} for name, code in codes.items()]
        return page.page.evaluate("""async (states) => {
          const [{ Assessor }, { API }] = await Promise.all([import('./remedy.js'), import('./feed.js')]);
          const feed = { reachable: ['n1'], state: () => states[0], origin: () => location.origin };
          const assessor = new Assessor(feed, new API(feed));
          for (let round = 0; ; round += 1) {
            const found = assessor.about({ answering: states.map((state) => ({ state })), level: 'down', advice: '' });
            if (found.remedies.length || round === 3_000) return found;
            await new Promise((resolve) => { setTimeout(resolve, 20); });
          }
        }""", states)

    agreed = shown(n1=FIRST, n2=FIRST)
    equal([remedy["codes"] for remedy in agreed["remedies"]], [[FIRST]])
    assert agreed["advice"].startswith("n2 runs, but the others cannot connect to it")
    (remedy,) = shown(n1=FIRST, n2=SECOND)["remedies"]
    assert "n1 and n2 offer different rebuilds" in remedy["text"] and not remedy["codes"]


def test_a_member_that_refuses_the_page_shows_its_remedy(page):
    text = f"Restart n1 with --recovery-choice {FIRST}. <b>Nothing</b> is erased."
    refusal = {"message": "words for people", "diagnosis": diagnosis(FIRST, text)}
    page.page.route("**/v1/auth/whoami", lambda route: route.fulfill(status=503, json=refusal))
    page.page.reload()
    page.until(lambda: page.text("#remedies") == text, lambda: page.text("main"))
    assert page.text("#summary").endswith(": no leader is known")
    page.page.locator("#remedies code").last.click()
    equal(page.page.evaluate("() => String(getSelection())"), FIRST)
    page.page.unroute("**/v1/auth/whoami")
    page.until(lambda: page.text("#health h2") == "Healthy" and page.page.is_hidden("#remedies"), lambda: page.text("main"))


def test_a_held_member_is_no_rival_and_its_code_reaches_every_observer(browser, cluster):
    forced, held, _ = cluster.members
    cluster.kill()
    forced.flags.append("--force-new-cluster")
    forced.start().wait_until_ready()
    cluster.cli("--timeout", "60s", "set", "k", "new", at=[forced])
    held.start()

    def remedies():
        return json.loads(cluster.try_cli("--output", "json", "health", at=[held]).stdout).get("remedies")

    (code,) = eventually(remedies, "the held member offers a code")[0]["codes"]
    refusal = httpx.get(f"http://{held.endpoint}/v1/cluster/status", timeout=60).json()["diagnosis"]
    equal((refusal["cause"], refusal["steps"][0]["codes"]), ("held", [code]))
    with (page := Page(browser, f"http://{forced.endpoint}/")).page:
        page.until(lambda: page.text("#health h2") == "Held members" and code in page.text("#remedies"), lambda: page.text("main"))
    verdict = cluster.json("health", at=[forced, held])
    equal((verdict["level"], verdict["condition"], verdict["rival"]), ("degraded", "held_members", False))
