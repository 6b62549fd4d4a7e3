"""The Python client's driver for the scenarios. test/scenarios/rig/driver.ts describes the calls.

It reads one call from each line of stdin, and writes replies and events as JSON lines. Its
arguments are the sockets of the producer and of the worker. Without them it uses the test mode.
"""

import asyncio
import dataclasses
import json
import re
import sys
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import datetime, timedelta
from typing import Any

import spillway
from spillway._awaitables import resolve
from spillway.testing import Environment

producer_socket, worker_socket = sys.argv[1:] or ["", ""]
stdout_lock = threading.Lock()


class Error(Exception):
    """It has the name of JavaScript's class, which becomes the code of a failure."""


FAILURES = (spillway.RetryableError, spillway.StepError, Error)
"""The test mode raises these for an attempt that has failed."""


def write(**line: Any) -> None:
    with stdout_lock:
        print(json.dumps(line), flush=True)


def snake_case(name: str) -> str:
    return re.sub("[A-Z]", lambda it: f"_{it[0].lower()}", name)


def options_of(given: dict[str, Any]) -> Any:
    options = {}
    for name, value in given.items():
        if name.endswith("Ms"):
            options[f"{snake_case(name[:-2])}_seconds"] = value / 1000
        elif name == "rateLimit":
            options["rate_limit"] = spillway.RateLimit(**options_of(value))
        else:
            options[snake_case(name)] = datetime.fromisoformat(value) if name == "runAt" else value
    return options


def json_of(value: Any) -> Any:
    """Gives a value the form that it has in the TypeScript SDK."""
    if isinstance(value, list | tuple):
        return [json_of(it) for it in value]
    if isinstance(value, datetime):
        return value.isoformat(timespec="milliseconds").replace("+00:00", "Z")
    return fields_of(vars(value)) if dataclasses.is_dataclass(value) else value


def fields_of(fields: dict[str, Any]) -> Any:
    if "oldest_ready_seconds" in fields:
        fields = dict(fields)
        fields["oldest_ready_ms"] = fields.pop("oldest_ready_seconds") * 1000
    return {
        re.sub("_(.)", lambda it: it[1].upper(), name): json_of(value)
        for name, value in fields.items()
        if name != "outcome" and value is not None
    }


def fail_as_told(task: Any, attempt: int) -> None:
    if attempt <= task.get("failures", 0):
        seconds = task["retryMs"] / 1000 if "retryMs" in task else None
        raise spillway.RetryableError("NOT_YET", "Try again.", delay_seconds=seconds)
    if "pauseTenantMs" in task:
        seconds = task["pauseTenantMs"] / 1000
        raise spillway.RetryableError("TOO_FAST", "Wait.", pause_tenant_seconds=seconds)
    if "throws" in task:
        raise Error(task["throws"])
    if "reject" in task:
        raise spillway.RejectError(**task["reject"])


