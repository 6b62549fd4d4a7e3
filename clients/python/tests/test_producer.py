import asyncio
import gc
import threading
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta
from functools import partial
from queue import SimpleQueue
from typing import Any

import pytest
from google.protobuf.wrappers_pb2 import BytesValue, Int32Value, StringValue
from rig import Rig, eventually

import spillway
from spillway import SpillwayError, _producer, _stream
from spillway._grpc import Call


def echo(request: Any) -> Any:
    return request


def test_threads_share_a_demand_and_any_json_value_comes_back(rig: Rig) -> None:
    rig.work(echo)
    demand = rig.demand()
    values = [None, 0, "", "naïve 🐍", [1.5, True], {"big": 2**70}]
    with ThreadPoolExecutor(4) as pool:
        assert list(pool.map(lambda value: demand.add(value).result(), values)) == values


@pytest.mark.demand(queue={"maxJobs": 100, "overflow": "Wait"})
def test_asyncio_adds_more_than_the_window_from_one_loop_after_another(rig: Rig) -> None:
    demand = rig.async_demand()
    first = asyncio.run(demand.add("first"))
    producer = demand._producer()
    window = producer._window.window_commands

    async def call(number: int) -> Any:
        return await (await demand.add(number)).result()

    async def main() -> None:
        calls = asyncio.gather(*map(call, range(window + 200)))
        await asyncio.to_thread(
            eventually, lambda: len(producer._unanswered) <= window + 101 or calls.done()
        )
        rig.work(echo)
        assert await calls == list(range(window + 200))
        assert await first.result() == "first"
        await demand.close()

    asyncio.run(main())


@pytest.mark.demand(queue={"maxJobs": 9, "overflow": "Wait"})
def test_a_flood_that_waits_leaves_the_window_to_others_and_keeps_its_order(rig: Rig) -> None:
    seen: list[int] = []

    async def main() -> None:
        async with rig.async_demand() as demand:
            numbers = range(1_100)
            adds = (demand.add(it, tenant="a", ordering_key="all") for it in numbers)
            flood = asyncio.gather(*adds)
            await asyncio.to_thread(eventually, lambda: demand._producer()._set_aside)
            await (await demand.add(-1, tenant="b")).cancel()
            rig.work(seen.append)
            await (await flood)[-1].result()
            assert seen == list(numbers)

    asyncio.run(main())


@pytest.mark.demand(
    contract={
        "request": "google.protobuf.BytesValue",
        "response": "google.protobuf.StringValue",
        "schema": {"configMapRef": {"name": "wrappers", "key": "wrappers.binpb"}},
    }
)
def test_protobuf_messages_are_carried_and_other_types_are_refused(rig: Rig) -> None:
    contract = spillway.ProtobufContract(BytesValue, StringValue)
    rig.work(lambda request: StringValue(value=request.value.hex()), contract)
    demand = rig.demand(contract)
    assert demand.add(BytesValue(value=b"\x00\xff")).result() == StringValue(value="00ff")
    with pytest.raises(SpillwayError, match=r"^INVALID_PAYLOAD"):
        demand.add(StringValue(value="the same bytes"))
    with pytest.raises(SpillwayError, match=r"^CONTRACT_MISMATCH"):
        rig.demand(spillway.ProtobufContract(BytesValue, Int32Value)).add(BytesValue())


def test_payloads_pass_the_windows_of_http2_and_batches_stay_below_the_limit(rig: Rig) -> None:
    rig.work(echo)
    demand, text = rig.demand(), "x" * 6 * 2**20
    with ThreadPoolExecutor(3) as pool:
        assert all(pool.map(lambda _: demand.add(text).result() == text, range(3)))


def test_a_bad_add_is_refused_and_the_next_one_works(rig: Rig) -> None:
    rig.work(echo)
    demand = rig.demand()
    cases: list[tuple[str, Any, dict[str, Any]]] = [
        ("INVALID_PAYLOAD", float("nan"), {}),
        ("INVALID_PAYLOAD", {1, 2}, {}),
        ("PAYLOAD_TOO_LARGE", "x" * 17 * 2**20, {}),
        ("INVALID_ARGUMENT", 1, {"priority": 11}),
        ("INVALID_ARGUMENT", 1, {"priority": -1}),
        ("INVALID_ARGUMENT", 1, {"delay_seconds": float("inf")}),
        ("INVALID_ARGUMENT", 1, {"run_at": datetime(2020, 1, 1)}),
        ("INVALID_ARGUMENT", 1, {"ordering_key": "k" * 257}),
    ]
    for code, request, options in cases:
        with pytest.raises(SpillwayError, match=f"^{code}"):
            demand.add(request, **options)
    with pytest.raises(TypeError):
        demand.add(1, delay=5)  # type: ignore[call-arg]
    assert demand.add(1).result() == 1
    unknown = spillway.Demand("other", spillway.JsonContract("other"), socket=rig.producer_socket)
    with unknown, pytest.raises(SpillwayError, match=r"^UNKNOWN_DEMAND"):
        unknown.add(1)


