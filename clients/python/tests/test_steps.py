"""Steps, sleeps and cursors. The test plays the sidecar, except in the tests with a rig."""

import asyncio
import gc
import hashlib
import json
import os
import signal
import sys
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from datetime import UTC, datetime
from typing import Any, assert_type

import pytest
from rig import WAIT_SECONDS, Rig, eventually, next_line

from spillway import Interrupted, RetryableError, StepError, Worker, current_attempt
from spillway._worker import _WorkStream
from spillway.app.v1 import work_pb2 as pb

NOW_MS = 1_800_000_000_000
DAY_MS = 86_400_000


class Wire(_WorkStream):
    """A stream that has delivered one job, and whose clock stands still."""

    def __init__(self, function: Any, checkpoint: object, middleware: Any) -> None:
        worker = Worker()
        worker.capability("jobs")(function)
        super().__init__("", "jobs", worker._capabilities["jobs"], middleware)
        self._is_open, self._loop = True, asyncio.new_event_loop()
        self.job = pb.Job(delivery=1, id="T", request=b"null", generation=2)
        if checkpoint is not None:
            self.job.checkpoint = json.dumps(checkpoint).encode()
        self.saves: list[Any] = []

    def now_epoch_ms(self) -> int:
        return NOW_MS

    def emit(self, **event: Any) -> None:
        with self.lock:
            self._receive([pb.WorkEvent(**event)])

    def next_command(self) -> pb.WorkCommand:
        eventually(lambda: self._outbox)
        (command,) = pb.WorkRequest.FromString(self._outbox.popleft()).commands
        if command.HasField("save"):
            self.saves.append(json.loads(command.save.checkpoint))
        return command

    def settlement(self) -> pb.Settle:
        """Acknowledges every save until then."""
        while (command := self.next_command()).HasField("save"):
            self.emit(saved={"delivery": 1})
        return command.settle

    def names(self) -> set[str]:
        return {entry["name"] for entry in self.saves[-1]["steps"]}


Deliver = Callable[..., Wire]


@pytest.fixture
def deliver() -> Iterator[Deliver]:
    with ExitStack() as stack:

        def start(function: Any, checkpoint: object = None, middleware: Any = None) -> Wire:
            wire = Wire(function, checkpoint, middleware)
            (thread := threading.Thread(target=wire._loop.run_forever)).start()
            stack.callback(wire._loop.close)
            stack.callback(thread.join)
            stack.callback(wire._loop.call_soon_threadsafe, wire._loop.stop)
            stack.callback(wire._queue.put, None)
            wire.emit(job=wire.job)
            return wire

        yield start


def sleep_of(delay_ms: int, *, has_only_looked: bool = False) -> pb.Settle:
    return pb.Settle(delivery=1, sleep={"delay_ms": delay_ms, "has_only_looked": has_only_looked})


def test_the_checkpoint_has_the_form_that_all_clients_share(deliver: Deliver) -> None:
    def work(_: None) -> None:
        attempt = current_attempt()
        assert attempt.cursor == {"row": 1}
        assert assert_type(attempt.step("old", ord), int) == 7
        pair = assert_type(attempt.step("pair", lambda key: (key, "é")), Any)
        assert pair == ["T.2.pair", "é"]
        attempt.step("nothing", lambda _: None)
        attempt.save(2)
        attempt.sleep("rest", 1.5)

    wire = deliver(work, {"cursor": {"row": 1}, "steps": [{"name": "old", "result": 7}]})
    assert wire.settlement() == sleep_of(1_500)
    assert wire.saves[-1] == {
        "cursor": 2,
        "steps": [
            {"name": "old", "result": 7},
            {"name": "pair", "durationMs": 0, "result": ["T.2.pair", "é"]},
            {"name": "nothing", "durationMs": 0},
            {"name": "rest", "untilEpochMs": NOW_MS + 1_500},
        ],
    }


