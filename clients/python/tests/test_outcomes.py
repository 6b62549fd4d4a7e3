"""Tests which handles are watched, and the calls that need only a job id."""

import asyncio
import gc
import threading
from concurrent.futures import ThreadPoolExecutor
from contextvars import ContextVar
from queue import SimpleQueue
from typing import Any

import pytest
from rig import Rig, eventually

import spillway
from spillway import SpillwayError, WorkerError
from spillway._producer import Producer
from spillway.app.v1 import work_pb2 as pb

TOMORROW = 86_400


def echo(request: Any) -> Any:
    return request


@pytest.fixture
def sent(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The kinds of the commands that all producers send."""
    kinds: list[str] = []
    next_message = Producer._next_message

    def record(producer: Producer) -> bytes:
        for it in pb.ProduceRequest.FromString(message := next_message(producer)).commands:
            kinds.append("unwatched add" if it.add.without_outcome else str(it.WhichOneof("kind")))
        return message

    monkeypatch.setattr(Producer, "_next_message", record)
    return kinds


def test_a_job_is_watched_only_when_the_program_asks(rig: Rig, sent: list[str]) -> None:
    rig.work(echo)
    demand = rig.demand()
    handle = demand.add(1)
    assert not demand._producer()._entries
    assert handle.result() == handle.result() == 1
    assert sent == ["unwatched add", "watch"]


@pytest.mark.demand(retention={"maxJobs": 0})
def test_an_outcome_that_is_wanted_at_once_costs_one_command_and_needs_no_retention(
    rig: Rig, sent: list[str]
) -> None:
    async def call() -> Any:
        async with rig.async_demand() as demand:
            return await demand.add_and_wait(2)

    rig.work(echo)
    demand = rig.demand()
    assert (demand.add_and_wait(1), asyncio.run(call())) == (1, 2)
    assert [it.result() for it in demand.add_many([3, 4], watch=True)] == [3, 4]
    assert sent == ["add"] * 4


@pytest.mark.demand(queue={"maxJobs": 1, "overflow": "Wait"})
def test_the_timeout_of_add_and_wait_limits_the_add_too(rig: Rig) -> None:
    demand = rig.demand()
    demand.add("fills the queue")
    with pytest.raises(TimeoutError):
        demand.add_and_wait("waits", timeout=0.05)


def test_done_is_true_for_a_job_that_ended_unwatched(rig: Rig) -> None:
    async def add() -> spillway.AsyncJobHandle[Any]:
        return await async_demand.add(2)

    demand, async_demand = rig.demand(), rig.async_demand()
    first, second = demand.add(1), asyncio.run(add())
    assert not first.done() and not asyncio.run(second.done())
    rig.work(echo)
    for handle in (first, second):
        rig.demand().result(handle.id)
    assert first.done() and asyncio.run(second.done())


def test_another_producer_cancels_a_job_and_gets_a_result_by_id(rig: Rig) -> None:
    rig.work(lambda number: 1 / number)
    demand, other = rig.demand(), rig.demand()
    done, dead, later = demand.add(2), demand.add(0), demand.add(1, delay_seconds=TOMORROW)
    assert other.result(done.id) == 0.5
    with pytest.raises(WorkerError, match=r"^ZeroDivisionError"):
        other.result(dead.id)
    assert [other.cancel(it.id) for it in (done, dead, later, later)] == [False, False, True, True]
    with pytest.raises(SpillwayError, match=r"^CANCELLED"):
        later.result()

    async def main() -> list[Any]:
        async with rig.async_demand() as demand:
            own = await demand.add(1, delay_seconds=TOMORROW)
            return [await demand.result(done.id), await demand.cancel(done.id), await own.cancel()]

    assert asyncio.run(main()) == [0.5, False, True]


def test_no_id_of_a_visitor_ends_the_stream(rig: Rig) -> None:
    demand = rig.demand()
    demand.add(None)
    connection = demand._producer()._connection
    for text in ("", "?", "\ud800", "\0", "🐍" * 512, "x" * 2**25):
        for call in (demand.result, demand.cancel):
            with pytest.raises(SpillwayError, match=r"^UNKNOWN_JOB"):
                call(text)
    assert demand._producer()._connection is connection


def test_waits_for_one_id_share_a_watch_that_outlives_a_reconnect(
    rig: Rig, sent: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("spillway._producer._LINGER_SECONDS", TOMORROW)
    proxy = rig.proxy(rig.producer_socket)
    demand = rig.demand(socket=proxy.path)
    handle = demand.add(7)
    for _ in range(20):
        with pytest.raises(TimeoutError):
            demand.result(handle.id, timeout=0)
    assert not handle.done()
    eventually(lambda: "watch" in sent)
    assert sent.count("watch") == len(demand._producer()._entries) == 1
    proxy.cut()
    rig.work(echo)
    assert demand.result(handle.id) == 7


@pytest.mark.demand(queue={"maxJobs": 1, "overflow": "Wait"})
def test_adds_that_wait_for_a_full_queue_hold_up_no_watch(rig: Rig) -> None:
    demand = rig.demand()
    producer, handle = demand._producer(), demand.add(None)
    assert handle.cancel()
    with ThreadPoolExecutor(1) as pool:
        pool.submit(demand.add_many, range(10_000))
        eventually(lambda: len(producer._unanswered) == producer._window.window_commands)
        with pytest.raises(SpillwayError, match=r"^CANCELLED"):
            handle.result()
        demand.close()


def test_a_watch_ends_with_its_last_wait_and_can_begin_again(rig: Rig, sent: list[str]) -> None:
    async def cancel_a_wait() -> None:
        task = asyncio.create_task(async_demand.add_and_wait(1))
        await asyncio.to_thread(eventually, lambda: async_demand._producer()._watched_by_id)
        task.cancel()

    demand, async_demand = rig.demand(), rig.async_demand()
    asyncio.run(cancel_a_wait())
    promised, shared, left = demand.add(2, watch=True), demand.add(3), demand.add(4)
    with ThreadPoolExecutor(1) as pool:
        staying = pool.submit(shared.result)
        eventually(lambda: "watch" in sent)
        for handle in (promised, shared, left):
            with pytest.raises(TimeoutError):
                handle.result(timeout=0)
        with pytest.raises(TimeoutError):
            demand.add_and_wait(5, timeout=0.1, idempotency_key="never cancelled")
        eventually(lambda: not async_demand._producer()._entries and "unwatch" in sent)
        eventually(lambda: len(demand._producer()._entries) == 2)
        assert set(demand._producer()._watched_by_id) == {promised.id, shared.id}
        rig.work(echo)
        assert (staying.result(), left.result()) == (3, 4)


def test_on_outcome_gets_an_outcome_whose_wait_was_given_up(rig: Rig, sent: list[str]) -> None:
    seen: SimpleQueue[spillway.Outcome[int]] = SimpleQueue()
    demand = rig.demand(on_outcome=seen.put)
    for id in (demand.add(1).id, rig.demand().add(2).id):
        with pytest.raises(TimeoutError):
            demand.result(id, timeout=0)
    eventually(lambda: "unwatch" in sent)
    rig.work(echo)
    assert seen.get().result() == 1


def test_on_outcome_gets_only_its_own_adds_and_each_in_a_fresh_context(rig: Rig) -> None:
    tenant: ContextVar[str] = ContextVar("tenant")
    seen: SimpleQueue[tuple[str, str]] = SimpleQueue()

    def on_outcome(outcome: spillway.Outcome[str]) -> None:
        seen.put((outcome.result(), tenant.get()))
        tenant.set(outcome.result())

    rig.work(echo)
    tenant.set("at creation")
    demand = rig.demand(on_outcome=on_outcome)
    tenant.set("at the add")
    demand.result(rig.demand().add("foreign").id)
    with demand._producer().lock:
        demand._producer()._receive([pb.ProduceEvent(outcome={"number": 99})])
    for text in ("first", "second"):
        demand.add(text).result()
        assert seen.get() == (text, "at creation")


def test_close_does_not_wait_for_outcomes_that_nobody_wants(rig: Rig) -> None:
    demand = rig.demand()
    demand.add(1, delay_seconds=TOMORROW)
    with pytest.raises(TimeoutError):
        demand.add(2, delay_seconds=TOMORROW).result(timeout=0)
    demand.close(TOMORROW)


def test_close_waits_for_a_wanted_outcome(rig: Rig) -> None:
    demand = rig.demand()
    producer, handle = demand._producer(), demand.add(7, watch=True)

    def work(request: int) -> int:
        eventually(lambda: producer._is_closed)
        return request

    rig.work(work)
    demand.close(TOMORROW)
    assert handle.result() == 7


@pytest.mark.demand(queue={"maxJobs": 1, "overflow": "Wait"})
def test_close_waits_for_an_add_in_flight(rig: Rig, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("spillway._producer._FLUSH_SECONDS", TOMORROW)
    demand = rig.demand()
    producer, first = demand._producer(), demand.add(1)
    with ThreadPoolExecutor(2) as pool:
        adding = pool.submit(demand.add, 2)
        eventually(lambda: producer._pending)
        pool.submit(demand.close)
        eventually(lambda: producer._is_closed)
        rig.demand().cancel(first.id)
        assert adding.result().id


def test_a_program_exits_while_its_job_waits(rig: Rig) -> None:
    source = f"spillway.Demand(NAME).add(1, delay_seconds={TOMORROW})"
    assert rig.program(rig.producer_socket, source).wait() == 0


def test_a_demand_that_a_reload_has_dropped_leaves_no_thread(rig: Rig) -> None:
    before = set(threading.enumerate())
    spillway.Demand(rig.name, socket=rig.producer_socket).add(None)
    gc.collect()
    eventually(lambda: set(threading.enumerate()) <= before)
