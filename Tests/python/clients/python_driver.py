"""The driver of swiftwater.Client. client_drivers.py has the protocol."""

import json
import os
import queue
import signal
import sys
import threading
import time

import swiftwater

KINDS = ["Unavailable", "OutcomeUnknown", "Refused", "Compacted", "LockLost", "LockTimeout"]
output = threading.Lock()


def say(command, **fields):
    with output:
        print(json.dumps(dict(fields, id=command["id"]), default=bytes.decode), flush=True)


def say_error(command, error):
    kinds = [kind for kind in KINDS if isinstance(error, getattr(swiftwater, kind))]
    say(command, error=kinds[0] if kinds else "Error" if isinstance(error, Exception) else "Cancelled", message=str(error))


def entries_of(view):
    return {key.decode(): value for key, value in view.items()}


def say_view(command, view, views):
    """Remembers the view, and returns how long the callback must wait."""
    seconds = 60 if command.get("slow") and command["id"] in views else 0
    views[command["id"]] = view
    say(command, event="view", entries=entries_of(view))
    return seconds


def lock_options(command):
    return {name: command[name] for name in ("ttl", "wait", "value") if name in command}


def increment_options(command):
    return {name: command[name] for name in ("key", "by", "ttl") if name in command}


def freeze(command, lock):
    signal.raise_signal(signal.SIGSTOP)
    say(command, event="resumed", lost=lock.lost.is_set())


def transfer(tx, command):
    for key, change in (command["source"], -command["amount"]), (command["target"], command["amount"]):
        tx.set(key, str(int(tx.get(key)) + change))


def claim_or_leave(tx, command, entries):
    if command["op"] == "claim" and len(entries) < command["most"]:
        tx.set(command["key"], "")
    elif command["op"] == "leave" and len(entries) > command["least"]:
        tx.delete(command["key"])
    else:
        return False
    return True


class Driver:
    def __init__(self):
        self.db = swiftwater.Client(**json.loads(sys.argv[1]))
        self.released, self.objects = {}, {}
        # Only the main thread can get Ctrl-C, so it takes a lock command whenever it is idle.
        self.for_main, self.main_is_idle = queue.Queue(), threading.Semaphore()

    def perform(self, command):
        db, key = self.db, command.get("key")
        match command["op"]:
            case "get" | "exists" as op:
                return getattr(db, op)(key)
            case "set" | "append" as op:
                getattr(db, op)(key, command["value"])
            case "set_if_absent":
                return db.set_if_absent(key, command["value"])
            case "increment" if command.get("in_transaction"):
                return db.transact(swiftwater.txn.increment(**increment_options(command))).results[0]
            case "increment":
                return db.increment(**increment_options(command))
            case "delete_prefix":
                db.delete_range(command["prefix"])
            case "delete_all":
                db.delete_all()
            case "watch":
                for change in db.watch(command["prefix"], from_revision=command["from"]):
                    say(command, event="change", key=change.key, value=change.value, revision=change.revision)
            case "view":
                db.view(command["prefix"], on_change=lambda view: self.report(command, view))
                threading.Event().wait()
            case "read_view":
                return entries_of(self.objects[command["target"]])
            case "sync_view":
                self.objects[command["target"]].sync()
                return entries_of(self.objects[command["target"]])
            case "misplace":
                db.set(key, "misplaced", when=[swiftwater.txn.absent(key)])
            case "transfer":
                db.atomically(lambda tx: transfer(tx, command))
            case "claim" | "leave":
                return db.atomically(lambda tx: claim_or_leave(tx, command, tx.range(command["prefix"])))
            case "observe":
                for value in db.observe(command["name"]):
                    say(command, event="leader", value=value)
            case "register":
                db.register(key, command["value"], ttl=command["ttl"])
                say(command, event="registered")
            case "lock":
                self.hold(command)
            case "release":
                self.released[command["target"]].set()
            case "cancel":
                signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
            case "close":
                db.close()

    def report(self, command, view):
        if command.get("syncs"):
            view.sync()
        time.sleep(say_view(command, view, self.objects))

    def hold(self, command):
        self.released[command["id"]] = released = threading.Event()
        lock = self.objects.get(command.get("object")) or self.db.lock(command["name"], **lock_options(command))
        self.objects[command.get("object", command["id"])] = lock
        with lock:
            say(command, event="held", token=lock.token, key=lock.key)
            if command.get("break"):
                self.db.delete(lock.key)
                return
            if command.get("freeze"):
                freeze(command, lock)
            if command.get("nested"):
                with lock:
                    say(command, event="held")
            while not released.is_set():
                if lock.lost.wait(0.02):
                    return say(command, event="lost")

    def run(self, command, ended=lambda: None):
        try:
            try:
                result = self.perform(command)
            finally:
                ended()
            say(command, result=result)
        except BaseException as error:
            say_error(command, error)

    def read(self):
        for command in map(json.loads, sys.stdin):
            if command["op"] == "lock" and self.main_is_idle.acquire(blocking=False):
                self.for_main.put(command)
            else:
                threading.Thread(target=self.run, args=[command], daemon=True).start()
        os._exit(0)


if __name__ == "__main__":
    # A shell without job control starts background programs with SIGINT ignored.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    driver = Driver()
    threading.Thread(target=driver.read, daemon=True).start()
    while True:
        driver.run(driver.for_main.get(), driver.main_is_idle.release)
