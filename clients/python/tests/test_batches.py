"""The parent of a batch. It shares its Demand with its children, which have another kind."""

import hashlib
import json
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

import pytest
from rig import WAIT_SECONDS, Rig, eventually

from spillway import (
    BatchResult,
    BatchStatus,
    Demand,
    JobBatch,
    RejectError,
    SpillwayError,
    StepError,
    Worker,
    WorkerError,
    current_attempt,
)
from spillway._steps import Steps
from spillway._test_queue import Queues
from spillway.app.v1 import work_pb2 as pb
from spillway.testing import Environment

jobs = Demand("jobs")


def counts_of(result: BatchResult) -> list[int]:
    return [result.added, result.done, result.dead, result.cancelled, result.was_cancelled]


def pages_of_three(after: int | None) -> tuple[range, int | None]:
    first = after or 0
    return range(first, first + 3), first + 3 if first < 9 else None


@pytest.mark.demand(queue={"maxJobs": 8})
@pytest.mark.parametrize("source", [range(12), pages_of_three])
@pytest.mark.parametrize("is_async", [False, True])
def test_a_parent_passes_its_children_through_one_slot_and_a_small_queue(
    rig: Rig, source: Any, is_async: bool
) -> None:
    demand, seen = rig.demand(), list[tuple[int, str | None]]()

    def child(number: int) -> None:
        seen.append((number, current_attempt().batch_id))
        if number == 5:
            raise RejectError("BAD", "It is bad.")

    def parent(_: None) -> object:
        return counts_of(current_attempt().batch("all", demand, source, kind="child"))

    async def source_async(after: int | None) -> Any:
        return source(after)

    async def parent_async(_: None) -> object:
        own = source_async if callable(source) else source
        return counts_of(await current_attempt().batch_async("all", demand, own, kind="child"))

    rig.work({"parent": parent_async if is_async else parent, "child": child}, concurrency=1)
    handle = demand.add(None, kind="parent", max_attempts=1)
    assert handle.result(WAIT_SECONDS) == [12, 11, 1, 0, False]
    id = f"1.{handle.id}.0.all"
    assert sorted(seen) == [(number, id) for number in range(12)]
    assert demand.lookup_batch(id) == BatchStatus(id, 12, 11, 1, 0, 0, False, 0, True)
    assert demand.lookup_batch(f"{id}2") is None
    status = demand.lookup(handle.id)
    assert status and status.batches == (JobBatch("all", demand.name, id),)


def test_a_parent_ends_without_children_and_with_cancelled_ones(rig: Rig) -> None:
    demand = rig.demand()

    def parent(requests: list[int]) -> object:
        return counts_of(current_attempt().batch("all", demand, requests, delay_seconds=3600))

    rig.work(parent)
    assert demand.add_and_wait([], timeout=WAIT_SECONDS) == [0, 0, 0, 0, False]
    handle = demand.add([1, 2])
    id = f"1.{handle.id}.0.all"
    eventually(lambda: demand.counts(batch_id=id).delayed == 2)
    assert demand.cancel_many(batch_id=id).changed == 2
    assert handle.result(WAIT_SECONDS) == [2, 0, 0, 2, True]


def test_a_parent_that_is_cancelled_while_its_source_is_read_adds_no_page(rig: Rig) -> None:
    demand, ended = rig.demand(), list[None]()

    def source(_: None) -> tuple[list[int], None]:
        demand.cancel_many(tenant="gone")  # It seals no batch, like the erasure of another Demand.
        current_attempt().cancelled.wait(WAIT_SECONDS)
        return [1], None

    def parent(_: None) -> None:
        try:
            current_attempt().batch("all", demand, source, delay_seconds=3600)
        finally:
            ended.append(None)

    rig.work(parent)
    demand.add(None, tenant="gone")
    eventually(lambda: ended)
    assert demand.counts().delayed == 0


def test_a_page_that_can_never_be_added_makes_the_parent_dead(rig: Rig) -> None:
    demand = rig.demand()
    pages: dict[str, Any] = {
        "many": [0] * 1_001,
        "large": ["x" * 2**23] * 3,
        "no JSON": [{1}],
        "keyed": [0],
    }

    def parent(name: str) -> None:
        key = "key" if name == "keyed" else None
        current_attempt().batch("all", demand, lambda _: (pages[name], None), unique_key=key)

    rig.work(parent)
    errors = [it.outcome(WAIT_SECONDS).error for it in demand.add_many(list(pages))]
    assert [(it.code, it.retryable) for it in errors if isinstance(it, WorkerError)] == [
        ("PAYLOAD_TOO_LARGE", False),
        ("PAYLOAD_TOO_LARGE", False),
        ("INVALID_PAYLOAD", False),
        ("INVALID_ARGUMENT", False),
    ]