def test_a_sleep_goes_on_from_its_saved_end(deliver: Deliver) -> None:
    def woken(until_ms: int) -> pb.Settle:
        checkpoint = {"steps": [{"name": "rest", "untilEpochMs": until_ms}]}
        return deliver(lambda _: current_attempt().sleep("rest", 60), checkpoint).settlement()

    assert woken(NOW_MS).complete == b"null"
    assert woken(NOW_MS + 30 * DAY_MS) == sleep_of(30 * DAY_MS, has_only_looked=True)
    long = woken(NOW_MS + 60 * DAY_MS).sleep
    assert (long.delay_ms, long.long_delay_ms) == (2**32 - 1, 60 * DAY_MS)


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize("catcher", ["Exception", "BaseException", "middleware", "other error"])
def test_nothing_undoes_a_sleep(
    deliver: Deliver, caplog: pytest.LogCaptureFixture, catcher: str, is_async: bool
) -> None:
    ran: list[str] = []

    @contextmanager
    def catching() -> Iterator[None]:
        try:
            yield
        except Exception:
            ran.append("except Exception")
        except BaseException:
            if catcher == "other error":
                raise KeyError from None
            if catcher != "BaseException":
                raise

    def work(_: None) -> object:
        with catching():
            current_attempt().sleep("rest", 60)
        with catching():
            current_attempt().step("later", ran.append)
        return {"no JSON"}

    async def work_async(_: None) -> object:
        with catching():
            await current_attempt().sleep_async("rest", 60)
        with catching():
            await current_attempt().step_async("later", ran.append)
        return {"no JSON"}

    middleware = (lambda *_: suppress(BaseException)) if catcher == "middleware" else None
    wire = deliver(work_async if is_async else work, None, middleware)
    assert wire.settlement() == sleep_of(60_000)
    assert (ran, caplog.text) == ([], "")


def in_threads(*calls: tuple[Any, ...]) -> Any:
    def work(_: None) -> object:
        attempt = current_attempt()
        with ThreadPoolExecutor(len(calls)) as pool:
            futures = [pool.submit(getattr(attempt, it[0]), *it[1:]) for it in calls]
            return [it.result() for it in futures]

    return work


def start_async(method: str, name: str, argument: Any) -> Any:
    call = getattr(current_attempt(), f"{method}_async")
    return call(
        name, (lambda key: asyncio.to_thread(argument, key)) if method == "step" else argument
    )


def in_gather(*calls: tuple[Any, ...]) -> Any:
    async def work(_: None) -> object:
        return await asyncio.gather(*(start_async(*it) for it in calls))

    return work


def in_task_group(*calls: tuple[Any, ...]) -> Any:
    async def work(_: None) -> object:
        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(start_async(*it)) for it in calls]
        return [it.result() for it in tasks]

    return work


def in_tasks(*calls: tuple[Any, ...]) -> Any:
    async def work(_: None) -> object:
        return [await task for task in [asyncio.create_task(start_async(*it)) for it in calls]]

    return work


concurrently = pytest.mark.parametrize("together", [in_threads, in_gather, in_task_group, in_tasks])


def steps_of(wire: Wire) -> Any:
    eventually(lambda: wire._unsettled[1]._steps)
    return wire._unsettled[1]._steps


@concurrently
def test_concurrent_steps_share_the_next_save(deliver: Deliver, together: Any) -> None:
    wire = deliver(together(*(("step", name, len) for name in ("a", "bb", "ccc"))))
    wire.next_command()
    eventually(lambda: steps_of(wire)._last_change == 3)
    assert not wire._outbox
    wire.emit(saved={"delivery": 1})
    assert json.loads(wire.settlement().complete) == [5, 6, 7]
    assert (len(wire.saves), wire.names()) == (2, {"a", "bb", "ccc"})


