"""The kinds of jobs, `max_attempts` and `if_exists`."""

from typing import Any

import pytest
from rig import WAIT_SECONDS, Rig, eventually

from spillway import JsonContract, SpillwayError, Worker, current_attempt


def test_each_kind_has_its_function_in_a_thread_or_a_task(rig: Rig) -> None:
    async def count(text: str) -> object:
        return [current_attempt().kind, len(text)]

    rig.work({"shout": str.upper, "count": count}, concurrency=1)
    demand = rig.demand()
    assert demand.add_and_wait("ab", kind="shout") == "AB"
    assert demand.add_and_wait("ab", kind="count") == ["count", 2]


@pytest.mark.demand(retry={"maxAttempts": 1, "backoff": {"initial": "100ms"}})
def test_a_job_of_another_kind_waits_for_a_worker_that_has_it(
    rig: Rig, caplog: pytest.LogCaptureFixture
) -> None:
    rig.work({"old": str.upper})
    demand = rig.demand()
    handles = [demand.add("a", kind="new"), demand.add("b", kind="new"), demand.add("c")]
    eventually(lambda: len(caplog.records) >= 2)
    assert demand.add_and_wait("d", kind="old") == "D"
    rig.work(lambda _: current_attempt().kind)
    assert [it.result(WAIT_SECONDS) for it in handles] == ["new", "new", None]
    assert len(caplog.records) == 2


def test_kinds_that_contradict_each_other_are_refused() -> None:
    worker = Worker()
    worker.capability("photos", kind="resize", concurrency=2)(print)
    worker.capability("photos", kind="crop")(print)
    wrong: list[dict[str, Any]] = [
        {"kind": "resize"},
        {"kind": None},
        {"kind": "two words"},
        {"kind": "blur", "concurrency": 3},
        {"kind": "blur", "contract": JsonContract("other")},
    ]
    for options in wrong:
        with pytest.raises(ValueError):
            worker.capability("photos", **options)(print)


def test_an_add_sets_its_own_number_of_attempts(rig: Rig) -> None:
    numbers: list[int] = []

    def work(_: None) -> None:
        numbers.append(current_attempt().attempt)
        raise ConnectionError

    rig.work(work)
    rig.demand().add(None, max_attempts=3).outcome(WAIT_SECONDS)
    assert numbers == [1, 2, 3]


def test_an_add_can_keep_the_job_of_its_unique_key(rig: Rig) -> None:
    demand = rig.demand()
    first = demand.add("first", unique_key="key")
    assert demand.add("second", unique_key="key", if_exists="keep").id == first.id
    with pytest.raises(SpillwayError, match="INVALID_ARGUMENT"):
        demand.add("third", if_exists="keep")
    rig.work(str.upper)
    assert first.result(WAIT_SECONDS) == "FIRST"
