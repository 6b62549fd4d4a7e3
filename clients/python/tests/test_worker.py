import asyncio
import json
import signal
import threading
from collections.abc import Callable
from contextvars import ContextVar
from decimal import Decimal
from functools import partial, wraps
from queue import SimpleQueue
from typing import Any, cast

import pytest
from rig import WAIT_SECONDS, Rig, eventually, next_line

from spillway import (
    Attempt,
    JsonContract,
    RejectError,
    RetryableError,
    WorkerError,
    current_attempt,
)
from spillway._grpc import Call
from spillway._worker import _WorkStream
from spillway.app.v1.work_pb2 import WorkRequest


def test_what_a_function_raises_reaches_the_producer(rig: Rig) -> None:
    raised = {
        "reject": RejectError("NO", "never", details={"line": 3}),
        "retry": RetryableError("LATER", "not now"),
        "bug": KeyError("oops"),
        "exit": SystemExit(1),
        "long": RejectError("🐍" * 100, "\ud800" + "🐍" * 5000, details={1, 2}),
    }
    attempts: list[str] = []

    def work(name: str) -> object:
        attempts.append(name)
        if name in raised:
            raise raised[name]
        return {"huge": "x" * 17 * 2**20, "no JSON": {1}}[name]

    rig.work(work)
    demand = rig.demand()
    ends = {}
    for name, handle in [(name, demand.add(name)) for name in [*raised, "huge", "no JSON"]]:
        error = handle.outcome().error
        assert isinstance(error, WorkerError)
        ends[name] = (error.code, error.retryable, error.details, attempts.count(name))
    assert ends == {
        "reject": ("NO", False, {"line": 3}, 1),
        "retry": ("LATER", True, None, 2),
        "bug": ("KeyError", True, None, 2),
        "exit": ("SystemExit", True, None, 2),
        "long": ("🐍" * 32, False, None, 1),
        "huge": ("PAYLOAD_TOO_LARGE", False, None, 1),
        "no JSON": ("INVALID_PAYLOAD", False, None, 1),
    }


@pytest.mark.demand(retry={"backoff": {"initial": "10m"}})
def test_a_retry_comes_after_its_own_delay(rig: Rig) -> None:
    async def work(_: None) -> list[Any]:
        attempt = current_attempt()
        if attempt.attempt == 1:
            raise RetryableError("LATER", "not now", delay_seconds=0.01)
        return [attempt.id, attempt.attempt, attempt.deadline_seconds]

    rig.work(work)
    handle = rig.demand().add(None, deadline_seconds=100)
    assert handle.result(WAIT_SECONDS) == [handle.id, 2, pytest.approx(70, abs=30)]


def test_the_manifest_sets_how_many_jobs_run_at_once(rig: Rig) -> None:
    together = threading.Barrier(8, timeout=WAIT_SECONDS)
    rig.work(lambda _: together.wait())
    demand = rig.demand()
    handles = [demand.add(None) for _ in range(8)]
    assert sorted(handle.result() for handle in handles) == list(range(8))


def test_a_worker_follows_a_change_of_the_manifest(rig: Rig) -> None:
    together = threading.Barrier(12, timeout=WAIT_SECONDS)
    rig.work(lambda _: together.wait())
    handles = rig.demand().add_many([None] * 12)
    eventually(lambda: together.n_waiting == 8)
    rig.set_concurrency(12)
    assert sorted(handle.result() for handle in handles) == list(range(12))


@pytest.mark.parametrize("concurrency", [8, 9])
def test_a_concurrency_above_the_manifests_warns(
    rig: Rig, caplog: pytest.LogCaptureFixture, concurrency: int
) -> None:
    rig.work(lambda _: None, concurrency=concurrency)
    rig.demand().add_and_wait(None)
    assert ("concurrency" in caplog.text) == (concurrency > 8)


def test_a_function_that_is_registered_too_late_warns(
    rig: Rig, caplog: pytest.LogCaptureFixture
) -> None:
    worker = rig.work(lambda _: None)
    rig.demand().add_and_wait(None)
    worker.capability("too-late")(print)
    assert "too-late" in caplog.text


def test_an_attempt_knows_that_it_is_the_last(rig: Rig) -> None:
    seen: list[bool] = []

    def work(_: None) -> None:
        seen.append(current_attempt().is_last_attempt)
        raise RetryableError("LATER", "not now")

    rig.work(work)
    rig.demand().add(None).outcome()
    assert seen == [False, True]


