"""Awaits the return value of a program's function.

Only the returned value shows whether a function is asynchronous: a lambda or a plain decorator can
hide an `async` function, and one that names it in `__wrapped__` may still block.
"""

import asyncio
import inspect
from collections.abc import Awaitable
from concurrent import futures
from contextlib import suppress
from typing import Any

from spillway._forks import leave_child, this_process


async def resolve(value: Any) -> Any:
    """Awaits a value for as long as it is awaitable."""
    while inspect.isawaitable(value):
        value = await value
    return value


async def await_future[T](future: futures.Future[T]) -> T:
    """Waits for a thread's future. A cancellation leaves the future alone.

    Under gevent, `asyncio.wrap_future` takes every greenlet for the event loop, and never wakes it.
    """
    loop, is_done = asyncio.get_running_loop(), asyncio.Event()

    def wake(_: object) -> None:
        with suppress(RuntimeError):  # The event loop is closed.
            loop.call_soon_threadsafe(is_done.set)

    future.add_done_callback(wake)
    await is_done.wait()
    return future.result()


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
