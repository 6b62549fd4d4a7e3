"""`spillway.testing`. test/integration/sdk/testing-page.test.ts uses the installed fixture."""

import asyncio
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from datetime import datetime
from typing import Any
from unittest.mock import Mock
from zoneinfo import ZoneInfo

import pytest
from google.protobuf.wrappers_pb2 import StringValue

import spillway
from spillway._add_options import OutcomeKey
from spillway._test_cron import Rule
from spillway.testing import Environment

MAIL, ORDER = spillway.JsonContract("mail"), spillway.JsonContract("order")
mails, orders = spillway.Demand("mails", MAIL), spillway.Demand("orders", ORDER)
async_mails = spillway.AsyncDemand("mails", MAIL)


@pytest.fixture
def environment(monkeypatch: pytest.MonkeyPatch) -> Iterator[Environment]:
    monkeypatch.setenv("SPILLWAY_SOCKET", "/nowhere")
    threads = set(threading.enumerate())
    with Environment() as environment:
        yield environment
    assert set(threading.enumerate()) <= threads


def worker_of(contract: spillway.Contract, function: Any, **options: Any) -> spillway.Worker:
    worker = spillway.Worker(**options)
    worker.capability("work", contract)(function)
    return worker


def test_adds_are_recorded_and_wait_for_a_run(environment: Environment) -> None:
    environment.workers.append(worker_of(MAIL, lambda _: threading.get_ident()))
    handle = mails.add(("a",), delay_seconds=60, priority=None)
    mails.add_many(["b"], each=lambda it: {"ordering_key": it})
    orders.add("no worker")
    assert [(it.request, it.options) for it in environment.added(mails)] == [
        (["a"], {"delay_seconds": 60}),
        ("b", {"ordering_key": "b"}),
    ]
    environment.run()
    assert not handle.done()
    environment.advance(60)
    assert handle.done() and handle.result() == threading.get_ident()
    assert [it.state for it in environment.added("orders")] == ["ready"]


def test_each_sort_of_add_is_refused_as_by_a_sidecar(environment: Environment) -> None:
    environment.assume_commits = True
    with pytest.raises(spillway.AddManyError, match="INVALID_ARGUMENT"):
        mails.add_many(["mail", "no kind"], each=lambda it: {"kind": it})
    with pytest.raises(spillway.SpillwayError, match="INVALID_ARGUMENT"):
        mails.add_in_transaction(Mock(["cursor"]), "late", delay_seconds=2, deadline_seconds=1)
    assert [it.request for it in environment.added(mails)] == ["mail"]


def test_an_environment_sees_only_its_own_jobs(environment: Environment) -> None:
    with Environment() as inner:
        mails.add("inner")
    mails.add("outer")
    assert [it.request for it in inner.added(mails)] == ["inner"]
    assert [it.request for it in environment.added(mails)] == ["outer"]


def test_a_failure_is_raised_after_the_other_jobs_and_tried_again(
    environment: Environment,
) -> None:
    def send(request: str) -> str:
        if request == "bad":
            raise spillway.RejectError("BAD", "It is bad.")
        if request == "flaky" and spillway.current_attempt().attempt == 1:
            raise ConnectionError
        return request

    environment.workers.append(worker_of(MAIL, send))
    flaky, bad, _ = mails.add_many(["flaky", "bad", "good"])
    with pytest.raises(ConnectionError):
        environment.run()
    assert [it.state for it in environment.added(mails)] == ["ready", "dead", "done"]
    environment.run()
    status = mails.lookup(flaky.id)
    assert status and (status.state, status.attempts, status.failed_attempts) == ("done", 2, 1)
    assert orders.lookup(flaky.id) is None
    with pytest.raises(spillway.WorkerError, match="BAD"):
        bad.result()


