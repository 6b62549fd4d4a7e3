"""Tests the failures of steps in threads, tasks and middleware.

test/scenarios/steps.ts has the rules that both clients share.
"""

import asyncio
import json
import pickle
import re
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from typing import Any
from unittest.mock import Mock

import pytest
from rig import eventually

from spillway import (
    Attempt,
    Demand,
    Interrupted,
    RejectError,
    RetryableError,
    SpillwayError,
    StepError,
    Worker,
    current_attempt,
)
from spillway._errors import step_error_of
from spillway._flows import run_async
from spillway._steps import Steps
from spillway.app.v1 import work_pb2 as pb
from spillway.testing import AddedJob, Environment

jobs = Demand("jobs")


@dataclass
class Story:
    """One job with three attempts, and the steps that have run."""

    environment: Environment
    ran: list[str] = field(default_factory=list)

    def passes(self, key: str) -> None:
        self.ran.append(key.split(".")[-1])

    def fails(self, key: str) -> None:
        self.passes(key)
        raise ConnectionError("It is down.")

    def rejects(self, key: str) -> None:
        self.passes(key)
        raise RejectError("NO", "Never.")

    def fails_once(self, key: str) -> None:
        (self.passes if key.split(".")[-1] in self.ran else self.fails)(key)

    def run(self, function: Any, middleware: Any = None) -> AddedJob:
        self.environment.workers.append(worker := Worker(middleware=middleware))
        worker.capability("jobs")(function)
        jobs.add(None)
        return self.go_on()

    def go_on(self) -> AddedJob:
        for _ in range(10):
            with suppress(ConnectionError, RetryableError, StepError, ExceptionGroup):
                self.environment.advance(60)
        return self.environment.added(jobs)[0]


def saved_by(added: AddedJob) -> Any:
    return json.loads(added._checkpoint or "")


@pytest.fixture
def story() -> Iterator[Story]:
    with Environment(max_attempts=3) as environment:
        yield Story(environment)


def test_every_attempt_catches_the_same_error_of_a_step_that_ran_once(story: Story) -> None:
    seen = []

    def charge(key: str) -> None:
        story.passes(key)
        raise RejectError("DECLINED", "€" * 100) from KeyError()

    def work(_: None) -> None:
        try:
            current_attempt().step("charge", charge)
        except StepError as error:
            copy = pickle.loads(pickle.dumps(error))
            seen.append((copy.step, copy.name, copy.code, copy.message, error.__cause__))
        current_attempt().sleep("rest", 1)

    added = story.run(work)
    failure = {"name": "RejectError", "code": "DECLINED", "message": "€" * 85}
    assert (added.state, story.ran) == ("done", ["charge"])
    assert seen == [("charge", *failure.values(), None)] * 2
    assert saved_by(added)["steps"][0] == {"name": "charge", "durationMs": 0, "failure": failure}


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize("reaction", ["return", "reject", "step", "snooze"])
def test_a_retried_failure_reaches_the_middleware_whatever_the_function_does(
    story: Story, reaction: str, is_async: bool
) -> None:
    seen: list[object] = []

    @contextmanager
    def swallowing(_: None, job: Attempt) -> Iterator[None]:
        try:
            yield
        except ConnectionError as error:
            seen.append((error.__context__, job.is_last_attempt))

    def work(_: None) -> None:
        job = current_attempt()
        try:
            job.step("bad", story.fails_once)
        except ConnectionError:
            if reaction == "reject":
                raise RejectError("NO", "Never.") from None
            if reaction != "return":
                with pytest.raises(Interrupted):
                    job.step("undo", story.passes) if reaction == "step" else job.snooze(3_600)

    async def work_async(_: None) -> None:
        await asyncio.to_thread(work, None)

    added = story.run(work_async if is_async else work, swallowing)
    assert (added.state, story.ran, seen) == ("done", ["bad", "bad"], [(None, False)])


@pytest.mark.parametrize("how", ["gather", "TaskGroup", "to_thread"])
@pytest.mark.parametrize("is_final", [False, True])
def test_a_step_that_runs_beside_a_failure_is_saved(story: Story, how: str, is_final: bool) -> None:
    async def slow(key: str) -> None:
        story.passes(key)
        await asyncio.to_thread(eventually, lambda: "bad" in story.ran)
        for _ in range(50):
            await asyncio.sleep(0)

    async def work(_: None) -> None:
        job, own = current_attempt(), 1 if is_final else None
        if how == "to_thread" and not is_final:
            failing = asyncio.to_thread(job.step, "bad", story.fails_once)
        else:
            failing = job.step_async("bad", story.fails_once, max_attempts=own)
        if how != "TaskGroup":
            await asyncio.gather(job.step_async("slow", slow), failing)
            return
        async with asyncio.TaskGroup() as group:
            group.create_task(job.step_async("slow", slow))
            group.create_task(failing)

    assert story.run(work).state == ("dead" if is_final else "done")
    jobs.redrive_many(all=True)
    assert (story.go_on().state, story.ran) == ("done", ["slow", "bad", "bad"])