@concurrently
def test_sleeps_wait_for_running_steps_and_the_earliest_counts(
    deliver: Deliver, caplog: pytest.LogCaptureFixture, together: Any
) -> None:
    has_begun, may_end = threading.Event(), threading.Event()

    def slow(_: str) -> bool:
        has_begun.set()
        return may_end.wait(WAIT_SECONDS)

    wire = deliver(together(("sleep", "long", 90), ("step", "slow", slow), ("sleep", "short", 60)))
    steps = steps_of(wire)
    eventually(lambda: has_begun.is_set() and steps._last_change == 2)
    for _ in range(2):
        wire.next_command()
        wire.emit(saved={"delivery": 1})
    eventually(lambda: len(steps._waits) == 2)
    may_end.set()
    assert wire.settlement() == sleep_of(60_000)
    assert wire.names() == {"long", "slow", "short"}
    eventually(lambda: not asyncio.all_tasks(wire._loop))
    gc.collect()
    assert caplog.text == ""


@pytest.mark.parametrize("together", [in_gather, in_task_group])
def test_a_sleep_does_not_hide_a_step_that_fails_beside_it(deliver: Deliver, together: Any) -> None:
    checkpoint = {"steps": [{"name": "rest", "untilEpochMs": NOW_MS + 1}]}
    wire = deliver(together(("sleep", "rest", 60), ("step", "bad", int)), checkpoint)
    assert wire.settlement().fail.error.code == "ValueError"


def test_a_failure_in_a_pool_counts_although_the_sleep_beside_it_ends_first(
    deliver: Deliver,
) -> None:
    may_fail = threading.Event()

    def bad(_: str) -> None:
        may_fail.wait(WAIT_SECONDS)
        raise ValueError

    wire = deliver(in_threads(("step", "bad", bad), ("sleep", "rest", 60)))
    wire.next_command()
    wire.emit(saved={"delivery": 1})
    may_fail.set()
    assert (wire.settlement().fail.error.code, wire.names()) == ("ValueError", {"rest"})


def test_a_sleep_follows_a_failure_that_was_caught(deliver: Deliver) -> None:
    async def work(_: None) -> None:
        with suppress(StepError):
            await current_attempt().step_async("bad", int, max_attempts=1)
        await in_task_group(("sleep", "rest", 60))(None)

    assert deliver(work).settlement() == sleep_of(60_000)


def test_the_settlement_waits_for_a_save_in_flight(deliver: Deliver) -> None:
    async def work(_: None) -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(0):
                await current_attempt().save_async(1)

    wire = deliver(work)
    assert wire.next_command().HasField("save")
    eventually(lambda: not wire._running)
    assert not wire._outbox
    wire.emit(saved={"delivery": 1})
    assert wire.settlement().complete == b"null"


@pytest.mark.parametrize(
    ("event", "kind"),
    [
        ({"saved": {"refusal": {"code": "QUEUE_FULL", "retry_after_ms": 700}}}, "fail"),
        ({"saved": {"refusal": {"code": "STALE_LEASE"}}}, "release"),
        ({"cancellation": {}, "saved": {}}, "release"),
    ],
)
def test_no_step_starts_after_a_refused_save_or_a_cancellation(
    deliver: Deliver, event: dict[str, Any], kind: str
) -> None:
    ran: list[str] = []

    def work(_: None) -> None:
        for name in ("a", "b"):
            with suppress(Interrupted):
                current_attempt().step(name, ran.append)

    wire = deliver(work)
    wire.next_command()
    for name, fields in event.items():
        wire.emit(**{name: {"delivery": 1, **fields}})
    settle = wire.settlement()
    assert (settle.WhichOneof("kind"), ran) == (kind, ["T.2.a"])


