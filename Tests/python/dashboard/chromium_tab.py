"""A Chromium tab that fails its test on any script error."""

import contextlib
import shutil

from playwright.sync_api import expect, sync_playwright


@contextlib.contextmanager
def open_tab():
    expect.set_options(timeout=20_000)
    chromium = shutil.which("chromium") or shutil.which("chromium-browser")
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=chromium, args=["--no-sandbox"])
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
