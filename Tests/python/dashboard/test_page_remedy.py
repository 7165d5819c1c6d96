"""The page shows one remedy, by the rules that RemedyPrintingTests has for the command line."""

from expect import equal

FIRST, SECOND, FOLLOW = "rebuild-00000000000a", "rebuild-00000000000b", "follow-0000000000000008aaaaaaaa"


def remedy(text, cluster=7):
    return f"Remedy for cluster {cluster:016x}: {text}"


def test_the_page_chooses_among_remedies(page):
    def chosen(*texts, led=()):
        messages = [{"name": f"n{place + 1}", "message": text} for place, text in enumerate(texts)]
        return page.page.evaluate("async (given) => (await import('./remedy.js')).chooseRemedies(...given)", [messages, list(led)])

    both = remedy(f"{FIRST} or {SECOND}.")
    equal(chosen(remedy("Wait."), remedy(FIRST), both, remedy(SECOND, 5), "an earlier release's message"), [both])
    equal(chosen(remedy("Wait."), remedy("Wait more."), remedy("Start n4.", 9)), [remedy("Wait."), remedy("Start n4.", 9)])
    equal(chosen(remedy(FIRST), led=["7"]), [])
    equal(chosen(remedy(FOLLOW, 8), remedy(FIRST), led=["8"]), [remedy(FOLLOW, 8)])
    (text,) = chosen(remedy(FIRST), remedy(SECOND))
    assert "n1 and n2 offer different rebuilds" in text and "rebuild-" not in text


def test_the_page_corrects_the_advice(page):
    def corrected(running, has_remedy):
        verdict = {"level": "down", "advice": "Writes fail. Start n2 and n3, or check the network. If so, see docs/operate/recovery.md."}
        return page.page.evaluate("async (given) => (await import('./remedy.js')).correctAdvice(...given)", [verdict, running, has_remedy])

    equal(corrected([], True), "Writes fail.")
    assert "Start n2, or check the network. n3 runs, but the others cannot connect to it" in corrected(["n3"], False)


def test_a_member_that_refuses_the_page_shows_its_remedy(page):
    text = remedy(f"Restart n1 with --recovery-choice {FIRST}. <b>Nothing</b> is erased.")
    page.page.route("**/v1/auth/whoami", lambda route: route.fulfill(status=503, json={"message": f"no leader is known. {text}"}))
    page.page.reload()
    page.until(lambda: page.text("#remedies") == text, lambda: page.text("main"))
    assert page.text("#summary").endswith(": no leader is known")
    page.page.locator("#remedies code").last.click()
    equal(page.page.evaluate("() => String(getSelection())"), FIRST)
    page.page.unroute("**/v1/auth/whoami")
    page.until(lambda: page.text("#health h2") == "Healthy" and page.page.is_hidden("#remedies"), lambda: page.text("main"))
