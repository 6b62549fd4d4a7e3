"""Tests how a job saves the failure of a step, and when the step is retried."""

import asyncio
import json
import pickle
import threading
from collections.abc import AsyncIterator, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, contextmanager, suppress
from dataclasses import dataclass, field
from typing import Any

import pytest
from rig import WAIT_SECONDS, Rig, eventually

from spillway import (
    Attempt,
    Demand,
    RejectError,
    RetryableError,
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

    def fails_once(self, key: str) -> None:
        (self.passes if key.split(".")[-1] in self.ran else self.fails)(key)

    def run(self, function: Any, middleware: Any = None) -> AddedJob:
        self.environment.workers.append(worker := Worker(middleware=middleware))
        worker.capability("jobs")(function)
        jobs.add(None)
        return self.go_on()

    def go_on(self) -> AddedJob:
        for _ in range(10):
            with suppress(ConnectionError, StepError, ExceptionGroup):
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


def test_a_middleware_gets_the_original_error_and_its_step_forfeits_no_retry(story: Story) -> None:
    @contextmanager
    def notifying(_: None, job: Attempt) -> Iterator[None]:
        try:
            yield
        except ConnectionError as error:
            assert error.__context__ is None
            job.step("notify", story.passes)
            raise

    def work(_: None) -> None:
        current_attempt().step("outer", lambda _: current_attempt().step("bad", story.fails))

    story.run(work, notifying)
    assert story.ran == ["bad", "notify", "bad", "bad"]


def test_a_saved_failure_kills_the_job_and_a_redrive_forgets_only_that(
    story: Story, caplog: pytest.LogCaptureFixture
) -> None:
    def inside(_: str) -> None:
        try:
            current_attempt().step("bad", story.fails)
        finally:
            current_attempt().step("clean", story.passes)

    def work(_: None) -> None:
        job = current_attempt()
        with suppress(StepError):
            job.step("handled", story.fails)
        try:
            job.step("outer", inside)
        except StepError as error:
            job.step("notify", story.passes)
            raise ConnectionError from error

    added = story.run(work)
    assert (added.state, added.attempts) == ("dead", 1)
    assert "is_last_attempt" in str(added.outcome) and "in fails" in caplog.text
    jobs.redrive_many(all=True)
    story.go_on()
    assert story.ran == ["handled", "bad", "clean", "notify", "bad"]


def test_a_last_attempt_that_has_saved_a_failure_stays_the_last(story: Story) -> None:
    def work(_: None) -> None:
        job = current_attempt()
        try:
            job.step("bad", story.fails)
        except StepError:
            if job.is_last_attempt:
                job.sleep("rest", 1)
                job.step("notify", story.fails)
            raise

    assert story.run(work).state == "dead"
    assert story.ran == ["bad", "bad", "bad", "notify"]


def test_a_snooze_tries_a_failed_step_again_without_an_attempt(story: Story) -> None:
    async def work(_: None) -> None:
        job = current_attempt()
        try:
            await job.step_async("bad", story.fails if len(story.ran) < 5 else story.passes)
        except StepError:
            await job.snooze_async(1)

    assert (story.run(work).state, len(story.ran)) == ("done", 6)


@pytest.mark.parametrize("how", ["gather", "nested", "TaskGroup", "async with", "middleware"])
def test_a_failure_is_retried_although_another_task_has_further_steps(
    story: Story, how: str
) -> None:
    tasks: list[asyncio.Task[None]] = []

    async def branch(name: str) -> None:
        await current_attempt().step_async(f"{name} 1", lambda _: asyncio.sleep(0))
        await current_attempt().step_async(name, story.fails if name == "bad" else story.passes)

    async def nested(depth: int) -> None:
        await asyncio.gather(nested(depth - 1) if depth else branch("bad"))

    @asynccontextmanager
    async def slow_cleanup(*_: object) -> AsyncIterator[None]:
        try:
            yield
        finally:
            await asyncio.wait(tasks)

    async def work(_: None) -> None:
        if how == "nested":
            await asyncio.gather(nested(4), many_steps())
        if how == "TaskGroup":
            async with asyncio.TaskGroup() as group:
                tasks[:] = map(group.create_task, map(branch, ("bad", "good")))
        tasks[:] = map(asyncio.create_task, map(branch, ("bad", "good")))
        if how == "async with":
            async with slow_cleanup():
                await asyncio.gather(*tasks)
        await asyncio.gather(*tasks)

    async def many_steps() -> None:
        for number in range(20):
            await asyncio.sleep(0)
            await current_attempt().step_async(str(number), str)

    assert story.run(work, slow_cleanup if how == "middleware" else None).state == "dead"
    assert (story.ran.count("bad"), "good" in story.ran) == (3, how == "async with")


@pytest.mark.parametrize("in_task", [False, True])
def test_a_step_after_collected_exceptions_makes_them_final(story: Story, in_task: bool) -> None:
    async def work(_: None) -> None:
        step = current_attempt().step_async
        errors: Any = await asyncio.gather(step("bad", story.fails), return_exceptions=True)
        undo = step("undo", story.passes)
        await (asyncio.create_task(undo) if in_task else undo)
        raise errors[0]

    assert (story.run(work).state, story.ran) == ("dead", ["bad", "undo"])


@pytest.mark.demand(retry={"maxAttempts": 3, "backoff": {"initial": "100ms"}})
@pytest.mark.parametrize(
    ("threads", "names"), [(2, ["bad", "good"]), (2, ["good", "bad"]), (1, ["bad", "good"])]
)
def test_a_failure_is_retried_although_its_pool_runs_further_steps(
    rig: Rig, threads: int, names: list[str]
) -> None:
    story = Story(Environment())

    def work(_: None) -> None:
        job = current_attempt()

        def branch(name: str) -> None:
            if name == "good":
                eventually(lambda: job._steps and job._steps._pending)
            job.step(name, story.fails if name == "bad" else story.passes)
            job.step("further", story.passes)

        with ThreadPoolExecutor(threads) as pool:
            for future in [pool.submit(branch, it) for it in names]:
                future.result()

    rig.work(work)
    error = rig.demand().add(None).outcome(WAIT_SECONDS).error
    assert error and (error.code, error.message) == ("ConnectionError", "It is down.")
    assert story.ran == ["bad", "good", "further", "bad", "bad"]


@pytest.mark.parametrize("how", ["except", "exception()", "in the branch"])
def test_a_reaction_to_a_failure_in_a_pool_makes_it_final(story: Story, how: str) -> None:
    def work(_: None) -> None:
        job = current_attempt()

        def branch() -> None:
            try:
                job.step("bad", story.fails)
            finally:
                if how == "in the branch":
                    job.step("undo", story.passes)

        with ThreadPoolExecutor(1) as pool:
            if (future := pool.submit(branch)).exception() and how == "exception()":
                job.step("undo", story.passes)
            try:
                future.result()
            except StepError:
                if how == "except":
                    pool.submit(lambda: job.step("undo", story.passes)).result()
                raise

    assert (story.run(work).state, story.ran) == ("dead", ["bad", "undo"])


def test_a_redrive_lets_a_failed_batch_go_on_from_its_page(story: Story) -> None:
    children, is_repaired = Demand("children"), threading.Event()

    def page(after: int | None) -> tuple[list[int], int | None]:
        if after and not is_repaired.is_set():
            story.fails("source")
        return ([2], None) if after else ([1], 1)

    def work(_: None) -> None:
        try:
            current_attempt().batch("all", children, page)
        except StepError:
            current_attempt().sleep("rest", 1)
            raise

    assert (story.run(work).state, story.ran) == ("dead", ["source"])
    is_repaired.set()
    jobs.redrive_many(all=True)
    story.environment.run()
    assert [it.request for it in story.environment.added(children)] == [1, 2]


async def fail_beside_sleep(function: Any) -> None:
    """Raises the error of a step only after a sleep that began before it has ended."""
    job = current_attempt()
    calls = job.sleep_async("rest", 1), job.step_async("bad", function)
    for result in await asyncio.gather(*calls, return_exceptions=True):
        if result is not None:
            raise result


@pytest.mark.parametrize(
    ("reaction", "state", "ran"),
    [
        ("raise", "done", ["bad", "bad"]),
        ("another error", "done", ["bad", "bad"]),
        ("snooze", "done", ["bad", "bad"]),
        ("step", "dead", ["bad", "undo"]),
        ("save", "dead", ["bad"]),
    ],
)
def test_a_failure_beside_a_sleep_is_retried_unless_a_new_call_follows(
    story: Story, reaction: str, state: str, ran: list[str]
) -> None:
    async def work(_: None) -> None:
        job = current_attempt()
        try:
            await fail_beside_sleep(story.fails_once)
        except StepError:
            match reaction:
                case "another error":
                    raise ConnectionError from None
                case "snooze":
                    await job.snooze_async(1)
                case "step":
                    await job.step_async("undo", story.passes)
                case "save":
                    await job.save_async(1)
            raise

    added = story.run(work)
    assert (added.state, story.ran) == (state, ran)
    assert "isProvisional" not in str(saved_by(added))


@pytest.mark.parametrize("is_rejection", [True, False])
def test_a_sleep_gives_no_retry_to_a_rejection_or_a_last_attempt(
    story: Story, is_rejection: bool
) -> None:
    def bad(key: str) -> None:
        story.passes(key)
        raise RejectError("NO", "Never.") if is_rejection else ConnectionError()

    async def work(_: None) -> None:
        if not is_rejection and current_attempt().attempt < 3:
            raise ConnectionError
        await fail_beside_sleep(bad)

    assert (story.run(work).state, story.ran) == ("dead", ["bad"])


def test_a_step_that_a_closing_worker_has_put_off_forfeits_no_retry(story: Story) -> None:
    seen = []

    async def bad(key: str) -> None:
        if not story.ran:
            current_attempt()._stream._stopping.set()  # type: ignore[attr-defined]
        await asyncio.sleep(0)
        story.fails_once(key)

    async def work(_: None) -> None:
        if story.ran:
            seen.append(saved_by(story.environment.added(jobs)[0]))
        step = current_attempt().step_async
        calls = step("bad", bad), step("good", story.passes)
        results: Any = await asyncio.gather(*calls, return_exceptions=True)
        if error := results[1] or results[0]:
            raise error

    assert (story.run(work).state, story.ran) == ("done", ["bad", "good", "bad"])
    assert [it.get("putOff") for it in seen] == [["good"], None]
    assert seen[0]["steps"][0]["failure"]["isProvisional"] is True


def test_one_redrive_runs_all_failed_branches_again(
    story: Story, caplog: pytest.LogCaptureFixture
) -> None:
    async def bad(key: str) -> None:
        await asyncio.sleep(0)
        story.fails_once(key)

    async def work(_: None) -> None:
        step = current_attempt().step_async
        results = await asyncio.gather(*(step(it, bad) for it in "abcde"), return_exceptions=True)
        for error in filter(None, results):
            await step("notify", story.passes)
            raise error

    added = story.run(work)
    caplog.clear()
    jobs.redrive_many(all=True)
    for _ in range(5):
        story.environment.run()
    assert (added.state, story.ran, caplog.text) == ("done", [*"abcde", "notify", *"abcde"], "")


def test_a_failure_that_is_saved_after_a_redrive_kills_the_job_again(story: Story) -> None:
    def work(_: None) -> None:
        try:
            current_attempt().step("bad", story.fails)
        finally:
            current_attempt().sleep(f"rest {len(story.ran)}", 1)

    story.run(work)
    jobs.redrive_many(all=True)
    assert (story.go_on().state, story.ran) == ("dead", ["bad", "bad"])


@pytest.mark.parametrize("how", ["pool", "to_thread"])
def test_another_error_never_takes_back_a_failure_that_was_acted_on(story: Story, how: str) -> None:
    def in_pool(_: None) -> None:
        step = current_attempt().step
        with ThreadPoolExecutor() as pool:
            if pool.submit(step, "card", story.fails_once).exception():
                pool.submit(step, "invoice", story.passes).result()
            pool.submit(step, "ship", story.fails_once).result()

    async def in_threads(_: None) -> None:
        job = current_attempt()
        card = job.step_async("card", story.fails_once)
        if any(await asyncio.gather(card, return_exceptions=True)):
            await asyncio.to_thread(job.step, "invoice", story.passes)
        await asyncio.to_thread(job.step, "ship", story.fails_once)

    assert story.run(in_pool if how == "pool" else in_threads).state == "done"
    assert story.ran == ["card", "invoice", "ship", "ship"]


@pytest.mark.parametrize("snoozes", [False, True])
def test_each_failed_branch_of_a_pool_runs_again(story: Story, snoozes: bool) -> None:
    def work(_: None) -> None:
        job = current_attempt()
        with ThreadPoolExecutor(1) as pool:
            futures = [pool.submit(job.step, it, story.fails_once) for it in "ab"]
            pool.submit(job.step, "c", story.passes)
        try:
            for future in futures:
                future.result()
        except StepError:
            if snoozes:
                job.snooze(1)
            raise

    assert (story.run(work).state, story.ran) == ("done", [*"abcab"])


REJECTION = RejectError("NO", "Never.")
HOLD = RetryableError("BUSY", "Later.", hold_key_seconds=1)


@pytest.mark.parametrize(
    ("errors", "state", "attempts"),
    [
        ([REJECTION], "dead", 1),
        ([REJECTION, REJECTION], "dead", 1),
        ([REJECTION, ConnectionError()], "dead", 3),
        ([HOLD], "ready", 10),
        ([RetryableError("DOWN", "Later."), HOLD], "ready", 10),
    ],
)
def test_the_original_errors_in_a_task_group_decide(
    story: Story, errors: list[Exception], state: str, attempts: int
) -> None:
    async def bad(key: str) -> None:
        await asyncio.sleep(0)
        raise errors[int(key[-1])].with_traceback(None)

    async def work(_: None) -> None:
        async with asyncio.TaskGroup() as group:
            for index in range(len(errors)):
                group.create_task(current_attempt().step_async(str(index), bad))

    added = story.run(work)
    assert (added.state, added.attempts) == (state, attempts)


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
