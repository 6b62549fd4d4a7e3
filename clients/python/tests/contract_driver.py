"""The Python side of test/integration/clients, which describes the calls in driver.ts.

It reads one call from each line of stdin, and writes replies and events as JSON lines.
"""

import asyncio
import dataclasses
import functools
import json
import re
import sys
import threading
from datetime import datetime
from typing import Any

import spillway

setup = json.loads(sys.argv[1])
worker = spillway.Worker(socket=setup["workerSocket"], grace_seconds=0)
tickets: dict[str, spillway.AsyncTicket[Any]] = {}
children = spillway.Demand(setup["name"], socket=setup["producerSocket"])
stdout_lock = threading.Lock()


def write(**line: Any) -> None:
    with stdout_lock:
        print(json.dumps(line), flush=True)


def report(kind: str, ticket: str, /, **more: Any) -> None:
    write(event={"type": kind, "ticket": ticket, **more})


def snake_case(name: str) -> str:
    return re.sub("[A-Z]", lambda it: f"_{it[0].lower()}", name)


def options_of(given: dict[str, Any]) -> Any:
    options = {snake_case(name): value for name, value in given.items()}
    for name in ("delay", "deadline"):
        if f"{name}_ms" in options:
            options[f"{name}_seconds"] = options.pop(f"{name}_ms") / 1000
    if "run_at" in options:
        options["run_at"] = datetime.fromisoformat(options["run_at"])
    return options


def json_of(value: Any) -> Any:
    """Gives the fields of a result the names of the TypeScript SDK."""
    if isinstance(value, list):
        return [json_of(it) for it in value]
    if not dataclasses.is_dataclass(value):
        return value
    return {
        re.sub("_(.)", lambda it: it[1].upper(), name): json_of(own)
        for name, own in vars(value).items()
        if name not in ("created_at", "outcome")
    }


def run_step(attempt: spillway.Attempt, it: Any) -> Any:
    if "step" in it:
        return attempt.step(it["step"], lambda key: {"key": key, "attempt": attempt.number})
    if "sleep" in it:
        attempt.sleep(it["sleep"], it["durationMs"] / 1000)
        return None
    return json_of(attempt.batch(it["batch"], children, it["tasks"], **options_of(it["options"])))


@worker.capability(
    setup["name"], spillway.JsonContract(setup["name"]), concurrency=setup["concurrency"]
)
def work(task: Any) -> Any:
    attempt = spillway.current_attempt()
    at = attempt.scheduled_at
    report(
        "started",
        attempt.ticket,
        attempt=attempt.number,
        holds=attempt.holds,
        kind=attempt.kind,
        batchId=attempt.batch_id,
        scheduledAt=at and at.isoformat(timespec="milliseconds").replace("+00:00", "Z"),
        traceparent=attempt.traceparent,
    )
    results = [run_step(attempt, it) for it in task["steps"]] if "steps" in task else None
    if attempt.number <= task.get("failures", 0):
        raise spillway.RetryableError("NOT_YET", "Try again.")
    if "holdKeyMs" in task:
        seconds = task["holdKeyMs"] / 1000
        raise spillway.RetryableError("TOO_FAST", "Wait.", hold_key_seconds=seconds)
    if "reject" in task:
        raise spillway.RejectError(**task["reject"])
    if "hang" in task:
        attempt.cancelled.wait()
        report("cancelled", attempt.ticket)
        raise InterruptedError
    return task.get("result", results)


@functools.cache
def demand(name: str) -> spillway.AsyncDemand[Any, Any]:
    return spillway.AsyncDemand(
        name,
        spillway.JsonContract(name),
        socket=setup["producerSocket"],
        on_outcome=lambda outcome: report("outcome", outcome.ticket),
    )


async def add(name: str, task: Any, options: dict[str, Any]) -> Any:
    try:
        ticket = await demand(name).add(task, **options_of(options))
    except spillway.SpillwayError as error:
        return {"refused": error.code}
    tickets[ticket.id] = ticket
    return {"ticket": ticket.id}


async def outcome(ticket: str) -> Any:
    try:
        return {"result": await tickets[ticket].result()}
    except spillway.WorkerError as error:
        fields = ("code", "message", "retryable", "details")
        return {"error": {field: getattr(error, field) for field in fields}}
    except spillway.SpillwayError as error:
        return {"system": error.code}


async def cancel(ticket: str) -> None:
    await tickets[ticket].cancel()


async def admin(method: str, *given: Any) -> Any:
    call = getattr(demand(setup["name"]), snake_case(method))
    if method == "lookupBatch":
        return json_of(await call(*given))
    return json_of(await call(**options_of({k: v for it in given for k, v in it.items()})))


async def respond(call: Any) -> None:
    methods: dict[str, Any] = {"add": add, "outcome": outcome, "cancel": cancel, "admin": admin}
    write(id=call["id"], reply=await methods[call["method"]](*call["args"]))


async def main() -> None:
    stdin = asyncio.StreamReader(limit=2**24)
    protocol = asyncio.StreamReaderProtocol(stdin)
    await asyncio.get_running_loop().connect_read_pipe(lambda: protocol, sys.stdin)
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(worker.serve())]
        async for line in stdin:
            tasks.append(group.create_task(respond(json.loads(line))))
        for task in tasks:
            task.cancel()


asyncio.run(main())
