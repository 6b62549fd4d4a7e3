import asyncio
import itertools
from collections.abc import AsyncIterator, Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from rig import Rig, eventually

import spillway
from spillway import AddManyError, SpillwayError, _producer
from spillway._add_many import _MAX_IN_FLIGHT, _MAX_IN_FLIGHT_BYTES
from spillway.app.v1 import work_pb2 as pb

AddMany = Callable[..., list[Any]]


@pytest.fixture(params=["plain", "asyncio", "async iterable"])
def add_many(rig: Rig, request: pytest.FixtureRequest) -> AddMany:
    if request.param == "plain":
        return rig.demand().add_many
    demand = rig.async_demand()
    rig.stack.callback(demand._close, 0)

    async def stream(requests: Iterable[Any]) -> AsyncIterator[Any]:
        for each in requests:
            yield each

    wrap: Any = stream if request.param == "async iterable" else iter
    return lambda requests, **options: asyncio.run(demand.add_many(wrap(requests), **options))


@pytest.mark.demand(queue={"maxJobs": 100, "overflow": "Wait"})
def test_more_jobs_than_the_window_keep_their_order(rig: Rig) -> None:
    seen: list[int] = []

    def work(number: int) -> int:
        seen.append(number)
        return number

    rig.work(work, concurrency=1)
    demand, numbers = rig.demand(), list(range(_MAX_IN_FLIGHT + 50))
    assert demand.add_many([]) == []
    # Without a key, a job that was leased ahead and given back may be overtaken.
    handles = demand.add_many(iter(numbers), ordering_key="all")
    assert [handle.result() for handle in handles] == seen == numbers


@pytest.mark.demand(queue={"maxJobs": 5})
def test_an_endless_iterable_stops_at_a_full_queue_with_every_request_listed(
    add_many: AddMany,
) -> None:
    numbers = itertools.count()
    with pytest.raises(AddManyError, match=r"^QUEUE_FULL") as raised:
        add_many(numbers)
    error = raised.value
    assert error.read_count == next(numbers) <= 5 + _MAX_IN_FLIGHT
    assert [it.index for it in error.added] == list(range(5))
    assert [(it.index, it.request) for it in error.refused] == [
        (number, number) for number in range(5, error.read_count)
    ]
    # The last may have been read when the first refusal came.
    assert all(it.error.code == "QUEUE_FULL" for it in error.refused[:-1])
    assert error.unknown == []