@pytest.mark.parametrize(
    ("mistake", "checkpoint", "code"),
    [
        (lambda it: it.step("", str), None, "INVALID_STEP"),
        (lambda it: it.step("é" * 129, str), None, "INVALID_STEP"),
        (lambda it: [it.step("a", str), it.sleep("a", 0)], None, "INVALID_STEP"),
        (lambda it: it.sleep("a", 1), {"steps": [{"name": "a"}]}, "INVALID_STEP"),
        (lambda it: it.step("a", set), None, "INVALID_STEP"),
        (lambda it: it.step("a", asyncio.sleep), None, "INVALID_STEP"),
        (lambda it: it.step("a", lambda _: it.sleep("b", 1)), None, "INVALID_STEP"),
        (lambda it: it.sleep("a", float("nan")), None, "INVALID_STEP"),
        (lambda it: it.sleep("a", datetime(2020, 1, 1)), None, "INVALID_STEP"),
        (lambda it: it.snooze(367 * 86_400), None, "INVALID_STEP"),
        (lambda it: it.step("a", lambda _: it.snooze(1)), None, "INVALID_STEP"),
        (lambda it: it.cursor, {"steps": [{"name": "a", "failure": 1}]}, "INVALID_STEP"),
        (lambda it: it.sleep("a", 367 * 86_400), None, "INVALID_STEP"),
        (lambda it: it.cursor, {"steps": [{"name": "a", "batch": 1}]}, "INVALID_STEP"),
        (lambda it: it.save("x" * 262_144), None, "PAYLOAD_TOO_LARGE"),
    ],
)
def test_a_mistake_makes_the_job_dead_whatever_is_caught(
    deliver: Deliver, caplog: pytest.LogCaptureFixture, mistake: Any, checkpoint: object, code: str
) -> None:
    def work(_: None) -> None:
        with suppress(BaseException):
            mistake(current_attempt())

    assert deliver(work, checkpoint).settlement().reject.code == code
    assert code in caplog.text


def test_a_sleep_takes_a_date_and_a_time_in_the_past_is_over(deliver: Deliver) -> None:
    def work(_: None) -> None:
        current_attempt().sleep("saved", float("nan"))
        current_attempt().sleep("negative", -5)
        current_attempt().sleep("past", datetime(1960, 1, 1, tzinfo=UTC))
        current_attempt().sleep("due", datetime.fromtimestamp(NOW_MS / 1000 + 1.001, UTC))

    wire = deliver(work, {"steps": [{"name": "saved", "untilEpochMs": 0}]})
    assert (wire.settlement(), len(wire.names())) == (sleep_of(1_001), 4)


@pytest.mark.parametrize(("seconds", "delay_ms"), [(30, 30_000), (-1, 0)])
def test_a_snooze_saves_nothing(deliver: Deliver, seconds: int, delay_ms: int) -> None:
    wire = deliver(lambda _: current_attempt().snooze(seconds))
    assert (wire.settlement(), wire.saves) == (sleep_of(delay_ms), [])


@pytest.mark.parametrize("name", ["upload Müller.pdf", "x" * 256, "a ", " a", "a\n", "\ud800"])
def test_any_text_is_a_name_and_its_key_fits_into_a_header(deliver: Deliver, name: str) -> None:
    wire = deliver(lambda _: current_attempt().step(name, str))
    valid = name.replace("\ud800", "\ufffd")
    key = f"T.2.sha256-{hashlib.sha256(valid.encode()).hexdigest()}"
    assert (json.loads(wire.settlement().complete), wire.names()) == (key, {valid})


def test_the_queue_learns_the_running_step_and_the_original_failure(deliver: Deliver) -> None:
    may_end = threading.Event()

    def charge(_: str) -> None:
        may_end.wait(WAIT_SECONDS)
        raise RetryableError("BUSY", "It is busy.", delay_seconds=5)

    wire = deliver(lambda _: current_attempt().step("charge", charge))
    eventually(lambda: wire._heartbeats)
    with wire.lock:
        wire._fill()
    assert wire.next_command().heartbeat == pb.Heartbeat(delivery=1, step="charge")
    may_end.set()
    fail = wire.settlement().fail
    assert (fail.error.step, fail.error.retryable, fail.delay_ms) == ("charge", True, 5_000)
    assert wire._heartbeats == {1: {"step": ""}}
    assert wire.saves == [{"retried": ["charge"], "steps": []}]


