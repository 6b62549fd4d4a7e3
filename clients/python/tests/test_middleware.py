import asyncio
import re
import subprocess
import sys
import threading
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from pathlib import Path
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
        note((request, attempt.capability, attempt.attempt))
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


def django_worker_of_the_page() -> str:
    page = (REPOSITORY / "docs/clients/python.md").read_text()
    blocks = re.findall(r"```python\n(.*?)```", page, re.S)
    [shown] = [block for block in blocks if "django.setup()" in block]
    return str(shown)


# Django never closes a database in memory, so this test has one in a file.
DJANGO_TEST = """
import spillway.testing
with spillway.testing.Environment():
    import worker
from django.db import connection
from django.test import TestCase
from django.test.runner import DiscoverRunner

class Test(TestCase):
    def test_the_transaction_outlives_an_attempt(self):
        connection.cursor().execute("CREATE TABLE users AS SELECT 'ann' AS name")
        with spillway.testing.Environment(worker.worker):
            self.assertEqual(spillway.Demand("words").add_and_wait({"text": "to be"}), 2)
        self.assertEqual(connection.cursor().execute("SELECT * FROM users").fetchone(), ("ann",))

connection.settings_dict["TEST"]["NAME"] = "test.sqlite3"
raise SystemExit(DiscoverRunner().run_tests(["__main__"]))
"""


def test_the_worker_of_the_page_runs_in_a_test_case_of_django(tmp_path: Path) -> None:
    (tmp_path / "worker.py").write_text(django_worker_of_the_page())
    command = [sys.executable, "-c", DJANGO_TEST]
    run = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
    assert run.returncode == 0 and "Ran 1 test" in run.stderr, run.stderr


@pytest.mark.parametrize("middleware", ["database", "None"])
def test_the_middleware_of_the_page_makes_django_reconnect(rig: Rig, middleware: str) -> None:
    [shown] = re.findall(r"def close_old.*?(?=worker =)", django_worker_of_the_page(), re.S)
    database = {"ENGINE": "django.db.backends.sqlite3", "NAME": str(rig.folder / "db.sqlite3")}
    source = f"""
from contextlib import contextmanager
from django.conf import settings
from django.db import connection, connections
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
