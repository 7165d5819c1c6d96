"""The driver of swiftwater.aio.Client. client_drivers.py has the protocol."""

import asyncio
import json
import os
import sys

import swiftwater.aio
from python_driver import claim_or_leave, entries_of, freeze, increment_options, lock_options, say, say_error, say_view


async def transfer(tx, command):
    for key, change in (command["source"], -command["amount"]), (command["target"], command["amount"]):
        tx.set(key, str(int(await tx.get(key)) + change))


async def count_and_write(tx, command):
    return claim_or_leave(tx, command, await tx.range(command["prefix"]))


def release_on_next_loop(name):
    async def take():
        return await db.lock(name, ttl=600)

    db = swiftwater.aio.Client(**json.loads(sys.argv[1]))
    asyncio.run(asyncio.run(take()).release())


class Driver:
    def __init__(self):
        self.db = swiftwater.aio.Client(**json.loads(sys.argv[1]))
        self.tasks, self.released, self.objects = {}, {}, {}

    async def perform(self, command):
        db, key = self.db, command.get("key")
        match command["op"]:
            case "get" | "exists" as op:
                return await getattr(db, op)(key)
            case "set" | "append" as op:
                await getattr(db, op)(key, command["value"])
            case "set_if_absent":
                return await db.set_if_absent(key, command["value"])
            case "increment" if command.get("in_transaction"):
                return (await db.transact(swiftwater.txn.increment(**increment_options(command)))).results[0]
            case "increment":
                return await db.increment(**increment_options(command))
            case "delete_prefix":
                await db.delete_range(command["prefix"])
            case "delete_all":
                await db.delete_all()
            case "watch":
                async for change in db.watch(command["prefix"], from_revision=command["from"]):
                    say(command, event="change", key=change.key, value=change.value, revision=change.revision)
            case "view":
                async with db.view(command["prefix"], on_change=lambda view: self.report(command, view)):
                    await asyncio.Event().wait()
            case "read_view":
                return entries_of(self.objects[command["target"]])
            case "sync_view":
                await self.objects[command["target"]].sync()
                return entries_of(self.objects[command["target"]])
            case "misplace":
                await db.set(key, "misplaced", when=[swiftwater.txn.absent(key)])
            case "transfer":
                await db.atomically(lambda tx: transfer(tx, command))
            case "claim" | "leave":
                return await db.atomically(lambda tx: count_and_write(tx, command))
            case "release_on_next_loop":
                await asyncio.to_thread(release_on_next_loop, command["name"])
            case "observe":
                async for value in db.observe(command["name"]):
                    say(command, event="leader", value=value)
            case "register":
                await db.register(key, command["value"], ttl=command["ttl"])
                say(command, event="registered")
            case "lock":
                await self.hold(command)
            case "release":
                self.released[command["target"]].set()
            case "cancel":
                self.tasks[command["target"]].cancel()
            case "close":
                await db.close()

    async def report(self, command, view):
        if command.get("syncs"):
            await view.sync()
        await asyncio.sleep(say_view(command, view, self.objects))

    async def hold(self, command):
        self.released[command["id"]] = released = asyncio.Event()
        lock = self.objects.setdefault(command.get("object", command["id"]), self.db.lock(command["name"], **lock_options(command)))
        async with lock:
            say(command, event="held", token=lock.token, key=lock.key)
            if command.get("break"):
                await self.db.delete(lock.key)
                return
            if command.get("freeze"):
                freeze(command, lock)
            if command.get("nested"):
                async with lock:
                    say(command, event="held")
            await asyncio.wait([asyncio.create_task(event.wait()) for event in (released, lock.lost)], return_when=asyncio.FIRST_COMPLETED)
            if lock.lost.is_set():
                say(command, event="lost")

    async def run(self, command):
        try:
            say(command, result=await self.perform(command))
        except BaseException as error:
            say_error(command, error)


async def main():
    driver = Driver()
    while line := await asyncio.to_thread(sys.stdin.readline):
        command = json.loads(line)
        driver.tasks[command["id"]] = asyncio.create_task(driver.run(command))
    os._exit(0)


asyncio.run(main())
