"""Generated programs match a reference interpreter, wherever they are suspended.

A step that fails does so only the first time, so a second run of it also changes the outcome.
"""

import asyncio
import itertools
import os
from collections.abc import Coroutine, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, field
from random import Random
from typing import Any, NamedTuple

import pytest

from spillway import Attempt, Demand, Interrupted, RetryableError, Worker, _steps, current_attempt
from spillway.app.v1 import work_pb2 as pb
from spillway.testing import Environment, _Runner

SEED = int(os.environ.get("SEED", 1))
PROGRAM_COUNT = 400 if "SEED" in os.environ else 40


class Node(NamedTuple):
    sort: str
    children: list["Node"]


def generate(random: Random, depth: int, is_in_step: bool = False) -> Node:
    if depth == 0 or random.random() < 0.15:
        return Node(random.choice(["step", "step", "fail", "step" if is_in_step else "sleep"]), [])
    # The threads of the interpreter do not copy the context, which a step's own threads must.
    sorts = ["sequence", "loop", "try", "try", "undo", "outer"]
    sort = random.choice(sorts if is_in_step else [*sorts, "parallel", "parallel"])
    first, second = (generate(random, depth - 1, is_in_step or sort == "outer") for _ in range(2))
    return Node(sort, [first] * 3 if sort == "loop" else [first, second])


def children_of(node: Node, name: str) -> list[tuple[Node, str]]:
    return [(child, f"{name}{index}") for index, child in enumerate(node.children)]


def has_branches(node: Node) -> bool:
    return node.sort == "parallel" or any(map(has_branches, node.children))


@dataclass
class Trace:
    ran: list[str] = field(default_factory=list)
    caught: set[tuple[str, str]] = field(default_factory=set)
    outcome: object = None
    is_retried: bool = False


def expect(node: Node, name: str, trace: Trace) -> list[str] | str:
    """The reference. It returns the results of the steps, or the code of a failure."""
    if node.sort in ("step", "fail", "outer"):
        trace.ran.append(name)
    if not (children := children_of(node, name)):
        return name if node.sort == "fail" else [name]
    if node.sort in ("try", "undo"):
        if isinstance(tried := expect(*children[0], trace), list):
            return tried
        trace.caught.add((name, tried))
        handled = expect(*children[1], trace)
        return tried if node.sort == "undo" and isinstance(handled, list) else handled
    lazy, results = (expect(*it, trace) for it in children), []
    for it in list(lazy) if node.sort == "parallel" else lazy:
        if isinstance(it, str):
            return it
        results += it
    return results