def test_the_last_attempt_makes_a_job_dead(environment: Environment) -> None:
    def send(_: None) -> None:
        raise ConnectionError(spillway.current_attempt().is_last_attempt)

    environment.workers.append(worker_of(MAIL, send))
    environment.max_attempts = 2
    handle = mails.add(None)
    for is_last in ("False", "True"):
        with pytest.raises(ConnectionError, match=is_last):
            environment.run()
    with pytest.raises(spillway.WorkerError, match="ConnectionError"):
        handle.result()


def test_calls_by_id_work_as_with_a_sidecar(environment: Environment) -> None:
    environment.workers.append(worker_of(MAIL, str.upper))
    done, cancelled = mails.add("a").id, mails.add("b").id
    assert (mails.result(done), mails.add_and_wait("c")) == ("A", "C")
    assert [mails.cancel(it) for it in (done, cancelled, cancelled)] == [False, True, True]
    for call in (orders.result, orders.cancel):
        with pytest.raises(spillway.SpillwayError, match="UNKNOWN_JOB"):
            call(done)


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize("runs_async", [False, True])
def test_functions_begin_in_the_context_of_their_registration(
    environment: Environment, is_async: bool, runs_async: bool
) -> None:
    tenant: ContextVar[str] = ContextVar("tenant")
    seen: list[str] = []

    def note(_: object) -> None:
        seen.append(tenant.get())
        tenant.set("another job")

    async def note_async(value: object) -> None:
        note(value)

    tenant.set("registration")
    function = note_async if is_async else note
    environment.workers.append(worker_of(MAIL, function))
    demand = spillway.Demand("mails", MAIL, on_outcome=function)
    tenant.set("test")
    demand.add_many([1, 2])
    asyncio.run(environment.run_async()) if runs_async else environment.run()
    assert seen == ["registration"] * 4


def test_a_function_can_wait_for_another_job(environment: Environment) -> None:
    async def send(request: str) -> str:
        await asyncio.sleep(0)
        return request.upper()

    def order(request: str) -> Any:
        return [mails.add(request).result(), spillway.current_attempt().id]

    async def async_order(request: str) -> Any:
        return [mails.add(request).result(), await (await async_mails.add(request)).result()]

    environment.workers += [worker_of(MAIL, send), worker_of(ORDER, order)]
    handle = orders.add("a")
    assert handle.result() == ["A", handle.id]
    environment.workers[1] = worker_of(ORDER, async_order)
    assert orders.add("b").result() == ["B", "B"]
    with pytest.raises(LookupError):
        spillway.current_attempt()


def test_a_wait_that_could_never_end_raises(environment: Environment) -> None:
    handle = mails.add(1)
    with pytest.raises(TimeoutError):
        handle.result()
    environment.workers.append(worker_of(MAIL, lambda _: handle.result()))
    with pytest.raises(TimeoutError):
        environment.run()


