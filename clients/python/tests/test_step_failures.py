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


def test_a_step_that_fails_in_a_thread_of_another_step_does_not_wait_for_that(story: Story) -> None:
    def work(_: None) -> None:
        step = current_attempt().step
        with ThreadPoolExecutor() as pool:
            step("outer", lambda _: pool.submit(step, "bad", story.fails_once).result())

    assert (story.run(work).state, story.ran) == ("done", ["bad", "bad"])


@pytest.mark.parametrize("how", ["with", "pool", "task"])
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
                else:
                    job.step("refund", story.passes)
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


def test_a_hold_is_not_hidden_by_a_failure_beside_it(story: Story) -> None:
    async def bad(key: str) -> None:
        await asyncio.sleep(0)
        if key.endswith("b"):
            raise RetryableError("BUSY", "Later.", hold_key_seconds=1)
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
