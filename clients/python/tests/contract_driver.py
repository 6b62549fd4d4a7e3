"""The Python side of test/integration/clients, which describes the calls in driver.ts.

It reads one call from each line of stdin, and writes replies and events as JSON lines.
"""

import asyncio
import functools
import json
import sys
import threading
from datetime import datetime
from typing import Any

import spillway

setup = json.loads(sys.argv[1])
worker = spillway.Worker(socket=setup["workerSocket"], grace_seconds=0)
tickets: dict[str, spillway.AsyncTicket[Any]] = {}
stdout_lock = threading.Lock()


def write(**line: Any) -> None:
    with stdout_lock:
        print(json.dumps(line), flush=True)


def report(kind: str, ticket: str, **more: Any) -> None:
    write(event={"type": kind, "ticket": ticket, **more})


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
        scheduledAt=at and at.isoformat(timespec="milliseconds").replace("+00:00", "Z"),
        traceparent=attempt.traceparent,
    )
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
    return task.get("result")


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
        ticket = await demand(name).add(
            task,
            idempotency_key=options.get("idempotencyKey"),
            ordering_key=options.get("orderingKey"),
            fairness_key=options.get("fairnessKey"),
            unique_key=options.get("uniqueKey"),
            priority=options.get("priority"),
            delay_seconds=options["delayMs"] / 1000 if "delayMs" in options else None,
            run_at=datetime.fromisoformat(options["runAt"]) if "runAt" in options else None,
            deadline_seconds=options["deadlineMs"] / 1000 if "deadlineMs" in options else None,
            traceparent=options.get("traceparent"),
        )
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


async def respond(call: Any) -> None:
    methods: dict[str, Any] = {"add": add, "outcome": outcome, "cancel": cancel}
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