@pytest.mark.parametrize("is_async", [False, True])
def test_each_attempt_begins_in_the_context_of_the_registration(rig: Rig, is_async: bool) -> None:
    tenant: ContextVar[str] = ContextVar("tenant")

    def work(own: str) -> str:
        found = tenant.get()
        tenant.set(own)
        return found

    async def work_async(own: str) -> str:
        return work(own)

    tenant.set("registration")
    rig.work(work_async if is_async else work, concurrency=1)
    assert [it.result() for it in rig.demand().add_many(["a", "b"])] == ["registration"] * 2


def test_a_plain_function_reports_progress_and_sees_a_cancellation(rig: Rig) -> None:
    running: SimpleQueue[Attempt] = SimpleQueue()

    def work(waits: bool) -> None:
        attempt = current_attempt()
        if waits:
            attempt.progress("page 3\nof 7")
            running.put(attempt)
            attempt.cancelled.wait()
            raise InterruptedError

    rig.work(work, concurrency=1)
    demand = rig.demand()
    handle = demand.add(True)
    running.get()
    eventually(lambda: "page 3 of 7" in rig.explain(handle.id))
    handle.cancel()
    demand.add(False).result()


def test_only_the_latest_progress_of_each_attempt_waits_for_a_busy_stream(
    rig: Rig, monkeypatch: pytest.MonkeyPatch
) -> None:
    sent: list[str] = []
    may_send = threading.Event()
    next_message, next_output = _WorkStream._next_message, _WorkStream._next_output

    def record(stream: _WorkStream) -> bytes:
        commands = WorkRequest.FromString(message := next_message(stream)).commands
        sent.extend(it.heartbeat.progress for it in commands if it.HasField("heartbeat"))
        return message

    def stall_at_progress(stream: _WorkStream, call: Call) -> bytearray:
        output = next_output(stream, call)
        if sent:
            may_send.wait(WAIT_SECONDS)
        return output

    monkeypatch.setattr(_WorkStream, "_next_message", record)
    monkeypatch.setattr(_WorkStream, "_next_output", stall_at_progress)
    running: SimpleQueue[Attempt] = SimpleQueue()

    def work(_: None) -> None:
        running.put(current_attempt())
        current_attempt().cancelled.wait()

    rig.work(work)
    demand = rig.demand()
    demand.add(None)
    demand.add(None)
    first, second = running.get(), running.get()
    first.progress("start")
    eventually(lambda: sent)
    for row in range(100):
        first.progress(f"first {row}")
        second.progress(f"second {row}")
    may_send.set()
    eventually(lambda: {"first 99", "second 99"} <= set(sent))
    assert sorted(sent) == ["first 99", "second 99", "start"]


def test_a_cancellation_cancels_an_async_function(rig: Rig) -> None:
    started = threading.Event()

    async def work(seconds: float) -> None:
        started.set()
        await asyncio.sleep(seconds)

    rig.work(work, concurrency=1)
    demand = rig.demand()
    handle = demand.add(3600)
    started.wait()
    handle.cancel()
    demand.add(0).result()


def test_a_function_of_a_lost_stream_keeps_its_slot_and_settles_nothing(rig: Rig) -> None:
    running: SimpleQueue[Attempt] = SimpleQueue()
    may_return = threading.Event()

    def work(_: None) -> list[int]:
        attempt = current_attempt()
        running.put(attempt)
        if attempt.attempt == 1:
            may_return.wait()
        return [attempt.attempt, may_return.is_set()]

    proxy = rig.proxy(rig.worker_socket)
    rig.work(work, socket=proxy.path, concurrency=1)
    handle = rig.demand().add(None)
    first = running.get()
    proxy.cut()
    first.cancelled.wait()
    eventually(
        lambda: " is ready" in rig.explain(handle.id) and cast(_WorkStream, first._stream)._is_open
    )
    may_return.set()
    assert handle.result() == [2, True]


@pytest.mark.demand(retry={"maxAttempts": 1})
def test_sigterm_finishes_jobs_and_releases_those_that_outlast_the_grace(rig: Rig) -> None:
    program = rig.program(
        rig.worker_socket,
        """
        import signal, time
        worker = spillway.Worker(grace_seconds=2)

        @worker.capability(NAME, CONTRACT, concurrency=2)
        def work(name):
            print(name)
            while name == "endless" or signal.getsignal(signal.SIGTERM) != signal.SIG_DFL:
                time.sleep(0.01)
            return "first worker"

        worker.run()
        """,
    )
    demand = rig.demand()
    handles = []
    for name in ("short", "endless"):
        handles.append(demand.add(name))
        assert next_line(program) == name
    handles.append(demand.add("waiting"))
    program.send_signal(signal.SIGTERM)
    assert program.wait() == 0
    rig.work(lambda _: "second worker")
    assert [it.result() for it in handles] == ["first worker", "second worker", "second worker"]


