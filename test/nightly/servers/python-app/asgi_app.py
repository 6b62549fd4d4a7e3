"""The same application for FastAPI."""

import os

from fastapi import FastAPI

import spillway

app = FastAPI()
doubles = spillway.AsyncDemand("doubles", spillway.JsonContract("doubles"))


@app.get("/")
@app.get("/{number}")
async def double(number: int = 0):
    return {"pid": os.getpid(), "result": await doubles.add_and_wait(number)}
