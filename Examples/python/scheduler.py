"""Of all running copies, one is elected, and records a tick each second. Usage: scheduler.py NAME"""

import sys
import time
from contextlib import suppress

from swiftwater import Client, LockLost, txn

with Client(timeout=None) as db:
    while True:
        with suppress(LockLost), db.campaign("scheduler", sys.argv[1]) as office:
            while not office.lost.wait(1):
                # The fence stops a leader that was paused and has been replaced.
                db.transact(txn.set("tick", f"{sys.argv[1]} {time.time():.0f}"), when=[office.fence])
