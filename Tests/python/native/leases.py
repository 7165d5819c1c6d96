"""Leases keep their promise while the leader is killed: no key goes early, and none stays for long. Locks, which are made of them,
have one holder at a time.

    leases.py .build/release
"""

import pathlib
import subprocess
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))

from mishaps import world  # noqa: E402
from runner import Runner, checks_of  # noqa: E402

TTL = 3


def kill_leader(own):
    """`kill -9`; the number of a member that is left."""
    rows = [line.split() for line in own.answers(1, "status").splitlines()]
    leader = next(int(row[0].removeprefix("n")) for row in rows if row[2] == "leader")
    own.running[leader].kill()
    own.running[leader].wait()
    return leader % 3 + 1


def start(own):
    for number in (1, 2, 3):
        own.start(number, *own.founders())
    # As soon as all have agreed that they know leases.
    own.answers(1, "set", "ready", "yes", "--ttl", "1s")


def seconds_until_gone(own, number, key, since, most):
    while time.monotonic() - since < most:
        if own.run(number, "get", key).returncode == 1:
            return time.monotonic() - since
        time.sleep(0.05)
    raise AssertionError(f"{key} is still there after {most} s")


def check_a_key_lives_for_its_time_whoever_leads(own):
    start(own)
    asked = time.monotonic()
    own.answers(1, "set", "k", "v", "--ttl", f"{TTL}s")
    time.sleep(TTL / 2)
    left = kill_leader(own)
    took = seconds_until_gone(own, left, "k", asked, 10 * TTL)
    # The new leader begins to count when it is elected.
    if not TTL <= took <= 2.5 * TTL + 3:
        raise AssertionError(f"a key with {TTL} s to live went after {took:.2f} s")


def check_who_keeps_a_lease_alive_keeps_it_over_the_death_of_a_leader(own):
    start(own)
    lease = own.answers(1, "lease", "grant", f"{TTL}s")
    own.answers(1, "set", "--lease", lease, "worker", "here")
    endpoints = ",".join(f"127.0.0.1:{port}" for port in own.ports)
    worker = subprocess.Popen([own.binaries / "swiftwater", "--endpoints", endpoints, "lease", "keep-alive", lease])
    try:
        time.sleep(1)
        left = kill_leader(own)
        until = time.monotonic() + 3 * TTL
        while time.monotonic() < until:
            if worker.poll() is not None:
                raise AssertionError(f"it gave up: {worker.returncode}")
            if own.run(left, "get", "worker").returncode == 1:
                raise AssertionError("the key is gone though somebody kept its lease alive")
            time.sleep(0.2)
    finally:
        worker.kill()
        worker.wait()
    seconds_until_gone(own, left, "worker", time.monotonic(), TTL + 3)
    gone = own.run(left, "lease", "show", lease)
    if gone.returncode != 1 or "not found or expired" not in gone.stderr:
        raise AssertionError(f"{gone.returncode}: {gone.stdout}{gone.stderr}")


def lock(own, *words, **more):
    """`swiftwater lock …`, at any member."""
    endpoints = ",".join(f"127.0.0.1:{port}" for port in own.ports)
    return subprocess.Popen([own.binaries / "swiftwater", "--endpoints", endpoints, "lock", *words], text=True, **more)


def check_a_lock_has_one_holder_at_a_time_and_ascending_tokens_though_the_leader_dies(own):
    start(own)
    counter, tokens = own.directory / "counter", own.directory / "tokens"
    counter.write_text("0")
    work = f"n=$(cat {counter}); sleep 0.2; echo $((n + 1)) > {counter}; echo $SWIFTWATER_LOCK_TOKEN >> {tokens}"
    workers = [lock(own, "--ttl", f"{TTL}s", "counter", "--", "sh", "-c", work) for _ in range(12)]
    try:
        own.wait(lambda: counter.read_text().strip() not in ("", "0", "1"), lambda: "nobody gets the lock")
        kill_leader(own)
        codes = [worker.wait(60) for worker in workers]
    finally:
        for worker in workers:
            worker.kill()
    seen = [int(line) for line in tokens.read_text().split()]
    if codes != [0] * 12 or counter.read_text().strip() != "12" or seen != sorted(set(seen)):
        raise AssertionError(f"exit codes {codes}, counter {counter.read_text()}, tokens {seen}")


def check_a_command_is_told_when_its_lock_is_lost(own):
    start(own)
    told = "trap 'echo told; exit 7' TERM; echo ready; while :; do sleep 0.1; done"

    def lose(how, words):
        with lock(own, "--ttl", f"{TTL}s", "job", "--", "sh", "-c", told, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as holder:
            if holder.stdout.readline() != "ready\n":
                raise AssertionError(f"it did not begin: {holder.stderr.read()}")
            how()
            output, errors = holder.communicate(timeout=TTL + 20)
            if (holder.returncode, output) != (2, "told\n") or words not in errors:
                raise AssertionError(f"{holder.returncode}: {output}{errors}")

    lose(lambda: own.answers(1, "del", own.answers(1, "keys", "job/")), "its key was deleted")

    def cut():
        for number in (1, 2, 3):
            own.running[number].kill()
    lose(cut, f"no member responded for {TTL}s")


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    runner = Runner()
    for title, check in checks_of(sys.modules[__name__]):
        with world(sys.argv[1]) as own:
            runner.check(title, check, own)
    return runner.finish()


if __name__ == "__main__":
    sys.exit(main())