@pytest.fixture
def environment() -> Iterator[Environment]:
    with Environment() as environment:
        yield environment


def work(environment: Environment, parent: Any, child: Any = str) -> None:
    environment.workers[:] = [worker := Worker()]
    worker.capability("jobs")({"parent": parent, "child": child})


def batch_of(source: Any, demand: Demand = jobs) -> Any:
    return lambda _: counts_of(current_attempt().batch("all", demand, source, kind="child"))


def test_a_lookup_in_a_test_has_the_batches_of_a_parent(environment: Environment) -> None:
    work(environment, batch_of([1]))
    id = jobs.add(None, kind="parent").id
    environment.advance(1)
    status = jobs.lookup(id)
    assert status and status.batches == (JobBatch("all", "jobs", f"1.{id}.0.all"),)


def test_the_entry_of_a_batch_has_the_form_that_all_clients_share(environment: Environment) -> None:
    work(environment, batch_of(range(1_001)))
    now_ms = round(environment.now.timestamp() * 1000)
    id = f"1.{jobs.add(None, kind='parent').id}.0.all"
    environment.advance(1)
    counts = {"added": 1_001, "done": 1_001, "dead": 0, "cancelled": 0, "expired": 0}
    assert json.loads(environment.added(jobs)[0]._checkpoint or "")["steps"] == [
        {
            "name": "all",
            "batch": {"demand": "jobs", "id": id, "pages": 2, "movedEpochMs": now_ms},
            "result": {"id": id, **counts, "wasCancelled": False},
        }
    ]


@pytest.mark.parametrize("is_stored", [False, True])
def test_a_page_without_a_response_is_neither_repeated_nor_skipped(
    environment: Environment, monkeypatch: pytest.MonkeyPatch, is_stored: bool
) -> None:
    respond = Queues.respond

    def lose_once(queues: Queues, demand: Any, call: Any) -> Any:
        if call.message.batch.page.number != 1:
            return respond(queues, demand, call)
        monkeypatch.undo()
        if is_stored:
            respond(queues, demand, call)
        raise SpillwayError("QUEUE_AWAY", "The queue is away.")

    monkeypatch.setattr(Queues, "respond", lose_once)
    work(environment, batch_of(pages_of_three))
    assert jobs.add(None, kind="parent", max_attempts=1).result()[0] == 12
    assert [it.request for it in environment.added(jobs)[1:]] == list(range(12))


def test_a_list_gets_smaller_pages_in_a_full_queue_once_it_has_not_moved_for_10_s(
    environment: Environment, monkeypatch: pytest.MonkeyPatch
) -> None:
    respond = Queues.respond

    def take_two(queues: Queues, demand: Any, call: Any) -> Any:
        if len(call.message.batch.page.jobs) > 2:
            raise SpillwayError("QUEUE_FULL", "The queue is full.")
        return respond(queues, demand, call)

    monkeypatch.setattr(Queues, "respond", take_two)
    work(environment, batch_of(range(8)))
    jobs.add(None, kind="parent")
    environment.advance(9)
    assert len(environment.added(jobs)) == 1
    environment.advance(3)
    assert [it.request for it in environment.added(jobs)[1:]] == list(range(8))


def test_a_parent_saves_before_it_uses_a_fence_and_before_it_unpins_the_record(
    environment: Environment, monkeypatch: pytest.MonkeyPatch
) -> None:
    log, put = list[object](), Steps.put
    added = pb.Batch(is_known=True, pages=1, is_sealed=True, open=1, is_pinned=True)
    responses = [pb.Batch(fence=2), None, pb.Batch(fence=4), pb.Batch(fence=9), added, added]

    def respond(_queues: Queues, _demand: Any, call: Any) -> pb.Called:
        log.append(call.message.batch.page.fence or ("look", "unpin")[call.message.batch.unpins])
        if (response := responses.pop(0)) is None:
            raise SpillwayError("QUEUE_AWAY", "The queue is away.")
        return pb.Called(batch=response)

    def note_save(steps: Steps, entry: Any) -> Any:
        log.append("save")
        return put(steps, entry)

    monkeypatch.setattr(Queues, "respond", respond)
    monkeypatch.setattr(Steps, "put", note_save)
    work(environment, batch_of([1]))
    jobs.add(None, kind="parent")
    environment.advance(0.15)
    assert log == ["look", "save", 2, "look", "save", 4, "save", 9, "save", "unpin"]


