import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from rig import WAIT_SECONDS, Rig, eventually

from spillway import Demand, JobStatus, JsonContract, SpillwayError, current_attempt


def facts(job: JobStatus | None) -> object:
    return job and (job.state, job.attempts, job.failed_attempts, job.progress, job.outcome)


def test_another_producer_follows_a_job_by_its_id(rig: Rig) -> None:
    may_end = threading.Event()

    def work(number: int) -> int:
        current_attempt().progress("half")
        may_end.wait(WAIT_SECONDS)
        return 2 * number

    handle, other = rig.demand().add(21), rig.demand()
    assert facts(other.lookup(handle.id)) == ("ready", 0, 0, None, None)
    rig.work(work)
    eventually(lambda: facts(other.lookup(handle.id)) == ("running", 1, 0, "half", None))
    may_end.set()
    done = ("done", 1, 0, None, handle.outcome())

    async def many() -> list[object]:
        async with rig.async_demand() as demand:
            return [
                *map(facts, await asyncio.gather(*(demand.lookup(handle.id) for _ in range(100))))
            ]

    assert asyncio.run(many()) == [done] * 100


def test_no_text_of_a_visitor_is_an_error(rig: Rig) -> None:
    demand = rig.demand()
    assert [demand.lookup(text) for text in ("", "?", "\ud800", "x" * 2**25)] == [None] * 4


def test_a_lookup_whose_response_was_lost_is_sent_again(rig: Rig) -> None:
    proxy = rig.proxy(rig.producer_socket)
    demand = rig.demand(socket=proxy.path)
    handle = demand.add(None)
    proxy.drops_responses = True
    with ThreadPoolExecutor(1) as pool:
        found = pool.submit(demand.lookup, handle.id)
        eventually(lambda: demand._producer()._sent_calls)
        proxy.cut()
        assert found.result() is not None


def test_a_lookup_fails_without_its_demand_or_its_sidecar(
    rig: Rig, monkeypatch: pytest.MonkeyPatch
) -> None:
    unknown = Demand("unknown", JsonContract("unknown"), socket=rig.producer_socket)
    with unknown, pytest.raises(SpillwayError, match="UNKNOWN_DEMAND"):
        unknown.lookup("id")
    monkeypatch.setattr("spillway._producer._CALL_SECONDS", 0)
    with pytest.raises(SpillwayError, match="SIDECAR_UNREACHABLE"):
        rig.demand(socket=str(rig.folder / "none.sock")).lookup("id")


def test_a_wait_by_id_fails_if_the_sidecar_has_no_such_demand(rig: Rig) -> None:
    refused = pytest.raises(SpillwayError, match="UNKNOWN_DEMAND")
    with Demand("absent", socket=rig.producer_socket) as demand, refused:
        demand.result("any", timeout=WAIT_SECONDS)


@pytest.mark.demand(retention={"maxJobs": 1})
def test_a_lookup_fails_for_an_outcome_that_was_dropped_early(rig: Rig) -> None:
    demand = rig.demand()
    handles = demand.add_many(range(5))
    for handle in handles:
        handle.cancel()
    eventually(lambda: demand.counts().cancelled == 1)
    with pytest.raises(SpillwayError, match="OUTCOME_DROPPED"):
        demand.lookup(handles[0].id)
