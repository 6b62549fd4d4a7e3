"""Managing a tenant. test/scenarios has the tests common to all clients."""

import asyncio
import math
from collections.abc import Iterator
from datetime import timedelta
from typing import Any

import pytest
from rig import Rig

import spillway
from spillway import Demand, RateLimit, RetryableError, SpillwayError, TenantSettings, Worker
from spillway.testing import Environment

mails = Demand("mails")
NO_SETTINGS = TenantSettings(None, None, None)


@pytest.fixture
def environment() -> Iterator[Environment]:
    def send(pause_seconds: float | None) -> int:
        if pause_seconds is not None and spillway.current_attempt().pauses == 0:
            raise RetryableError(
                "BUSY", "Later.", pause_tenant_seconds=pause_seconds
            ) from OSError()
        return spillway.current_attempt().attempt

    with Environment(worker := Worker()) as environment:
        worker.capability("mails")(send)
        yield environment


@pytest.fixture(params=["sidecar", "environment"])
def demand(request: pytest.FixtureRequest, rig: Rig) -> Demand:
    if request.param == "sidecar":
        return rig.demand()
    request.getfixturevalue("environment")
    return mails


def states(environment: Environment) -> list[str]:
    return [it.state for it in environment.added(mails)]


def test_status_has_the_settings_and_the_pause(demand: Demand) -> None:
    acme, rate_limit = demand.tenant("acme"), RateLimit(per_second=0.5, burst=5)
    demand.add(None, tenant="acme")
    assert acme.configure(weight=4, max_running=10, rate_limit=rate_limit)
    assert acme.pause(reason="unpaid invoice", duration_seconds=3600.0004)
    status = acme.status()
    assert (status.name, status.counts) == ("acme", spillway.TenantCounts(1, 0, 0, 0))
    assert (status.settings, status.held_back_by) == (
        TenantSettings(4, 10, rate_limit),
        ["tenant.pause"],
    )
    assert status.pause and status.pause.reason == "unpaid invoice"
    assert status.pause.since.utcoffset() == timedelta(0)
    assert status.pause.until
    assert (status.pause.until - status.pause.since).total_seconds() == pytest.approx(3600, abs=60)


def test_calls_without_arguments_remove_the_settings_and_pause_without_an_end(
    demand: Demand,
) -> None:
    acme = demand.tenant("acme")
    acme.configure(rate_limit=RateLimit(per_second=1))
    assert acme.status().settings == TenantSettings(None, None, RateLimit(1, burst=1))
    assert (acme.configure(), acme.configure(), acme.pause()) == (True, False, True)
    status = acme.status()
    assert status.settings == NO_SETTINGS
    assert status.pause and (status.pause.reason, status.pause.until) == ("", None)


def test_pages_cover_all_managed_tenants_with_the_nameless_one(demand: Demand) -> None:
    for name in ("b", "", "a"):
        demand.tenant(name).configure(weight=2)
    pages = [demand.tenants(managed=True, limit=1)]
    while pages[-1].next:
        pages.append(demand.tenants(managed=True, limit=1, cursor=pages[-1].next))
    assert [it.name for page in pages for it in page.tenants] == ["", "a", "b"]


def test_a_bad_argument_is_refused_by_its_name_and_changes_nothing(demand: Demand) -> None:
    acme = demand.tenant("acme")
    texts: list[object] = [7, b"acme", "\ud800", "x" * 257, "x" * 20_000_000]
    numbers: list[object] = [0, -1, True, "4", math.nan, math.inf, 10**400]
    cases: list[tuple[Any, str, list[object]]] = [
        (demand.tenant, "name", [None, *texts]),
        (acme.configure, "weight", [*numbers, 0.009, 101]),
        (acme.configure, "max_running", [*numbers, 2.0, 1_000_001]),
        (acme.configure, "rate_limit", [50, {"per_second": 50}]),
        (lambda **it: acme.configure(rate_limit=RateLimit(**it)), "per_second", [None, *numbers]),
        (lambda **it: acme.configure(rate_limit=RateLimit(1, **it)), "burst", [*numbers, 2.0]),
        (acme.pause, "reason", [*texts, "two\nlines"]),
        (acme.pause, "duration_seconds", [*numbers, 0.0004, 367 * 86_400, timedelta(1)]),
        (acme.erase, "all", [None, "no", 1]),
        (demand.tenants, "managed", [None, "no", 1]),
        (demand.tenants, "limit", [None, *numbers, 2.0, 101]),
        (demand.tenants, "cursor", [7, "\ud800", ">without managed"]),
    ]
    for call, name, values in cases:
        for value in values:
            with pytest.raises(SpillwayError, match=f"INVALID_ARGUMENT.*{name}"):
                call(**{name: value})
    with pytest.raises(SpillwayError, match="INVALID_ARGUMENT"):
        demand.tenant("two\nlines").pause()
    assert demand.tenants(managed=True).tenants == []


