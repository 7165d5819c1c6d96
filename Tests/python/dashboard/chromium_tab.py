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
def open_tab():
    expect.set_options(timeout=20_000)
    with sync_playwright() as playwright:
        browser = launch(playwright)
        tab, errors = browser.new_page(viewport={"width": 1440, "height": 900}, ignore_https_errors=True), []
        tab.on("pageerror", lambda error: errors.append(error.stack))
        try:
            yield tab
        finally:
            browser.close()
            assert not errors, errors


def confirm(tab, question, button):
    expect(tab.locator("dialog")).to_contain_text(question)
    tab.locator("dialog").get_by_role("button", name=button).click()
