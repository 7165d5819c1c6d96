"""GET /dark answers with the value of flags/dark, from memory. Usage: uvicorn feature_flags:app"""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from fastapi import FastAPI, Request
from swiftwater import TEXT
from swiftwater.aio import Client, View


@asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[dict[str, View[str, str]]]:
    # A view belongs to one event loop, and each test client has its own.
    async with Client() as db, db.scope("flags/", values=TEXT).view() as flags:
        yield {"flags": flags}


app = FastAPI(lifespan=lifespan)


@app.get("/{name}")
async def flag(name: str, request: Request) -> dict[str, object]:
    flags: View[str, str] = request.state.flags
    return {"value": flags.get(name), "may_be_outdated": flags.is_cut_off}