class Driver:
    """The producer and the worker of one Demand."""

    demand_class: Any = spillway.AsyncDemand

    def __init__(self, setup: Any) -> None:
        self.name = name = setup["name"]
        self.finished: set[str] = set()
        self.step_runs: Counter[tuple[str, str]] = Counter()
        self.children = spillway.Demand(name, socket=producer_socket or None)
        handler = self.on_outcome if setup["hasHandler"] else None
        self.demand = self.demand_class(name, socket=producer_socket or None, on_outcome=handler)
        worker = spillway.Worker(socket=worker_socket or None, grace_seconds=0)
        worker.capability(name, concurrency=setup["concurrency"])(self.work)
        self.serving = asyncio.create_task(worker.serve())

    async def call(self, method: str, args: list[Any]) -> Any:
        match method:
            case "add":
                return (await resolve(self.demand.add(args[0], **options_of(args[1])))).id
            case "result":
                return await self.result(args[0])
            case "finish":
                return self.finished.add(args[0])
            case "close":
                self.serving.cancel()
                return None
        target = self.demand
        if method == "tenant":
            name, method, *args = args
            target = self.demand.tenant(name)
        ids = [it for it in args if isinstance(it, str)]
        named = {k: v for it in args if isinstance(it, dict) for k, v in it.items()}
        returned = getattr(target, snake_case(method))(*ids, **options_of(named))
        return json_of(await resolve(returned))

    async def result(self, id: str) -> Any:
        try:
            return {"result": await resolve(self.demand.result(id))}
        except spillway.WorkerError as error:
            fields = ("code", "message", "retryable", "details")
            return {"error": {field: getattr(error, field) for field in fields}}
        except spillway.SpillwayError as error:
            return {"system": error.code}

    def report(self, type: str, id: str, **more: Any) -> None:
        write(demand=self.name, event={"type": type, "id": id, **fields_of(more)})

    def on_outcome(self, outcome: spillway.Outcome[Any]) -> None:
        self.report("outcome", outcome.id)

    def work(self, task: Any) -> Any:
        attempt = spillway.current_attempt()
        names = ("pauses", "kind", "tenant", "batch_id", "scheduled_at", "traceparent")
        seen = {it: getattr(attempt, it) for it in names} | {"name": task.get("name")}
        self.report("started", attempt.id, attempt=attempt.attempt, **seen)
        if "realCost" in task:
            attempt.set_cost(task["realCost"])
        results = self.run_calls(attempt, task)
        if "snoozeMs" in task:
            attempt.snooze(task["snoozeMs"] / 1000)
        if "pauseDemandMs" in task and attempt.pauses == 0:
            seconds = task["pauseDemandMs"] / 1000
            raise spillway.RetryableError("TOO_FAST", "Wait.", pause_demand_seconds=seconds)
        fail_as_told(task, attempt.attempt)
        return task.get("result", results)

    def run_calls(self, attempt: spillway.Attempt, task: Any) -> Any:
        while "hang" in task and attempt.id not in self.finished:
            if attempt.cancelled.wait(0.02):
                self.report("cancelled", attempt.id)
                raise InterruptedError
        self.finished.discard(attempt.id)
        return [self.run_call(attempt, it) for it in task["steps"]] if "steps" in task else None

    def run_call(self, attempt: spillway.Attempt, it: Any) -> Any:
        def function(key: str) -> Any:
            self.step_runs[attempt.id, it["step"]] += 1
            self.report("step", attempt.id, name=it["step"])
            self.run_calls(attempt, it)
            runs = self.step_runs[attempt.id, it["step"]]
            fail_as_told({"pauseTenantMs": 1} if runs <= it.get("pauses", 0) else it, runs)
            return {"key": key, "attempt": attempt.attempt}

        def run_block(steps: Any) -> Any:
            return self.run_calls(attempt, {"steps": steps})

        if "step" in it:
            return attempt.step(it["step"], function, max_attempts=it.get("maxAttempts"))
        if "sleep" in it:
            attempt.sleep(it["sleep"], it["durationMs"] / 1000)
            return None
        if "batch" in it:
            options = options_of(it.get("options", {}))
            return json_of(attempt.batch(it["batch"], self.children, it["tasks"], **options))
        if "all" in it:
            with ThreadPoolExecutor() as pool:
                futures = [pool.submit(run_block, branch) for branch in it["all"]]
            return [future.result() for future in futures]
        try:
            return run_block(it["try"])
        except (spillway.StepError, spillway.RetryableError, spillway.RejectError) as error:
            run_block(it["catch"])
            if "rethrows" in it:
                raise
            return {"caught": error.code}


class TestModeDriver(Driver):
    """It also has the call `wait`. A test gets the failures of attempts, and this one goes on."""

    demand_class = spillway.Demand

    def __init__(self, setup: Any) -> None:
        self.environment = Environment().__enter__()
        self.lock = asyncio.Lock()
        super().__init__(setup)

    async def call(self, method: str, args: list[Any]) -> Any:
        async with self.lock:
            if method == "wait":
                return await self.wait(self.environment.now + timedelta(milliseconds=args[0]))
            while True:
                with suppress(*FAILURES):
                    return await super().call(method, args)

    async def wait(self, until: datetime) -> None:
        while True:
            with suppress(*FAILURES, spillway.SpillwayError):
                seconds = max(0, (until - self.environment.now).total_seconds())
                return await self.environment.advance_async(seconds)


drivers: dict[str, Driver] = {}


async def respond(id: int, demand: str, method: str, args: list[Any]) -> None:
    reply: dict[str, Any] = {}
    try:
        if method == "open":
            drivers[demand] = (Driver if producer_socket else TestModeDriver)(args[0])
        else:
            reply["value"] = await drivers[demand].call(method, args)
    except Exception as error:
        reply["error"] = {"code": getattr(error, "code", None), "message": repr(error)}
    if isinstance(driver := drivers.get(demand), TestModeDriver):
        reply["nowEpochMs"] = driver.environment.now.timestamp() * 1000
    write(id=id, **reply)


async def main() -> None:
    stdin = asyncio.StreamReader(limit=2**24)
    protocol = asyncio.StreamReaderProtocol(stdin)
    await asyncio.get_running_loop().connect_read_pipe(lambda: protocol, sys.stdin)
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(respond(**json.loads(line))) async for line in stdin]
        for task in tasks:
            task.cancel()


asyncio.run(main())