@pytest.mark.parametrize("then", ["step", "sleep"])
def test_a_step_that_runs_beside_an_error_outside_of_steps_is_saved(
    story: Story, then: str
) -> None:
    has_begun = asyncio.Event()

    async def slow(key: str) -> None:
        story.passes(key)
        has_begun.set()
        for _ in range(50):
            await asyncio.sleep(0)

    async def branch(job: Attempt) -> None:
        await job.step_async("slow", slow)
        await job.step_async("next", story.passes)

    async def plain() -> None:
        await has_begun.wait()
        story.fails_once("plain")

    async def work(_: None) -> None:
        job = current_attempt()
        sleeps = [job.sleep_async("rest", 120)] if then == "sleep" else []
        await asyncio.gather(branch(job), plain(), *sleeps)

    added = story.run(work)
    assert (added.state, added.attempts) == ("done", 3 if then == "sleep" else 2)
    assert story.ran[:2] == ["slow", "plain"]
    assert [story.ran.count(it) for it in ("slow", "next")] == [1, 1]


@pytest.mark.parametrize(
    ("error", "ran"),
    [
        (RejectError("NO", "Never."), ["ship", "refund"]),
        (RetryableError("BUSY", "Later.", pause_tenant_seconds=1), ["ship", "ship"]),
    ],
)
def test_a_task_group_in_a_step_hides_no_rejection_and_no_pause(
    story: Story, error: Exception, ran: list[str]
) -> None:
    async def call() -> None:
        if len(story.ran) == 1:
            raise error

    async def ship(key: str) -> None:
        story.passes(key)
        async with asyncio.TaskGroup() as group:
            group.create_task(call())

    async def work(_: None) -> None:
        step = current_attempt().step_async
        try:
            await step("ship", ship, max_attempts=1 if isinstance(error, RetryableError) else None)
        except StepError:
            await step("refund", story.passes)

    assert (story.run(work).state, story.ran) == ("done", ran)


def test_no_step_begins_until_the_failure_before_it_is_saved_as_followed(story: Story) -> None:
    host = Mock(lock=threading.Lock(), now_epoch_ms=lambda: 0, is_inherited=bool, is_closing=bool)
    failed = {"name": "ship", "failure": {"name": "Error", "code": "NO", "message": ""}}
    steps = Steps(host, pb.Job(checkpoint=json.dumps({"steps": [failed]}).encode()))

    async def saga() -> None:
        with suppress(StepError):
            await run_async(steps.call(steps.step("ship", story.passes, None)))
        await run_async(steps.call(steps.step("refund", story.passes, None)))

    async def turns() -> list[str]:
        for _ in range(50):
            await asyncio.sleep(0)
        return story.ran

    async def check() -> None:
        task = asyncio.create_task(saga())
        assert await turns() == []
        assert b"isFollowed" in host.save.call_args.args[1]
        steps.take_saved(pb.Saved())
        assert await turns() == ["refund"]
        task.cancel()

    asyncio.run(check())


def test_a_step_that_fails_in_a_thread_of_another_step_does_not_wait_for_that(story: Story) -> None:
    def work(_: None) -> None:
        step = current_attempt().step
        with ThreadPoolExecutor() as pool:
            step("outer", lambda _: pool.submit(step, "bad", story.fails_once).result())

    assert (story.run(work).state, story.ran) == ("done", ["bad", "bad"])


@pytest.mark.parametrize("how", ["with", "pool", "task", "cursor"])
def test_no_redrive_repeats_a_failure_that_was_acted_on(story: Story, how: str) -> None:
    @contextmanager
    def refunding() -> Iterator[None]:
        try:
            yield
        except StepError as error:
            job = current_attempt()
            with ThreadPoolExecutor() as pool:
                if how == "pool":
                    pool.submit(job.step, "refund", story.passes).result()
                elif how == "with":
                    job.step("refund", story.passes)
                elif job.cursor is None:
                    story.passes("refund")
                    job.save("refunded")
            raise ConnectionError from error

    def work(_: None) -> None:
        with refunding():
            current_attempt().step("ship", story.rejects)

    async def overtaking(_: None) -> None:
        step = current_attempt().step_async
        try:
            await asyncio.gather(step("ship", story.rejects), step("pack", story.rejects))
        finally:
            await step("refund", story.passes)

    added = story.run(overtaking if how == "task" else work)
    ran = list(story.ran)
    assert (added.attempts, ran[0], ran[-1]) == (1, "ship", "refund")
    jobs.redrive_many(all=True)
    assert (story.go_on().state, story.ran) == ("dead", ran)
    assert "--restart" in str(added.outcome)


