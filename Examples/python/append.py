"""Appends 200 items exactly once. The package does the failover and the retries. Usage: append.py HOST:PORT,…"""

import sys

import swiftwater

with swiftwater.Client(sys.argv[1]) as db:
    for number in range(1, 201):
        db.append_item("example/python", str(number))
        if number % 50 == 0:
            print("appended", number, flush=True)
