"""Counts, lists, pauses and bulk calls. test/scenarios has the tests common to all clients."""

import asyncio
import math
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextvars import Context
from dataclasses import dataclass
from typing import Any
from unittest.mock import Mock

import pytest
from rig import Rig, eventually

from spillway import (
    Demand,
    SpillwayError,
    Worker,
)
from spillway._admin import Admin
from spillway._flows import Flow, run
from spillway._producer import Call, Producer
from spillway.app.v1 import work_pb2 as pb
from spillway.testing import Environment


@dataclass
class Queue:
    demand: Demand
    work: Callable[[Any], object]


@pytest.fixture(params=["sidecar", "environment"])
def queue(request: pytest.FixtureRequest, rig: Rig) -> Iterator[Queue]:
    if request.param == "sidecar":
        yield Queue(rig.demand(), rig.work)
        return
    with Environment(worker := Worker()):
        yield Queue(Demand("jobs"), worker.capability("jobs"))


@pytest.mark.parametrize("name", ["idempotency_key", "unique_key", "ordering_key"])
def test_a_key_selects_its_jobs_of_all_kinds(queue: Queue, name: str) -> None:
    def key(value: str | None) -> dict[str, Any]:
        return {name: value}

    demand = queue.demand
    ids = [demand.add(None, kind=it, **key("order-7")).id for it in ("receipt", "parcel")]
    demand.add(None, **key("order-70"))
    demand.add(None)
    for missing in ("", None):
        with pytest.raises(SpillwayError, match="INVALID_ARGUMENT"):
            demand.cancel_many(all=True, **key(missing))
    assert demand.cancel_many(**key("order-7")).changed == 2
    assert [it.id for it in demand.list(**key("order-7")).jobs] == ids


def test_a_doubtful_filter_changes_nothing(queue: Queue) -> None:
    queue.demand.add(None, kind="mail")
    doubtful: list[dict[str, Any]] = [
        {"kind": "mail", "batch_id": None},
        {"kind": "mail", "ids": []},
        {"ids": "one"},
        {"all": True, "limit": -1},
    ]
    for filter in doubtful:
        with pytest.raises(SpillwayError, match="INVALID_ARGUMENT"):
            queue.demand.cancel_many(**filter)
    with pytest.raises(TypeError, match="knid"):
        queue.demand.cancel_many(all=True, knid="other")  # type: ignore[call-arg]
    assert queue.demand.counts().ready == 1


def test_a_paused_demand_starts_no_job(queue: Queue) -> None:
    demand = queue.demand
    queue.work(str.upper)
    assert (demand.add_and_wait("a"), demand.pause(), demand.pause()) == ("A", True, False)
    handle = demand.add("b")
    with pytest.raises(TimeoutError):
        handle.result(0.2)
    assert (demand.resume(), demand.resume(), handle.result()) == (True, False, "B")


def test_a_bulk_call_covers_all_its_slices_and_reports_each(rig: Rig) -> None:
    progress: list[int] = []

    async def note(changed: int) -> None:
        progress.append(changed)

    async def main() -> None:
        async with rig.async_demand() as demand:
            await demand.add_many(range(2_500))
            assert (
                await demand.cancel_many(all=True, limit=2_400, on_progress=note)
            ).changed == 2_400
            assert (await demand.counts(state="ready")).ready == 100

    asyncio.run(main())
    assert len(progress) > 1 and progress[-1] == 2_400


def test_a_bulk_call_with_a_limit_is_not_repeated_after_a_lost_response(rig: Rig) -> None:
    proxy = rig.proxy(rig.producer_socket)
    demand, other = rig.demand(socket=proxy.path), rig.demand()
    demand.add_many(range(5))
    proxy.drops_responses = True
    with ThreadPoolExecutor(1) as pool:
        cancelled = pool.submit(demand.cancel_many, all=True, limit=2)
        eventually(lambda: other.counts().cancelled)
        proxy.cut()
        with pytest.raises(SpillwayError, match="SIDECAR_UNREACHABLE"):
            cancelled.result()
    assert demand.counts().cancelled == 2


def test_lists_and_bulk_calls_may_take_longer_than_other_calls() -> None:
    def has_timed_out(seconds: float, **kind: Any) -> bool:
        call = Call(pb.Call(**kind))
        call.waiting_since -= seconds
        return call.timeout_error(-math.inf) is not None

    assert has_timed_out(20, lookup="id") and has_timed_out(40, bulk={})
    assert not has_timed_out(30, bulk={}) and not has_timed_out(30, list={})
    assert has_timed_out(20, change_tenant={}) and not has_timed_out(30, read_tenants={})


def test_the_time_of_a_call_begins_when_it_is_first_sent(monkeypatch: pytest.MonkeyPatch) -> None:
    """The test plays the threads of the stream and of the watchdog."""
    clock = Mock(monotonic=Mock(return_value=0))
    monkeypatch.setattr("spillway._producer.time", clock)
    monkeypatch.setattr("spillway._producer.daemon", Mock())
    monkeypatch.setattr("spillway._forks.daemon", Mock())
    monkeypatch.setattr("spillway._producer.atexit", Mock())
    producer = Producer(
        "", pb.OpenProducer(), owner=clock, handler=None, context=Context(), loop=None
    )
    calls = [Call(pb.Call(wake=str(it))) for it in range(97)]
    for call in calls:
        producer.call(call)

    def failed_at(seconds: float, responses: range = range(0)) -> int:
        clock.monotonic.return_value = seconds
        with producer.lock:
            producer._receive([pb.ProduceEvent(called={"number": it}) for it in responses])
            producer._fill()
        monkeypatch.setattr(producer._stopping, "wait", Mock(side_effect=[False, True]))
        producer._watch_adds()
        return sum(isinstance(it.response, SpillwayError) for it in calls)

    assert [failed_at(0), failed_at(15, range(1, 33)), failed_at(30, range(33, 65))] == [0, 0, 0]
    with producer.lock:
        producer._ended(SpillwayError("SIDECAR_UNREACHABLE", "It is gone."), False)
    # The 32 calls that are sent again get no more time, and neither does the one behind them.
    assert [failed_at(49), failed_at(50)] == [0, 33]


def test_the_error_of_a_bulk_call_says_how_many_jobs_it_has_changed() -> None:
    def respond(call: pb.Call) -> Flow[pb.Called | SpillwayError]:
        yield from ()
        if call.bulk.cursor:
            return SpillwayError("QUEUE_AWAY", "The queue is away.")
        return pb.Called(slice={"counts": {"ready": 731}, "next": "more"})

    with pytest.raises(SpillwayError, match=r"QUEUE_AWAY.*731"):
        run(Admin(respond).change("cancel", {"all": True}, None, None))
