"""drivers.ts for the Python client: `driver.py Python SOCKET`.

The parent's messages are lines of JSON on the socket of Node's IPC channel.
"""

import asyncio
import json
import os
import socket
import sys
from contextlib import suppress
from uuid import uuid4

import spillway

QUEUE, TENANT, SLOTS, PAGE_JOBS, PENDING_CALLS = "queue-0", "acme", 64, 1_000, 32
REQUEST = {"text": "a" * 117}

contract = spillway.JsonContract(QUEUE)
demand = spillway.AsyncDemand(QUEUE, contract, socket=sys.argv[2])


async def add(count, each=None, **options):
    for left in range(count, 0, -PAGE_JOBS):
        await demand.add_many([REQUEST] * min(left, PAGE_JOBS), each=each, tenant=TENANT, **options)
    return count


def new_key(name):
    return lambda _: {name: str(uuid4())}


async def singly(count, call):
    indexes = iter(range(count))

    async def repeat():
        for index in indexes:
            await call(index)

    await asyncio.gather(*(repeat() for _ in range(PENDING_CALLS)))
    return count


def configure(index):
    rate_limit = spillway.RateLimit(per_second=50)
    return demand.tenant(f"t-{index}").configure(weight=2, max_running=10, rate_limit=rate_limit)


async def count_pages(**filter):
    count, cursor = 0, None
    while True:
        page = await demand.list(limit=PAGE_JOBS, cursor=cursor, **filter)
        count += len(page.jobs)
        if (cursor := page.next) is None:
            return count


async def working(work, meanwhile):
    worker = spillway.Worker(socket=sys.argv[2])
    worker.capability(QUEUE, contract, concurrency=SLOTS)(work)
    serving = asyncio.create_task(worker.serve())
    try:
        return await meanwhile
    finally:
        serving.cancel()
        with suppress(asyncio.CancelledError):
            await serving


async def add_and_drain(count):
    left, has_ended = count, asyncio.Event()

    async def work(_):
        nonlocal left
        if (left := left - 1) == 0:
            has_ended.set()
        return 1

    await working(work, asyncio.gather(add(count), has_ended.wait()))
    return count


async def parent(request):
    if "children" not in request:
        return 1
    children = [REQUEST] * request["children"]
    batch = await spillway.current_attempt().batch_async("all", demand, children)
    return await count_pages(batch_id=batch.id)


async def changed(call):
    return (await call).changed


COMMANDS = {
    "add": add,
    "addIdempotent": lambda count: add(count, new_key("idempotency_key")),
    "addUnique": lambda count: add(count, new_key("unique_key")),
    "addCostly": lambda count: add(count, cost=3),
    "addSchedules": lambda count: add(count, new_key("unique_key"), cron="0 3 1 1 *"),
    "addSingly": lambda count: singly(count, lambda _: demand.add(REQUEST, tenant=TENANT)),
    "addAndDrain": add_and_drain,
    "batch": lambda count: working(parent, demand.add_and_wait({"children": count}, tenant=TENANT)),
    "configure": lambda count: singly(count, configure),
    "list": lambda _: count_pages(state="dead"),
    "redrive": lambda _: changed(demand.redrive_many(state="dead")),
    "erase": lambda _: changed(demand.tenant(TENANT).erase()),
}


async def main():
    channel = socket.socket(fileno=int(os.environ["NODE_CHANNEL_FD"]))
    reader, writer = await asyncio.open_connection(sock=channel)
    writer.write(json.dumps(list(COMMANDS)).encode() + b"\n")
    async for line in reader:
        message = json.loads(line)
        writer.write(b"%d\n" % await COMMANDS[message["command"]](message["count"]))


asyncio.run(main())
