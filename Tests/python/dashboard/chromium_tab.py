"""Starts Chromium, and opens a tab that fails its test on any script error."""

import contextlib
import shutil

from playwright.sync_api import expect, sync_playwright


def launch(playwright, *flags):
    """Prefers the headless shell: it has the same engine, and does not spend time drawing a window that nobody sees."""
    program = shutil.which("chromium-headless-shell") or shutil.which("chromium") or shutil.which("chromium-browser")
    assert program, "Chromium not found; run scripts/setup test"
    return playwright.chromium.launch(executable_path=program, args=["--no-sandbox", *flags])


@contextlib.contextmanager
def open_browser(*flags):
    expect.set_options(timeout=60_000)
    with sync_playwright() as playwright, launch(playwright, *flags) as browser:
        yield browser


@contextlib.contextmanager
def open_tab(browser=None):
    with contextlib.nullcontext(browser) if browser else open_browser() as browser:
        with browser.new_page(viewport={"width": 1440, "height": 900}, ignore_https_errors=True) as tab:
            errors = []
            tab.on("pageerror", lambda error: errors.append(error.stack))
            yield tab
    assert not errors, errors


def confirm(tab, question, button):
    expect(tab.locator("dialog")).to_contain_text(question)
    tab.locator("dialog").get_by_role("button", name=button).click()