def test_a_chain_of_jobs_ends_at_a_delay_or_raises(
    environment: Environment, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("spillway.testing._MAX_ADDED_IN_RUN", 20)
    environment.workers.append(worker_of(MAIL, lambda it: mails.add(it, delay_seconds=it).id))
    mails.add(1)
    environment.run()
    assert [it.state for it in environment.added(mails)] == ["done", "delayed"]
    mails.add(0)
    with pytest.raises(RuntimeError):
        environment.run()


def test_middleware_on_outcome_and_cancel_work(environment: Environment) -> None:
    seen: list[object] = []

    @contextmanager
    def around(request: StringValue, attempt: spillway.Attempt) -> Iterator[None]:
        attempt.progress("begun")
        seen.append(request.value)
        yield

    async def on_outcome(outcome: spillway.Outcome[StringValue]) -> None:
        seen.append(outcome.error.code if outcome.error else outcome.result().value)

    contract = spillway.ProtobufContract(StringValue, StringValue)
    worker_of(contract, lambda _: StringValue(value="sent"), middleware=around).run()
    with spillway.Demand("texts", contract, on_outcome=on_outcome) as texts:
        texts.add(StringValue(value="first")).cancel()
        texts.add(StringValue(value="second"))
        environment.run()
    assert seen == ["CANCELLED", "second", "sent"]


def test_async_functions_run_in_the_loop_of_the_test(environment: Environment) -> None:
    async def main() -> None:
        async def send(_: object) -> bool:
            return asyncio.get_running_loop() is loop

        loop = asyncio.get_running_loop()
        serving = asyncio.create_task(worker_of(MAIL, send).serve())
        environment.workers.append(worker_of(ORDER, lambda it: send(it)))
        await asyncio.sleep(0)
        mail, order = await async_mails.add(1), orders.add(1)
        await environment.run_async()
        assert await mail.done() and await mail.result() and order.result()
        assert not serving.done()

    asyncio.run(main())


def test_the_module_does_not_import_pytest() -> None:
    program = "import sys, spillway.testing; assert 'pytest' not in sys.modules"
    subprocess.run([sys.executable, "-c", program], check=True)


def test_an_add_in_a_transaction_is_recorded_without_sql(environment: Environment) -> None:
    class Unused:
        def cursor(self) -> None:
            raise AssertionError("the connection was used")

        close = cursor

    environment.workers.append(worker_of(MAIL, str.upper))
    with pytest.raises(ValueError, match="cannot see a rollback"):
        mails.add_in_transaction(Unused(), "a")
    environment.assume_commits = True
    handle = mails.add_in_transaction(Unused(), "a", priority=7)
    assert [(it.request, it.options) for it in environment.added(mails)] == [("a", {"priority": 7})]
    assert handle.result() == "A"
    with pytest.raises(spillway.SpillwayError, match="INVALID_ARGUMENT"):
        mails.add_in_transaction(Unused(), "b", unique_key="u", ordering_key="o")


@pytest.mark.parametrize("runs_async", [False, True])
def test_sleeps_and_batches_follow_the_clock(environment: Environment, runs_async: bool) -> None:
    def order(addresses: list[str]) -> int:
        attempt = spillway.current_attempt()
        sent = attempt.batch("send", mails, addresses, each=lambda it: {"tenant": it})
        attempt.sleep("wait", 3600)
        return sent.done

    def advance(seconds: float) -> None:
        asyncio.run(environment.advance_async(seconds)) if runs_async else environment.advance(
            seconds
        )

    environment.workers += [worker_of(MAIL, str.upper), worker_of(ORDER, order)]
    handle, began_at = orders.add(["a", "b"]), environment.now
    advance(3600)
    assert [it.state for it in environment.added(orders)] == ["delayed"]
    assert [(it.state, it.options) for it in environment.added(mails)] == [
        ("done", {"tenant": "a"}),
        ("done", {"tenant": "b"}),
    ]
    advance(1)
    assert handle.done() and handle.result() == 2
    assert (environment.now - began_at).total_seconds() == 3601
    assert orders.add(["c"]).result() == 1


def test_a_test_can_end_an_attempt_after_a_step(environment: Environment) -> None:
    ran: list[str] = []

    def send(_: None) -> int:
        attempt = spillway.current_attempt()
        for name in ("charge", "mail"):
            attempt.step(name, lambda key: ran.append(key.split(".")[-1]))
        return attempt.attempt

    environment.workers.append(worker_of(MAIL, send))
    crash, never = environment.crash_after_step("charge"), environment.crash_after_step("other")
    handle = mails.add(None)
    environment.run()
    assert (ran, crash.has_happened, never.has_happened) == (["charge"], True, False)
    assert (handle.result(), ran) == (2, ["charge", "mail"])


@pytest.mark.parametrize("place", ["step", "middleware", "function"])
def test_a_pool_of_two_outlasts_100_sleeps(environment: Environment, place: str) -> None:
    free = ["first", "second"]

    @contextmanager
    def connection(at: str) -> Iterator[None]:
        taken = [free.pop()] if at == place else []
        try:
            yield
        finally:
            free.extend(taken)

    @connection("function")
    def send(_: None) -> None:
        for number in range(100):
            spillway.current_attempt().step(f"query {number}", connection("step")(len))
            spillway.current_attempt().sleep(f"rest {number}", 1)

    worker_of(MAIL, send, middleware=lambda *_: connection("middleware")).run()
    mails.add(None).result()
    assert (environment.added(mails)[0].attempts, len(free)) == (101, 2)


def test_a_job_polls_until_a_time_after_its_add(environment: Environment) -> None:
    def poll(_: None) -> int:
        attempt = spillway.current_attempt()
        if (environment.now - attempt.created_at).total_seconds() < 1_000:
            attempt.snooze(1)
        return attempt.attempt

    environment.workers.append(worker_of(MAIL, poll))
    assert (mails.add(None).result(), environment.added(mails)[0].attempts) == (1, 1_001)


def test_a_schedule_adds_a_run_at_each_of_its_times(environment: Environment) -> None:
    environment.workers.append(worker_of(MAIL, str.upper))
    mails.add("a", unique_key="daily", cron="0 9 * * *", time_zone="Asia/Tokyo", tenant="acme")
    environment.advance(7 * 86_400)
    schedule, *runs = environment.added(mails)
    assert (schedule.state, schedule.options.get("cron")) == ("delayed", "0 9 * * *")
    assert [it.options for it in runs] == [{"unique_key": "daily", "tenant": "acme"}] * 7
    assert [it.state for it in runs] == ["done"] * 7


@pytest.mark.parametrize(
    ("cron", "after", "expected"),
    [
        ("*/15 9-17 * * MON-FRI", "01-01T17:45", "01-04T09:00"),
        ("0 0 1 * MON", "01-01T00:00", "01-04T00:00"),
        ("0 0 1 * +MON", "01-01T00:00", "02-01T00:00"),
        ("0 0 L * *", "01-01T00:00", "01-31T00:00"),
        ("0 0 * * FRI#2", "01-01T00:00", "01-08T00:00"),
        ("0 0 * feb 5L", "01-01T00:00", "02-26T00:00"),
        ("@weekly", "01-01T00:00", "01-03T00:00"),
        ("0 17 */1 * 1-5", "01-01T18:00", "01-04T17:00"),
        ("5/20\t3 * * *", "01-01T03:25", "01-01T03:45"),
        ("0 0 * * 1/2", "01-01T00:00", "01-04T00:00"),
        ("0 0 * * 6-0", "01-02T00:00", "01-03T00:00"),
        ("30 2 * * *", "03-28T00:00", "03-28T03:00"),
        ("30 2 * * *", "10-31T02:30", "11-01T02:30"),
        ("*/30 2 * * *", "10-31T02:30", "10-31T02:00"),
    ],
)
def test_cron_times_are_those_of_the_reference(cron: str, after: str, expected: str) -> None:
    zone = ZoneInfo("Europe/Berlin")
    start = datetime.fromisoformat(f"2027-{after}").replace(tzinfo=zone)
    epoch_ms = Rule(cron, zone.key).next_epoch_ms(int(start.timestamp() * 1000))
    assert f"{datetime.fromtimestamp(epoch_ms / 1000, zone):%m-%dT%H:%M}" == expected


@pytest.mark.parametrize("cron", ["never", "/15 * * * *", "* * * * * *", "0 0 16W * *"])
def test_a_rule_that_is_invalid_or_cannot_be_imitated_is_refused(
    environment: Environment, cron: str
) -> None:
    with pytest.raises(spillway.SpillwayError, match="INVALID_ARGUMENT"):
        mails.add("a", unique_key="daily", cron=cron)


def test_jobs_follow_their_ordering_keys_and_their_last_priority(environment: Environment) -> None:
    started: list[str] = []
    environment.workers.append(worker_of(MAIL, started.append))
    mails.add("first", ordering_key="o", delay_seconds=1)
    mails.add("second", ordering_key="o", priority=9)
    mails.add("plain")
    for priority in (0, 9, None):
        mails.add("urgent", unique_key="u", priority=priority)
    environment.advance(1)
    assert started == ["urgent", "plain", "first", "second"]


def test_a_failing_job_is_superseded_once_its_next_run_is_due(environment: Environment) -> None:
    def send(request: str) -> None:
        if request == "old":
            mails.add("new", unique_key="u", delay_seconds=5)
            raise spillway.RetryableError("DOWN", "", delay_seconds=60)

    environment.workers.append(worker_of(MAIL, send))
    handle = mails.add("old", unique_key="u")
    with pytest.raises(spillway.RetryableError):
        environment.run()
    environment.advance(5)
    assert [it.state for it in environment.added(mails)] == ["cancelled", "done"]
    with pytest.raises(spillway.SpillwayError, match="SUPERSEDED"):
        handle.result()


def test_only_a_key_of_the_library_ends_with_its_outcome(environment: Environment) -> None:
    for key in ("own", OutcomeKey("made up")):
        mails.add(None, idempotency_key=key)
    assert [it._add.options.key_lifetime for it in environment.added(mails)] == ["", "outcome"]


def test_a_tenants_rate_follows_the_clock(environment: Environment) -> None:
    environment.workers.append(worker_of(MAIL, str))
    mails.tenant("acme").configure(rate_limit=spillway.RateLimit(per_second=0.1, burst=2))
    *_, last = mails.add_many(range(5), tenant="acme")
    environment.advance(19)
    assert mails.counts().done == 3
    assert last.result() == "4"


def test_a_job_cannot_erase_its_own_tenant(environment: Environment) -> None:
    def delete(_: None) -> None:
        orders.tenant("ann").erase()
        mails.tenant("bob").erase()
        mails.tenant("ann").erase()

    environment.workers.append(worker_of(MAIL, delete))
    with pytest.raises(spillway.SpillwayError, match="without a tenant"):
        mails.add_and_wait(None, tenant="ann")
    assert mails.counts().ready == 1


def test_an_erased_tenant_stays_erased_for_a_day(environment: Environment) -> None:
    def order(tenants: list[str]) -> list[int]:
        sent = spillway.current_attempt().batch("s", mails, tenants, each=lambda t: {"tenant": t})
        return [sent.added, sent.done, sent.cancelled]

    environment.workers += [worker_of(MAIL, str), worker_of(ORDER, order)]
    mails.tenant("ann").erase()
    with pytest.raises(spillway.SpillwayError, match="TENANT_ERASED"):
        mails.add("late", tenant="ann")
    assert orders.add_and_wait(["ann", "bob"]) == [2, 1, 1]
    environment.advance(86_400)
    assert mails.add_and_wait("new", tenant="ann") == "new"


def test_a_pause_beyond_366_days_is_refused() -> None:
    with pytest.raises(ValueError, match="366 days"):
        spillway.RetryableError("BUSY", "", pause_tenant_seconds=367 * 86_400)


def test_no_wait_for_the_result_of_a_schedule_hangs(environment: Environment) -> None:
    environment.assume_commits = True
    daily: spillway.AddOptions = {"unique_key": "daily", "cron": "@daily"}
    with pytest.raises(spillway.SpillwayError, match="INVALID_ARGUMENT"):
        mails.add_and_wait("a", **daily)
    assert environment.added(mails) == []
    handle = mails.add("a", **daily)
    for it in (handle, mails.add_in_transaction(Mock(["cursor"]), "a", **daily)):
        with pytest.raises(spillway.SpillwayError, match="INVALID_ARGUMENT"):
            it.result()
    with pytest.raises(TimeoutError):
        mails.result(handle.id)
