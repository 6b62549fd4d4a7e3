"""Awaits the return value of a program's function.

Only the returned value shows whether a function is asynchronous: a lambda or a plain decorator can
hide an `async` function, and one that names it in `__wrapped__` may still block.
"""

import asyncio
import inspect
from collections.abc import Awaitable
from concurrent import futures
from typing import Any

from spillway._forks import leave_child, this_process


async def resolve(value: Any) -> Any:
    """Awaits a value for as long as it is awaitable."""
    while inspect.isawaitable(value):
        value = await value
    return value


def await_in_thread(awaitable: Awaitable[Any], loop: asyncio.AbstractEventLoop | None) -> Any:
    """Blocks while `loop` awaits a value with this thread's context, or a new loop if it is off."""

    async def run() -> tuple[Any, BaseException | None]:
        process, result, error = this_process(), None, None
        try:
            result = await resolve(awaitable)
        except BaseException as raised:  # A SystemExit would stop the loop.
            error = raised
        if process != this_process():
            leave_child(error)
        return result, error

    if loop is None or not loop.is_running():
        result, error = asyncio.run(run())
    else:
        future = asyncio.run_coroutine_threadsafe(run(), loop)
        while not futures.wait([future], 1).done:
            if not loop.is_running():
                raise RuntimeError("The event loop has stopped.")
        result, error = future.result()
    if error is not None:
        raise error
    return result