def test_sigterm_ends_a_worker_that_has_no_sidecar(rig: Rig) -> None:
    program = rig.program(
        "/no/such.sock",
        """
        import logging, sys
        logging.basicConfig(stream=sys.stdout)
        worker = spillway.Worker(grace_seconds=3600)
        worker.capability(NAME, CONTRACT)(print)
        worker.run()
        """,
    )
    assert "SIDECAR_UNREACHABLE" in next_line(program)
    program.send_signal(signal.SIGTERM)
    assert program.wait() == 0


class DecimalEncoder(json.JSONEncoder):
    def default(self, o: Any) -> Any:
        return str(o) if isinstance(o, Decimal) else super().default(o)


@pytest.mark.parametrize("encoder", [DecimalEncoder, str])
def test_an_encoder_converts_requests_and_results(rig: Rig, encoder: Any) -> None:
    contract = JsonContract(rig.name, encoder=encoder)
    rig.work(lambda price: [price, 2 * Decimal(price)], contract)
    assert rig.demand(contract).add(Decimal("9.99")).result() == ["9.99", "19.98"]


async def sleep(seconds: float) -> int:
    current_attempt().progress("asleep")
    await asyncio.sleep(seconds)
    return current_attempt().attempt


class Sleeper:
    async def __call__(self, seconds: float) -> int:
        return await sleep(seconds)


async def sleep_later(seconds: float) -> Any:
    return sleep(seconds)


WRAPPED: dict[str, Callable[[float], Any]] = {
    "partial": partial(sleep),
    "object": Sleeper(),
    "partial of an object": partial(Sleeper()),
    "plain decorator": wraps(sleep)(lambda seconds: sleep(seconds)),
    "async decorator without await": sleep_later,
    "blocking decorator": wraps(sleep)(lambda _: asyncio.run(sleep(0))),
}


@pytest.mark.parametrize("name", WRAPPED)
def test_an_async_function_runs_and_is_cancelled_however_it_is_wrapped(rig: Rig, name: str) -> None:
    started = threading.Event()
    rig.stack.enter_context(pytest.MonkeyPatch.context()).setattr(
        Attempt, "progress", lambda *_: started.set()
    )
    rig.work(WRAPPED[name], concurrency=1)
    demand = rig.demand()
    handle = demand.add(3600)
    started.wait()
    handle.cancel()
    assert demand.add(0).result() == 1


HANGS = {
    "in a thread": "def work(_): print('started'); time.sleep(3600)",
    "in the event loop": "async def work(_): print('started'); time.sleep(3600)",
    "in a pool": "def work(_): print('started'); Pool().submit(time.sleep, 3600).result()",
}


@pytest.mark.parametrize("name", HANGS)
def test_a_worker_whose_slots_are_all_hung_warns_and_exits_with_an_error(
    rig: Rig, name: str
) -> None:
    program = rig.program(
        rig.worker_socket,
        f"""
        import logging, sys, time
        from concurrent.futures import ThreadPoolExecutor as Pool
        from spillway import _worker
        _worker._HUNG_SECONDS = _worker._STUCK_SECONDS = _worker._EXIT_SECONDS = 0.1
        _worker._FLUSH_SECONDS = 0.1
        logging.basicConfig(stream=sys.stdout)
        worker = spillway.Worker(grace_seconds=0)
        {HANGS[name]}
        worker.capability(NAME, CONTRACT, concurrency=1)(work)
        worker.run()
        """,
    )
    handle = rig.demand().add(None)
    assert next_line(program) == "started"
    handle.cancel()
    warning = next_line(program)
    assert warning.startswith("WARNING") and handle.id in warning
    assert "WORKER_STUCK" in program.communicate()[0]
    assert program.returncode == 1


def test_a_worker_with_a_free_slot_is_not_stuck(rig: Rig, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("spillway._worker._STUCK_SECONDS", 0)
    running: SimpleQueue[Attempt] = SimpleQueue()
    may_return = threading.Event()

    def work(_: None) -> None:
        running.put(current_attempt())
        may_return.wait()

    rig.work(work, concurrency=2)
    rig.stack.callback(may_return.set)
    handles = {it.id: it for it in rig.demand().add_many([None, None])}
    for attempt, is_stuck in [(running.get(), False), (running.get(), True)]:
        handles[attempt.id].cancel()
        attempt.cancelled.wait()
        assert (cast(_WorkStream, attempt._stream).check_for_hangs() is not None) == is_stuck
