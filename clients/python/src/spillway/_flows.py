"""Lets threads and asyncio share one piece of logic.

A flow is a generator that yields whenever it must wait. It yields an operation that can either
block or be awaited, and the flow gets the result or the exception. `run` drives it in a thread, and
`run_async` in a task.
"""

from collections.abc import Awaitable, Callable, Generator
from typing import Any, NamedTuple

from spillway._awaitables import resolve


class Wait(NamedTuple):
    """One wait, for a thread and for a task."""

    block: Callable[[], Any]
    suspend: Callable[[], Awaitable[Any]]


type Flow[T] = Generator[Wait, Any, T]


def invoke(function: Callable[[Any], Any], argument: object) -> Wait:
    """Calls a function of the program. A task also awaits what it returns."""
    return Wait(lambda: function(argument), lambda: resolve(function(argument)))


def run[T](flow: Flow[T]) -> T:
    """Blocks until the flow has ended."""
    resume: Callable[[Any], Wait] = flow.send
    value = None
    while True:
        try:
            wait = resume(value)
        except StopIteration as end:
            result: T = end.value
            return result
        try:
            resume, value = flow.send, wait.block()
        except BaseException as error:
            resume, value = flow.throw, error


async def run_async[T](flow: Flow[T]) -> T:
    """Awaits the end of the flow."""
    resume: Callable[[Any], Wait] = flow.send
    value = None
    while True:
        try:
            wait = resume(value)
        except StopIteration as end:
            result: T = end.value
            return result
        try:
            resume, value = flow.send, await wait.suspend()
        except BaseException as error:
            resume, value = flow.throw, error