def test_erasing_the_jobs_without_a_tenant_needs_all(demand: Demand) -> None:
    demand.add(None)
    demand.add(None, tenant="acme")
    with pytest.raises(SpillwayError, match="INVALID_ARGUMENT"):
        demand.tenant("").erase()
    assert demand.tenant("").erase(all=True).changed == 1
    assert [it.tenant for it in demand.list().jobs] == ["acme"]


def test_each_call_works_in_asyncio(rig: Rig) -> None:
    progress: list[int] = []

    async def note(changed: int) -> None:
        progress.append(changed)

    async def main() -> None:
        async with rig.async_demand() as demand:
            acme = demand.tenant("acme")
            await demand.add_many(range(3), tenant="acme")
            assert await acme.configure(weight=2) and await acme.pause() and await acme.resume()
            assert [it.settings.weight for it in (await demand.tenants()).tenants] == [2]
            assert (await acme.erase(on_progress=note)).changed == progress[-1] == 3
            assert (await acme.status()).settings == NO_SETTINGS

    asyncio.run(main())


def test_a_pause_without_an_end_holds_back_one_tenant_of_one_demand(
    environment: Environment,
) -> None:
    mails.tenant("acme").pause()
    Demand("orders").tenant("other").pause()
    handle, _ = mails.add(None, tenant="acme"), mails.add(None, tenant="other")
    environment.advance(86_400)
    assert states(environment) == ["ready", "done"]
    assert mails.tenant("acme").status().oldest_ready_seconds == 86_400
    with pytest.raises(TimeoutError):
        handle.result()
    mails.tenant("acme").resume()
    environment.run()
    assert states(environment) == ["done", "done"]


def test_a_pause_ends_with_the_clock(environment: Environment) -> None:
    mails.tenant("acme").pause(duration_seconds=60)
    mails.add(None, tenant="acme")
    environment.advance(59)
    assert states(environment) == ["ready"]
    environment.advance(1)
    assert (states(environment), mails.tenants(managed=True).tenants) == (["done"], [])


def test_a_wait_for_a_result_skips_a_pause_that_has_an_end(environment: Environment) -> None:
    began_at = environment.now
    mails.tenant("acme").pause(duration_seconds=60)
    mails.add_and_wait(None, tenant="acme")
    assert environment.now == began_at + timedelta(seconds=60)


def test_a_worker_pauses_its_tenant_and_uses_no_attempt(environment: Environment) -> None:
    first, _ = mails.add_many([60, None], tenant="acme")
    with pytest.raises(RetryableError):
        environment.run()
    environment.advance(59)
    pause = mails.tenant("acme").status().pause
    assert (states(environment), pause and pause.reason) == (["ready", "ready"], "BUSY: Later.")
    environment.advance(1)
    assert (states(environment), first.result()) == (["done", "done"], 1)


def test_resume_starts_a_job_whose_delay_its_pause_has_covered(environment: Environment) -> None:
    def send(_: None) -> None:
        raise RetryableError("BUSY", "Later.", delay_seconds=5, pause_tenant_seconds=60)

    environment.workers[0] = worker = Worker()
    worker.capability("mails")(send)
    mails.add(None, tenant="acme")
    for _ in range(2):
        with pytest.raises(RetryableError):
            environment.run()
        assert mails.tenant("acme").resume()


def test_a_worker_does_not_replace_a_longer_pause(environment: Environment) -> None:
    def send(_: None) -> None:
        mails.tenant("acme").pause(reason="unpaid invoice")
        raise RetryableError("BUSY", "Later.", pause_tenant_seconds=60)

    environment.workers[0] = worker = Worker()
    worker.capability("mails")(send)
    with pytest.raises(RetryableError):
        mails.add_and_wait(None, tenant="acme")
    pause = mails.tenant("acme").status().pause
    assert pause and (pause.reason, pause.until) == ("unpaid invoice", None)


def test_a_rate_holds_a_job_back_in_a_test(environment: Environment) -> None:
    mails.tenant("acme").configure(max_running=1, rate_limit=RateLimit(per_second=0.001))
    mails.add_many([None, None], tenant="acme")
    environment.run()
    assert states(environment) == ["done", "ready"]


def test_an_erased_job_does_not_run_and_is_unknown(environment: Environment) -> None:
    done = mails.add(None, tenant="acme")
    environment.run()
    waiting, _ = mails.add(None, tenant="acme", watch=True), mails.add(None, tenant="other")
    assert mails.tenant("acme").erase().changed == 2
    environment.run()
    assert states(environment) == ["done", "cancelled", "done"]
    assert (mails.lookup(done.id), mails.lookup(waiting.id)) == (None, None)
    with pytest.raises(SpillwayError, match="CANCELLED"):
        waiting.result()