def test_a_parent_can_catch_the_loss_of_its_batch(environment: Environment) -> None:
    def parent(_: None) -> object:
        try:
            return batch_of([1])(None)
        except StepError as error:
            return error.code

    work(environment, parent)
    handle = jobs.add(None, kind="parent")
    environment.run()
    environment._queues._batches.clear()
    assert handle.result() == "BATCH_LOST"


def test_a_parent_looks_less_often_as_its_batch_ages(environment: Environment) -> None:
    work(environment, batch_of([1], Demand("no-workers")))
    jobs.add(None, kind="parent")
    (parent,) = environment.added(jobs)
    environment.advance(1)
    assert parent.attempts == 11
    environment.advance(3600)
    before = parent.attempts
    environment.advance(600)
    assert parent.attempts - before == 10


@pytest.mark.parametrize(
    "parent",
    [
        batch_of(lambda _: ([], 1)),
        batch_of(lambda _: [[1], None]),
        batch_of(lambda _: current_attempt().sleep("inside", 1)),
        batch_of("text"),
        lambda _: current_attempt().step("outer", batch_of([])),
        lambda _: batch_of([1], Demand(f"jobs-{current_attempt()._job.HasField('checkpoint')}"))(0),
    ],
)
def test_a_mistake_makes_the_parent_dead(environment: Environment, parent: Any) -> None:
    work(environment, parent)
    handle = jobs.add(None, kind="parent")
    with pytest.raises(SpillwayError, match="INVALID_STEP"):
        environment.advance(1)
    with pytest.raises(WorkerError, match="INVALID_STEP"):
        handle.result()


def test_batches_nest_four_deep(environment: Environment) -> None:
    work(environment, batch_of([0]), batch_of([0]))
    handle = jobs.add(None, kind="parent")
    with pytest.raises(SpillwayError, match="INVALID_STEP"):
        handle.result()
    handle.result()
    added = environment.added(jobs)
    assert [(it.batch_id or "0")[0] for it in added] == list("01234")
    assert [it.state for it in added] == ["done"] * 4 + ["dead"]


@pytest.mark.parametrize(
    ("first", "second"),
    [
        ([7] * 1_001, [7]),
        ([7] * 1_001, [7] * 1_000 + [8]),
        ([7] * 1_001, pages_of_three),
        (pages_of_three, [7] * 1_001),
    ],
)
def test_a_source_that_changes_before_its_last_page_makes_the_parent_dead(
    environment: Environment, monkeypatch: pytest.MonkeyPatch, first: Any, second: Any
) -> None:
    children = Demand("no-workers")
    work(environment, batch_of(first, children))
    jobs.add(None, kind="parent")
    monkeypatch.setattr(
        "spillway.testing._Runner.is_closing", lambda _: environment.added(children)
    )
    environment.run()
    monkeypatch.undo()
    (record,) = environment._queues._batches.values()
    digest = hashlib.sha256(b"\x00\x00\x00\x017" * 1_001).hexdigest()[:16]
    assert record.cursor == ("3" if callable(first) else f"1000:{digest}")
    work(environment, batch_of(second, children))
    with pytest.raises(SpillwayError, match="INVALID_STEP"):
        environment.run()
    assert (environment.added(jobs)[0].state, record.pages) == ("dead", 1)


def test_a_protobuf_map_has_the_same_bytes_in_every_process() -> None:
    program = """if True:
        import sys, spillway
        from google.protobuf.struct_pb2 import Struct
        (request := Struct()).update(dict.fromkeys(sys.argv[1]))
        print(spillway.ProtobufContract(Struct, Struct).encode_request(request))
    """
    orders = ("abcdefghijklmnop", "ponmlkjihgfedcba")
    assert len({subprocess.check_output([sys.executable, "-c", program, it]) for it in orders}) == 1
