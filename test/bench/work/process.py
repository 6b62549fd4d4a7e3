"""process.ts for the systems in Python: `process.py SYSTEM produce|provide SETUP`.

The parent's messages are lines of JSON on the socket of Node's IPC channel.
"""

import asyncio
import json
import os
import socket
import sys
import threading
import time
import warnings
from collections import deque

PAYLOAD = "a" * 128

system, role, setup = sys.argv[1], sys.argv[2], json.loads(sys.argv[3])
parent = socket.socket(fileno=int(os.environ["NODE_CHANNEL_FD"]))
parent.setblocking(True)


def send(message):
    parent.sendall(json.dumps(message).encode() + b"\n")


def run_plain(add, in_flight, until):
    """One thread adds a job whenever the oldest has its result. Returns each job's seconds.

    `add` returns a function that waits for the result.
    """
    trips, waiting = [], deque()
    while time.perf_counter() < until or waiting:
        while len(waiting) < in_flight and (now := time.perf_counter()) < until:
            waiting.append((now, add()))
        if waiting:
            added_at, result = waiting.popleft()
            assert result() == PAYLOAD
            trips.append(time.perf_counter() - added_at)
    return trips


def run_batches(call_all, in_flight, until):
    """One thread adds `in_flight` jobs with one call, waits for all their results, and repeats."""
    trips, payloads = [], [PAYLOAD] * in_flight
    while (added_at := time.perf_counter()) < until:
        assert call_all(payloads) == payloads
        trips += [time.perf_counter() - added_at] * in_flight
    return trips


async def run_tasks(demand, in_flight, until):
    trips = []

    async def repeat():
        while (added_at := time.perf_counter()) < until:
            assert await demand.add_and_wait(PAYLOAD) == PAYLOAD
            trips.append(time.perf_counter() - added_at)

    await asyncio.gather(*(repeat() for _ in range(in_flight)))
    return trips


def produce(run):
    send({})
    for line in parent.makefile():
        if (request := json.loads(line)) == "ready":
            while not run(1, time.perf_counter() + 0.01):
                pass
            send({})
            continue
        began_at = time.perf_counter()
        trips = sorted(run(request["inFlight"], began_at + request["durationMs"] / 1000))
        count = len(trips)
        answer = {"count": count, "perSecond": count / (time.perf_counter() - began_at)}
        if request["inFlight"] == 1:
            median, p99 = trips[count // 2], trips[count * 99 // 100]
            answer["trip"] = {"medianMs": median * 1000, "p99Ms": p99 * 1000}
        send(answer)


def provide(work):
    threading.Thread(target=lambda: (parent.recv(1), os._exit(0)), daemon=True).start()
    send({})
    work()


def run_spillway():
    import spillway

    is_async = system.endswith("asyncio")
    contract = spillway.JsonContract("work")
    producer_socket, worker_socket = json.loads(setup["detail"])
    if role == "provide":

        async def answer(_):
            return PAYLOAD

        worker = spillway.Worker(socket=worker_socket)
        worker.capability("work", contract)(answer if is_async else lambda _: PAYLOAD)
        provide(worker.run)
    elif is_async:
        demand = spillway.AsyncDemand("work", contract, socket=producer_socket)
        produce(lambda *plan: asyncio.run(run_tasks(demand, *plan)))
    else:
        demand = spillway.Demand("work", contract, socket=producer_socket)

        def call_all(payloads):
            return [job.result() for job in demand.add_many(payloads, watch=True)]

        if system.endswith("add_many"):
            produce(lambda *plan: run_batches(call_all, *plan))
        else:
            produce(lambda *plan: run_plain(lambda: demand.add(PAYLOAD, watch=True).result, *plan))


def run_celery():
    from celery import Celery, group

    url = f"redis://127.0.0.1:{setup['port']}"
    app = Celery(broker=url, backend=url)
    # Celery's guide "Optimizing" advises a large prefetch for short tasks.
    app.conf.update(worker_prefetch_multiplier=256, worker_disable_rate_limits=True)

    @app.task(name="work")
    def task(_):
        return PAYLOAD

    if role == "provide":
        quiet = ["--without-gossip", "--without-mingle", "--without-heartbeat", "--loglevel=ERROR"]
        warnings.filterwarnings("ignore", "You're running the worker with superuser")
        # On 2 cores this pool was faster than prefork and than threads, and is only one process.
        provide(lambda: app.worker_main(["--quiet", "worker", "--pool=solo", *quiet]))
    elif system.endswith("group"):

        def call_all(payloads):
            # With the default interval, `get` sleeps for 0.5 s in each batch.
            return group(map(task.s, payloads))().get(interval=0.001)

        produce(lambda *plan: run_batches(call_all, *plan))
    else:
        produce(lambda *plan: run_plain(lambda: task.delay(PAYLOAD).get, *plan))


run_celery() if system.startswith("celery") else run_spillway()