def test_a_step_begins_only_when_the_queue_has_the_failure_before_it(deliver: Deliver) -> None:
    ran: list[str] = []

    async def work(_: None) -> None:
        with suppress(StepError):
            await current_attempt().step_async("bad", int, max_attempts=1)
        await asyncio.gather(*(current_attempt().step_async(it, ran.append) for it in "ab"))

    wire = deliver(work)
    wire.next_command()
    wire.emit(saved={"delivery": 1, "refusal": {"code": "QUEUE_FULL"}})
    assert (wire.settlement().WhichOneof("kind"), wire.names(), ran) == ("sleep", {"bad"}, [])


def test_a_followed_failure_ends_the_job_only_when_the_queue_has_saved_that(
    deliver: Deliver,
) -> None:
    failure = {"name": "Error", "code": "NO", "message": "", "isFollowed": True}
    checkpoint = {"steps": [{"name": "ship", "failure": failure}]}
    wire = deliver(lambda _: current_attempt().step("ship", str), checkpoint)
    wire.next_command()
    eventually(lambda: not wire._running)
    wire.emit(saved={"delivery": 1, "refusal": {"code": "QUEUE_FULL", "retry_after_ms": 700}})
    assert wire.saves == [{"diedOf": "ship", **checkpoint}]
    assert wire.settlement().sleep.delay_ms == 700


def test_an_error_after_a_cancellation_is_neither_caught_nor_saved(deliver: Deliver) -> None:
    caught = []

    def work(_: None) -> None:
        attempt = current_attempt()
        try:
            attempt.step("bad", lambda _: attempt.cancelled.wait(WAIT_SECONDS) / 0)
        except Exception as error:
            caught.append(error)
            attempt.step("notify", str)

    wire = deliver(work)
    eventually(lambda: wire._heartbeats)
    wire.emit(cancellation={"delivery": 1})
    assert (wire.settlement().WhichOneof("kind"), wire.saves, caught) == ("release", [], [])


@concurrently
def test_a_save_without_room_lets_running_steps_finish(deliver: Deliver, together: Any) -> None:
    may_end = threading.Event()
    wire = deliver(
        together(("step", "a", str), ("step", "b", lambda _: may_end.wait(WAIT_SECONDS)))
    )
    wire.next_command()
    eventually(lambda: steps_of(wire)._running_names == ["b"])
    wire.emit(saved={"delivery": 1, "refusal": {"code": "QUEUE_FULL", "retry_after_ms": 700}})
    may_end.set()
    assert (wire.settlement().WhichOneof("kind"), wire.names()) == ("fail", {"a", "b"})


@pytest.mark.parametrize("is_inside", [False, True])
def test_a_result_without_room_fails_the_attempt_and_begins_no_refund(
    deliver: Deliver, is_inside: bool
) -> None:
    caught = []

    def work(_: None) -> None:
        step = current_attempt().step
        try:
            step("outer", lambda _: step("pay", str)) if is_inside else step("pay", str)
        except Exception as error:
            caught.append(error)

    wire = deliver(work)
    wire.next_command()
    wire.emit(saved={"delivery": 1, "refusal": {"code": "QUEUE_FULL", "retry_after_ms": 700}})
    error = wire.settlement().fail.error
    assert (error.code, error.step, error.retryable, caught) == ("QUEUE_FULL", "pay", True, [])


@pytest.mark.parametrize("call", [lambda it: it.save(1), lambda it: it.sleep("rest", 60)])
def test_any_other_save_without_room_makes_the_job_wait(deliver: Deliver, call: Any) -> None:
    wire = deliver(lambda _: call(current_attempt()))
    wire.next_command()
    wire.emit(saved={"delivery": 1, "refusal": {"code": "QUEUE_FULL", "retry_after_ms": 700}})
    assert wire.settlement().sleep.delay_ms == 700