def test_every_option_reaches_the_queue(rig: Rig) -> None:
    demand = rig.demand()
    delayed = demand.add("delayed", delay_seconds=3600, priority=9)
    expired = demand.add("expired", delay_seconds=0.05, deadline_seconds=0.1)
    with pytest.raises(SpillwayError, match=r"^DEADLINE_EXCEEDED"):
        expired.result()
    handles = [
        demand.add("first of key", ordering_key="k", priority=1),
        demand.add("second of key", ordering_key="k", priority=9),
        demand.add("urgent", priority=8, idempotency_key="once"),
        demand.add("urgent", priority=8, idempotency_key="once"),
    ]
    seen: list[str] = []
    rig.work(seen.append, concurrency=1)
    for handle in handles:
        handle.result()
    assert seen == ["urgent", "first of key", "second of key"]
    with pytest.raises(TimeoutError):
        delayed.result(timeout=0)
    delayed.cancel()
    with pytest.raises(SpillwayError, match=r"^CANCELLED"):
        delayed.result()


@pytest.mark.demand(queue={"maxJobs": 1, "overflow": "Wait"})
def test_an_add_to_a_full_queue_says_that_it_waits_and_ends_with_its_task(
    rig: Rig, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(_producer, "_PATIENCE_SECONDS", 0)

    async def main() -> None:
        async with rig.async_demand() as demand:
            first = await demand.add(1)
            waiting = asyncio.create_task(demand.add(2))
            await asyncio.to_thread(eventually, lambda: "overflow: Wait" in caplog.text)
            waiting.cancel()
            await asyncio.wait([waiting])
            await first.cancel()
            # No worker runs, so there is space only if both jobs were cancelled.
            await demand.add(3)

    asyncio.run(main())


def test_an_add_whose_response_was_lost_is_not_doubled_and_handles_survive(rig: Rig) -> None:
    proxy = rig.proxy(rig.producer_socket)
    demand = rig.demand(socket=proxy.path)
    earlier, cancelled = demand.add("earlier"), demand.add("cancelled", delay_seconds=3600)
    proxy.drops_responses = True
    seen: list[str] = []
    rig.work(seen.append, concurrency=1)
    with ThreadPoolExecutor(2) as pool:
        unanswered = pool.submit(demand.add, "unanswered")
        cancelling = pool.submit(cancelled.cancel)
        eventually(lambda: "unanswered" in seen and demand._producer()._sent_calls)
        proxy.cut()
        assert cancelling.result()
        unanswered.result().result()
    earlier.result()
    demand.add("last").result()
    assert seen == ["earlier", "unanswered", "last"]
    with pytest.raises(SpillwayError, match=r"^CANCELLED"):
        cancelled.result()


def test_an_add_that_may_exist_is_not_refused_with_its_next_stream(
    rig: Rig, caplog: pytest.LogCaptureFixture
) -> None:
    proxy = rig.proxy(rig.producer_socket)
    demand = rig.demand(socket=proxy.path)
    seen: list[str] = []
    rig.work(seen.append, concurrency=1)
    demand.add("earlier").result()
    proxy.drops_responses = True
    with ThreadPoolExecutor(1) as pool:
        unanswered = pool.submit(demand.add, "unanswered")
        eventually(lambda: "unanswered" in seen)
        # That sidecar has no such Demand.
        proxy.target = rig.worker_socket
        proxy.cut()
        eventually(lambda: "UNKNOWN_DEMAND" in caplog.text)
        proxy.target = rig.producer_socket
        unanswered.result().result()
    assert seen == ["earlier", "unanswered"]


def test_an_add_without_a_sidecar_logs_why_and_is_given_up(
    caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(_producer, "UNREACHABLE_LIMIT_SECONDS", 0.2)
    with spillway.Demand("work", spillway.JsonContract("work"), socket="/no/such.sock") as demand:
        with pytest.raises(SpillwayError, match=r"^SIDECAR_UNREACHABLE.*was not added"):
            demand.add(1)
        eventually(lambda: "/no/such.sock" in caplog.text)


def test_close_wakes_who_waits_and_refuses_later_adds(rig: Rig) -> None:
    demand = rig.demand()
    handle = demand.add(1)
    threading.Thread(target=demand.close).start()
    for call in (handle.result, lambda: demand.add(2)):
        with pytest.raises(SpillwayError, match=r"^DEMAND_CLOSED"):
            call()


def test_on_outcome_goes_on_after_it_has_raised(rig: Rig) -> None:
    rig.work(echo)
    handled: SimpleQueue[str] = SimpleQueue()

    def on_outcome(outcome: spillway.Outcome[str]) -> None:
        handled.put(outcome.result())
        assert outcome.result() != "failed"

    demand = rig.demand(on_outcome=on_outcome)
    for text in ("failed", "handled"):
        demand.add(text)
        assert handled.get() == text


@pytest.mark.parametrize("key", ["idempotency_key", "unique_key"])
def test_giving_up_on_an_add_cancels_no_job_that_another_add_shares(rig: Rig, key: str) -> None:
    proxy = rig.proxy(rig.producer_socket)
    demand: Any = spillway.AsyncDemand(rig.name, spillway.JsonContract(rig.name), socket=proxy.path)

    async def main() -> None:
        async with demand:
            earlier = await demand.add(1, **{key: "earlier"})
            proxy.drops_responses = True
            adding = asyncio.gather(
                demand.add(1, **{key: "earlier"}),
                demand.add_many([2], each=lambda _: {key: "repeated"}),
            )
            await asyncio.to_thread(eventually, lambda: len(demand._producer()._pending) == 2)
            adding.cancel()
            await asyncio.wait([adding])
            proxy.cut()
            repeated = await demand.add(2, **{key: "repeated"})
            await demand.add("behind any cancellation")
            rig.work(echo)
            assert [await earlier.result(), await repeated.result()] == [1, 2]

    asyncio.run(main())


def test_a_task_that_only_its_handle_refers_to_gets_the_result(rig: Rig) -> None:
    async def main() -> None:
        async with rig.async_demand() as demand:
            results: asyncio.Queue[int] = asyncio.Queue()

            async def wait(handle: spillway.AsyncJobHandle[int]) -> None:
                results.put_nowait(await handle.result())

            asyncio.create_task(wait(await demand.add(7)))  # noqa: RUF006
            await demand.add(None, delay_seconds=3600)
            gc.collect()
            rig.work(echo)
            assert await results.get() == 7

    asyncio.run(main())


def test_an_asynchronous_on_outcome_is_awaited_however_it_is_wrapped(rig: Rig) -> None:
    rig.work(echo)
    loops: SimpleQueue[asyncio.AbstractEventLoop] = SimpleQueue()

    async def handle(_: object) -> None:
        loops.put(asyncio.get_running_loop())

    rig.demand(on_outcome=handle).add(1)
    loops.get()

    async def main() -> None:
        contract, socket = spillway.JsonContract(rig.name), rig.producer_socket
        async with spillway.AsyncDemand(
            rig.name, contract, socket=socket, on_outcome=lambda it: handle(it)
        ) as demand:
            await demand.add(2)
            assert await asyncio.to_thread(loops.get) is asyncio.get_running_loop()

    asyncio.run(main())


def test_a_wrong_option_is_refused_by_its_name(rig: Rig) -> None:
    demand, contract = rig.demand(), spillway.JsonContract("work")
    handle = demand.add(None)
    cases: list[tuple[Any, dict[str, list[Any]]]] = [
        (
            partial(demand.add, None),
            {
                "delay": [5],
                "priority": ["high", 1.5, True, -1],
                "delay_seconds": ["5", timedelta(seconds=5), -1],
                "deadline_seconds": [float("nan")],
                "idempotency_key": [7, "\ud800"],
                "ordering_key": ["", "k" * 257],
                "traceparent": [7],
                "watch": ["yes"],
            },
        ),
        (partial(demand.add_many, [None]), {"each": [{}], "unique_key": [7]}),
        (handle.result, {"timeout": ["5"]}),
        (demand.close, {"grace_seconds": ["5"]}),
        (partial(spillway.Demand, "work"), {"contract": ["work"]}),
        (partial(spillway.Demand, "work", contract), {"socket": [7], "on_outcome": ["print"]}),
        (partial(spillway.JsonContract, "work"), {"encoder": ["str"]}),
        (spillway.Worker, {"grace_seconds": ["5", -1]}),
        (partial(spillway.Worker().capability, "work", contract), {"concurrency": ["4", 0]}),
        (partial(spillway.RetryableError, "LATER", ""), {"pause_tenant_seconds": ["5"]}),
    ]
    for call, options in cases:
        for name, values in options.items():
            for value in values:
                with pytest.raises((SpillwayError, TypeError, ValueError), match=name):
                    call(**{name: value})


def test_a_silent_sidecar_is_given_up_and_an_idle_one_is_not(
    rig: Rig, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(_stream, "_PING_SECONDS", 0.2)
    pinged: list[Call] = []
    ping = Call.ping

    def count(call: Call) -> None:
        pinged.append(call)
        ping(call)

    monkeypatch.setattr(Call, "ping", count)
    proxy = rig.proxy(rig.producer_socket)
    demand = rig.demand(socket=proxy.path)
    demand.add(1)
    eventually(lambda: pinged and pinged.count(pinged[-1]) > _stream._MAX_PINGS)
    answered = pinged[-1]
    proxy.drops_responses = True
    eventually(lambda: answered.has_ended)
    proxy.cut()
    demand.add(2)


def test_a_message_that_cannot_be_encoded_ends_its_stream(
    rig: Rig, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    def fail_once(_: object) -> bytes:
        monkeypatch.undo()
        raise ValueError("out of range")

    # A writer that merely died would be noticed when its pings are missed.
    demand = rig.demand()
    rig.stack.enter_context(pytest.MonkeyPatch.context()).setattr(_stream, "_MAX_PINGS", 1_000)
    monkeypatch.setattr(_producer.Producer, "_next_message", fail_once)
    demand.add(1)
    assert demand.counts().ready == 1 and "out of range" in caplog.text
