import asyncio
import re
import threading
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from typing import Any

import pytest
from rig import REPOSITORY, Rig

from spillway import Attempt, RejectError, Worker, WorkerError


@pytest.mark.parametrize("kind", ["plain", "async function", "async both", "wrapped"])
def test_a_middleware_runs_around_each_attempt_in_its_thread(rig: Rig, kind: str) -> None:
    steps: list[tuple[object, int]] = []

    def note(step: object) -> None:
        steps.append((step, threading.get_ident()))

    @contextmanager
    def around(request: str, attempt: Attempt) -> Iterator[None]:
        note((request, attempt.capability, attempt.number))
        try:
            yield
        except KeyError as error:
            raise RejectError("MAPPED", "") from error
        finally:
            note("after")

    @asynccontextmanager
    async def around_async(request: str, attempt: Attempt) -> AsyncIterator[None]:
        with around(request, attempt):
            yield

    def work(key: str) -> int:
        note("work")
        return {"a": 1}[key]

    async def work_async(key: str) -> int:
        await asyncio.sleep(0)
        return work(key)

    middleware = around_async if kind in ("async both", "wrapped") else around
    functions: dict[str, Any] = {"plain": work, "wrapped": lambda key: work_async(key)}
    rig.work(functions.get(kind, work_async), middleware=middleware)
    demand = rig.demand()
    assert demand.add("a").result() == 1
    assert [step for step, _ in steps] == [("a", rig.name, 1), "work", "after"]
    assert len({thread for _, thread in steps}) == 1
    with pytest.raises(WorkerError, match="MAPPED"):
        demand.add("b").result()


def test_an_exception_that_the_middleware_suppresses_leaves_no_result(rig: Rig) -> None:
    rig.work(lambda _: 1 / 0, middleware=lambda *_: suppress(ZeroDivisionError))
    assert rig.demand().add(None).result() is None


def test_a_middleware_without_its_decorator_is_refused() -> None:
    def around(*_: object) -> Any:
        yield

    with pytest.raises((TypeError, ValueError), match="middleware"):
        Worker(middleware=around)


@pytest.mark.parametrize("middleware", ["database", "None"])
def test_the_middleware_of_the_page_makes_django_reconnect(rig: Rig, middleware: str) -> None:
    page = (REPOSITORY / "docs/python.md").read_text()
    [shown] = re.findall(r"@contextmanager\ndef database.*?\n\n\n", page, re.DOTALL)
    database = {"ENGINE": "django.db.backends.sqlite3", "NAME": str(rig.folder / "db.sqlite3")}
    source = f"""
from contextlib import contextmanager
from django.conf import settings
from django.db import close_old_connections, connection
settings.configure(DATABASES={{"default": {database}}})
{shown}
worker = spillway.Worker(middleware={middleware})
@worker.capability(NAME, CONTRACT, concurrency=1)
def query_and_lose_the_connection(_):
    connection.cursor().execute("SELECT 1")
    connection.connection.close()
worker.run()
"""
    rig.program(rig.worker_socket, source)
    demand = rig.demand()
    demand.add(None).result()
    assert (demand.add(None).outcome().error is None) == (middleware == "database")
