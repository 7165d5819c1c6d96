"""What a check expects, and how it says that it got something else."""

import time


def equal(found, wanted):
    if found != wanted:
        raise AssertionError(f"got {short(found)}, expected {short(wanted)}")


def true(condition, what):
    if not condition:
        raise AssertionError(what)


def short(value):
    text = repr(value)
    return text if len(text) <= 200 else f"{text[:200]}… ({len(text)} characters)"


def eventually(condition, what, seconds=60, pause=None, ignoring=()):
    """Returns the first true result. An exception in `ignoring` means "not yet". The limit only ends a test that hangs."""
    began = time.monotonic()
    while True:
        try:
            if result := condition():
                return result
        except ignoring as error:
            result = error
        if (waited := time.monotonic() - began) > seconds:
            raise AssertionError(f"not within {seconds} s: {what} (last result: {short(result)})")
        # Many conditions start a process, so a long wait asks less often.
        time.sleep(min(max(0.02, waited / 10), 0.25) if pause is None else pause)