@pytest.mark.parametrize("added", ["step", "sleep", "cursor"])
def test_no_release_adds_work_to_a_job_that_a_followed_failure_has_ended(
    story: Story, added: str
) -> None:
    is_released = threading.Event()

    def work(_: None) -> None:
        job = current_attempt()
        job.step("charge", story.passes)
        if is_released.is_set():
            if added == "step":
                job.step("courier", str)
            else:
                job.sleep("courier", 1) if added == "sleep" else job.save("courier")
            return story.passes("ship")
        try:
            job.step("post", story.rejects)
        finally:
            job.step("refund", story.passes)

    job = story.run(work)
    is_released.set()
    jobs.redrive_many(all=True)
    with pytest.raises(SpillwayError, match="NO"):
        story.environment.run()
    assert (job.state, story.ran) == ("dead", ["charge", "post", "refund"])
    jobs.redrive_many(all=True, restart=True)
    assert (story.go_on().state, story.ran[3:]) == ("done", ["charge", "ship"])


def test_a_final_failure_renews_no_other_and_one_redrive_repeats_them_all(story: Story) -> None:
    async def bad(key: str) -> None:
        story.passes(key)
        for _ in range(1 + 9 * "abc".index(key[-1])):
            await asyncio.sleep(0)
        if len(story.ran) <= 9:
            raise ConnectionError

    async def work(_: None) -> None:
        await asyncio.gather(*(current_attempt().step_async(it, bad) for it in "abc"))

    assert (story.run(work).state, story.ran) == ("dead", [*"abcabcabc"])
    jobs.redrive_many(all=True)
    assert (story.go_on().state, len(story.ran)) == ("done", 12)


def test_a_batch_is_retried_like_a_step_and_a_redrive_goes_on_from_its_page(story: Story) -> None:
    children, is_repaired = Demand("children"), threading.Event()

    def page(after: int | None) -> tuple[list[int], int | None]:
        if after and not is_repaired.is_set():
            story.fails("source")
        return ([2], None) if after else ([1], 1)

    added = story.run(lambda _: current_attempt().batch("all", children, page))
    assert (added.state, story.ran) == ("dead", ["source"] * 3)
    is_repaired.set()
    jobs.redrive_many(all=True)
    story.environment.run()
    assert [it.request for it in story.environment.added(children)] == [1, 2]


def test_a_pause_is_not_hidden_by_a_failure_beside_it(story: Story) -> None:
    async def bad(key: str) -> None:
        await asyncio.sleep(0)
        if key.endswith("b"):
            raise RetryableError("BUSY", "Later.", pause_tenant_seconds=1)
        raise ConnectionError

    async def work(_: None) -> None:
        await asyncio.gather(*(current_attempt().step_async(it, bad) for it in "ab"))

    added = story.run(work)
    assert (added.state, added.attempts) == ("ready", 10)


def test_a_step_fails_without_running_after_a_crash_in_the_last_attempt(story: Story) -> None:
    def work(_: None) -> None:
        step = current_attempt().step
        step("pay", story.passes)
        try:
            step("ship", story.passes)
        except StepError as error:
            step(error.code, story.passes)

    story.environment.max_attempts = 1
    story.environment.crash_after_step("pay")
    assert (story.run(work).state, story.ran) == ("done", ["pay", "ATTEMPTS_EXHAUSTED"])


def test_a_checkpoint_that_outgrows_256_kib_names_its_largest_steps(story: Story) -> None:
    def work(_: None) -> None:
        for name, kib in {"tiny": 1, "large": 120, "small": 30, "middle": 100, "last": 5}.items():
            current_attempt().step(name, lambda _: "x" * kib * 1024)  # noqa: B023

    with pytest.raises(SpillwayError) as raised:
        story.run(work)
    assert re.findall(r'"(\w+)"', raised.value.message) == ["last", "large", "middle", "small"]


@pytest.mark.parametrize(
    ("own", "code"),
    [
        ("card_declined", "card_declined"),
        (402, "402"),
        ("x" * 65, "x" * 64),
        *((it, "CardError") for it in ("", True, lambda _: "method", property(lambda _: 1 / 0))),
    ],
)
def test_a_step_error_has_the_own_code_of_its_exception(own: object, code: str) -> None:
    class CardError(Exception):
        code = own

    assert step_error_of("charge", CardError()).code == code