def test_large_requests_are_read_only_a_window_ahead(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(_producer, "UNREACHABLE_LIMIT_SECONDS", 0)
    with spillway.Demand("work", socket="/no/such.sock") as demand:
        with pytest.raises(AddManyError, match=r"^SIDECAR_UNREACHABLE") as raised:
            demand.add_many(itertools.repeat("x" * 2**20))
        assert len(raised.value.refused) == raised.value.read_count <= _MAX_IN_FLIGHT_BYTES / 2**20


@pytest.mark.parametrize(
    ("bad", "code"), [({"no JSON"}, "INVALID_PAYLOAD"), ("no options", "ITERATION_FAILED")]
)
def test_a_bad_request_is_the_last_that_is_read_and_earlier_jobs_continue(
    rig: Rig, add_many: AddMany, bad: object, code: str
) -> None:
    with pytest.raises(AddManyError, match=f"^{code}") as raised:
        add_many(["first", bad, "unread"], each=lambda it: None if it == "no options" else {})
    [added], [refused] = raised.value.added, raised.value.refused
    assert (added.index, refused.index, refused.request, raised.value.read_count) == (0, 1, bad, 2)
    rig.work(lambda request: request)
    assert rig.demand().result(added.job.id) == "first"


def test_an_iterable_that_raises_is_reported_with_the_jobs_before_it(add_many: AddMany) -> None:
    with pytest.raises(AddManyError, match=r"^ITERATION_FAILED") as raised:
        add_many(1 / number for number in (2, 1, 0))
    error = raised.value
    assert isinstance(error.__cause__, ZeroDivisionError)
    assert ([it.index for it in error.added], error.refused, error.read_count) == ([0, 1], [], 2)


def test_one_request_is_not_taken_for_an_iterable(rig: Rig) -> None:
    requests: list[Any] = ["text", {"to": "ada"}, 7]
    for one_request in requests:
        with pytest.raises(TypeError):
            rig.demand().add_many(one_request)


def test_a_request_whose_response_never_came_is_unknown(
    rig: Rig, monkeypatch: pytest.MonkeyPatch
) -> None:
    proxy = rig.proxy(rig.producer_socket)
    demand = rig.demand(socket=proxy.path)
    producer = demand._producer()

    def requests() -> Iterator[str]:
        yield "added"
        eventually(lambda: not producer._unanswered)
        proxy.drops_responses = True
        yield "unknown"
        eventually(lambda: producer._pending)
        proxy.refuses = True
        proxy.cut()
        eventually(lambda: not producer._is_open)
        yield "never sent"
        monkeypatch.setattr(_producer, "UNREACHABLE_LIMIT_SECONDS", 0)

    with pytest.raises(AddManyError, match=r"^SIDECAR_UNREACHABLE") as raised:
        demand.add_many(requests())
    error = raised.value
    lists: list[list[Any]] = [error.added, error.unknown, error.refused]
    assert [[it.index for it in each] for each in lists] == [[0], [1], [2]]


@pytest.mark.parametrize(
    ("is_repeat", "code", "may_be_added"),
    [
        (False, "DRAINING", False),
        (False, "QUEUE_AWAY", True),
        (True, "DRAINING", True),
        (True, "QUEUE_FULL", False),
    ],
)
def test_a_refusal_says_whether_the_queue_may_have_the_job(
    rig: Rig, is_repeat: bool, code: str, may_be_added: bool
) -> None:
    proxy = rig.proxy(rig.producer_socket)
    demand = rig.demand(socket=proxy.path)
    producer = demand._producer()
    eventually(lambda: producer._is_open)
    proxy.drops_responses = True
    with ThreadPoolExecutor(1) as pool:
        adding = pool.submit(demand.add, None)
        eventually(lambda: producer._pending)
        with producer.lock:
            if is_repeat:
                producer._backlog += producer._unanswered.values()
                producer._fill()
            producer._receive([pb.ProduceEvent(refused={"number": 1, "refusal": {"code": code}})])
        error = adding.exception()
    assert isinstance(error, SpillwayError) and error.may_be_added == may_be_added


def test_the_options_of_one_job_override_the_common_ones(rig: Rig) -> None:
    demand = rig.demand()
    own: dict[str, spillway.AddOptions] = {"low": {"priority": 1}, "common": {}}
    handles = [
        demand.add("default"),
        *demand.add_many(own.keys(), each=own.__getitem__, priority=9),
    ]
    seen: list[str] = []
    rig.work(seen.append, concurrency=1)
    for handle in handles:
        handle.result()
    assert seen == ["common", "default", "low"]


@pytest.mark.demand(queue={"maxJobs": 2, "overflow": "Wait"})
def test_an_interruption_cancels_the_jobs_in_flight_and_leaves_the_accepted(rig: Rig) -> None:
    seen: list[object] = []

    async def main() -> None:
        async with rig.async_demand() as demand:
            adding = asyncio.create_task(demand.add_many(range(4)))
            unanswered = demand._producer()._unanswered
            await asyncio.to_thread(eventually, lambda: list(unanswered) == [3, 4])
            adding.cancel()
            await asyncio.wait([adding])
            rig.work(hold, concurrency=1)
            await demand.add_and_wait("last")

    def hold(request: object) -> None:
        if request in (2, 3):
            spillway.current_attempt().cancelled.wait()
        else:
            seen.append(request)

    asyncio.run(main())
    assert seen == [0, 1, "last"]


@pytest.mark.demand(queue={"maxJobs": 1})
def test_nothing_is_sent_after_a_refusal_that_came_while_the_iterable_was_read(rig: Rig) -> None:
    demand = rig.demand()

    def slow() -> Iterator[str]:
        yield from "ab"
        eventually(lambda: not demand._producer()._unanswered)
        yield "c"

    with pytest.raises(AddManyError) as raised:
        demand.add_many(slow())
    codes = [it.error.code for it in raised.value.refused]
    assert codes in (["QUEUE_FULL"], ["QUEUE_FULL", "NOT_SENT"])


def test_one_key_for_all_jobs_is_refused(rig: Rig) -> None:
    with pytest.raises(ValueError, match="unique_key"):
        rig.demand().add_many([1, 2], unique_key="u")