def test_a_step_goes_on_when_a_save_inside_it_has_no_room(deliver: Deliver) -> None:
    wire = deliver(lambda _: current_attempt().step("outer", current_attempt().save))
    wire.next_command()
    wire.emit(saved={"delivery": 1, "refusal": {"code": "QUEUE_FULL", "retry_after_ms": 700}})
    assert (wire.settlement(), wire.names()) == (sleep_of(700), {"outer"})


@pytest.mark.timeout(600)
@pytest.mark.parametrize("is_async", [False, True])
def test_sleeps_leave_the_heap_level(deliver: Deliver, is_async: bool) -> None:
    """The nightly part `python-servers` sets SLEEPS to 100,000."""

    async def work(_: None) -> None:
        await current_attempt().sleep_async("rest", 60)

    def blocks_after(count: int) -> int:
        for _ in range(count):
            for event in ({"job": wire.job}, {"saved": {"delivery": 1}}):
                wire.emit(**event)
                with wire.lock:
                    assert wire._sendable.wait_for(lambda: wire._outbox, WAIT_SECONDS)
                    last = wire._outbox.popleft()
            assert pb.WorkRequest.FromString(last).commands[0].settle == sleep_of(60_000)
        gc.collect()
        return sys.getallocatedblocks()

    wire = deliver(work if is_async else lambda _: current_attempt().sleep("rest", 60))
    wire.settlement()
    before = blocks_after(200)
    assert blocks_after(int(os.environ.get("SLEEPS", 1_500))) - before < 1_000


def test_an_async_function_cannot_block_its_loop_with_a_step(deliver: Deliver) -> None:
    async def work(_: None) -> None:
        current_attempt().sleep("rest", 1)

    assert deliver(work).settlement().fail.error.code == "TypeError"


def test_a_closing_worker_gives_a_job_back_after_its_next_save(deliver: Deliver) -> None:
    wire = deliver(lambda _: list(map(current_attempt().save, range(3))))
    wire.next_command()
    wire._stopping.set()
    wire.emit(saved={"delivery": 1})
    assert (wire.settlement(), wire.saves) == (sleep_of(0), [{"cursor": 0, "steps": []}])


@pytest.mark.demand(retry={"maxAttempts": 1})
def test_a_closing_worker_repeats_nothing(rig: Rig) -> None:
    program = rig.program(
        rig.worker_socket,
        """
        import time
        worker = spillway.Worker(grace_seconds=3600)

        @worker.capability(NAME, CONTRACT)
        def work(_):
            attempt = spillway.current_attempt()

            def until_closing(_):
                print("running")
                while not attempt._stream.is_closing():
                    time.sleep(0.01)
                return attempt.step("inner", lambda _: "old")

            return [attempt.step("first", until_closing), attempt.step("second", lambda _: "old")]

        worker.run()
        """,
    )
    handle = rig.demand().add(None)
    assert next_line(program) == "running"
    program.send_signal(signal.SIGTERM)
    assert program.wait() == 0

    async def work(_: None) -> object:
        attempt = current_attempt()
        return [await attempt.step_async(it, lambda _: "new") for it in ("first", "second")]

    rig.work(work)
    assert handle.result(WAIT_SECONDS) == ["old", "new"]


def test_saved_steps_outlast_a_sleep_a_failure_and_a_lost_stream(rig: Rig) -> None:
    proxy, ran = rig.proxy(rig.worker_socket), list[str]()

    def cut_once(key: str) -> None:
        ran.append("cut")
        if ran.count("cut") == 1:
            proxy.cut()

    def work(_: None) -> object:
        attempt = current_attempt()
        attempt.step("first", lambda _: ran.append("first"))
        attempt.sleep("rest", 0.2)
        if attempt.cursor is None:
            attempt.save("has failed")
            raise ConnectionError
        attempt.step("second", cut_once)
        return attempt.cursor

    rig.work(work, socket=proxy.path)
    assert rig.demand().add(None, max_attempts=5).result(WAIT_SECONDS) == "has failed"
    assert ran == ["first", "cut", "cut"]