def run_plain(coroutine: Coroutine[Any, Any, Any]) -> Any:
    """Lets threads use the same interpreter, which never awaits there."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        return end.value


@dataclass
class Interpreter:
    job: Attempt
    mode: str
    trace: Trace

    async def run(self, node: Node, name: str) -> Any:
        children, is_plain = children_of(node, name), self.mode == "threads"
        match node.sort:
            case "step" | "fail" | "outer" if is_plain:
                return self.job.step(name, lambda _: run_plain(self.effect(node, name)))
            case "step" | "fail" | "outer":
                return await self.job.step_async(name, lambda _: self.effect(node, name))
            case "sleep":
                self.job.sleep(name, 1) if is_plain else await self.job.sleep_async(name, 1)
                return [name]
            case "try" | "undo":
                try:
                    return await self.run(*children[0])
                except Exception as error:
                    self.trace.caught.add((name, getattr(error, "code", "no code")))
                    handled = await self.run(*children[1])
                    if node.sort == "undo":
                        raise
                    return handled
            case "parallel":
                settled = await self.settle_all(children)
                for wanted in (Interrupted, BaseException):
                    if errors := [it for it in settled if isinstance(it, wanted)]:
                        raise errors[0]
                return list(itertools.chain(*settled))
        return [result for it in children for result in await self.run(*it)]

    async def effect(self, node: Node, name: str) -> Any:
        self.trace.ran.append(name)
        if self.mode != "threads":
            for _ in range(Random(name).choice([0, 1, 3, 40])):
                await asyncio.sleep(0)
        if node.sort == "fail" and self.trace.ran.count(name) == 1:
            raise RetryableError(name, "It has failed.")
        return await self.run(Node("sequence", node.children), name) or [name]

    async def settle_all(self, children: list[tuple[Node, str]]) -> list[Any]:
        if self.mode == "gather":
            return await asyncio.gather(*(self.run(*it) for it in children), return_exceptions=True)
        if self.mode == "threads":
            with ThreadPoolExecutor() as pool:
                futures = [pool.submit(run_plain, self.run(*it)) for it in children]
            return [it.exception() or it.result() for it in futures]
        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(self.settle(*it)) for it in children]
        return [it.result() for it in tasks]

    async def settle(self, node: Node, name: str) -> Any:
        try:
            return await self.run(node, name)
        except Exception as error:
            return error


def execute(program: Node, mode: str, closes_after: range) -> tuple[Trace, int]:
    """The worker closes after the saves with these numbers. Also returns the count of saves."""
    trace, saves, worker = Trace(), itertools.count(), Worker()

    class ClosingRunner(_Runner):
        def save(self, delivery: int, checkpoint: bytes) -> None:
            if next(saves) in closes_after:
                self._stopping.set()
            super().save(delivery, checkpoint)

        def _settle(self, attempt: Attempt, settle: pb.Settle) -> None:
            """Notes a retry, and ends the job instead."""
            if settle.fail.error.retryable:
                trace.is_retried, settle.fail.error.retryable = True, False
            super()._settle(attempt, settle)

    async def work(_: None) -> Any:
        return await Interpreter(current_attempt(), mode, trace).run(program, "n")

    function: Any = (lambda _: run_plain(work(None))) if mode == "threads" else work
    worker.capability("jobs")(function)
    with Environment(worker) as environment, pytest.MonkeyPatch.context() as patch:
        patch.setattr("spillway.testing._Runner", ClosingRunner)
        patch.setattr(_steps, "_LINGER_SECONDS", 0)
        patch.setattr("spillway._errors.stack_of", lambda _: "")  # It takes most of the time.
        with suppress(Exception):
            Demand("jobs").add(None).outcome()
        outcome = environment.added("jobs")[0].outcome
    trace.outcome = outcome and (outcome.error.code if outcome.error else outcome.result())
    trace.ran.sort()
    return trace, next(saves)


def violations(mode: str) -> Iterator[str]:
    random = Random(SEED)
    for _ in range(PROGRAM_COUNT):
        program, expected = generate(random, 3), Trace()
        expected.outcome = expect(program, "n", expected)
        expected.ran.sort()
        saved = [code for _, code in expected.caught]
        expected.is_retried = isinstance(expected.outcome, str) and expected.outcome not in saved
        _, save_count = execute(program, mode, range(0))
        for points in (range(0), range(1_000), *(range(it, it + 1) for it in range(save_count))):
            trace, _ = execute(program, mode, points)
            if has_branches(program):  # Timing decides whether a call follows a failure.
                trace.is_retried = expected.is_retried
            if trace != expected:
                yield f"SEED={SEED}: {program}, closed after {points}: {trace}, not {expected}"


in_every_mode = pytest.mark.parametrize("mode", ["threads", "gather", "TaskGroup"])


@in_every_mode
@pytest.mark.timeout(600)
def test_suspensions_change_neither_the_outcome_nor_the_steps_that_run(mode: str) -> None:
    for violation in violations(mode):
        pytest.fail(violation)


@in_every_mode
def test_the_property_fails_if_except_exception_sees_suspensions(
    monkeypatch: pytest.MonkeyPatch, mode: str
) -> None:
    monkeypatch.setattr(_steps, "Interrupted", type("Visible", (Interrupted, Exception), {}))
    assert any(violations(mode))


@in_every_mode
def test_the_property_fails_if_failures_are_not_saved(
    monkeypatch: pytest.MonkeyPatch, mode: str
) -> None:
    monkeypatch.setattr("spillway._checkpoint.Checkpoint.set_failure", lambda *_: None)
    assert any(violations(mode))
