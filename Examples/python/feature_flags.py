"""GET /dark answers with the value of flags/dark, from memory. Usage: uvicorn feature_flags:app"""

from fastapi import FastAPI
from swiftwater.aio import Client

app = FastAPI()
view = Client().view("flags/")


@app.get("/{name}")
async def flag(name: str) -> dict[str, object]:
    # Only the first request waits for the cluster.
    flags = await view
    return {"value": flags.get(f"flags/{name}"), "may_be_outdated": flags.is_cut_off}
