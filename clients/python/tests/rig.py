"""Test helpers for using a Demand and its Capability."""

import asyncio
import json
import os
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path
from tempfile import NamedTemporaryFile
from textwrap import dedent
from typing import Any

import spillway

REPOSITORY = Path(__file__).resolve().parents[3]
WAIT_SECONDS = 60


def cli_command(*arguments: str) -> list[str]:
    node, cli = REPOSITORY / "node_modules/.bin/node", REPOSITORY / "dist/cli/main.js"
    return [str(node), str(cli), *arguments]


def eventually(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + WAIT_SECONDS
    while not condition():
        assert time.monotonic() < deadline, "the condition has not become true"
        time.sleep(0.01)


class Proxy:
    """Stands between a client and its sidecar, to lose responses and to cut connections."""

    def __init__(self, path: str, target: str) -> None:
        self.path, self.target = path, target
        self.drops_responses = self.refuses = False
        self._sockets: list[socket.socket] = []
        self._listener = socket.create_server(path, family=socket.AF_UNIX)
        threading.Thread(target=self._accept, daemon=True).start()

    def cut(self) -> None:
        sockets, self._sockets = self._sockets, []
        for each in sockets:
            with each, suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)
        self.drops_responses = False

    def close(self) -> None:
        with self._listener:
            self._listener.shutdown(socket.SHUT_RDWR)
        self.cut()

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                if self.refuses:
                    client.close()
                    continue
                sidecar = socket.socket(socket.AF_UNIX)
                sidecar.connect(self.target)
                self._sockets += [client, sidecar]
                for ends in ((client, sidecar, False), (sidecar, client, True)):
                    threading.Thread(target=self._copy, args=ends, daemon=True).start()

    def _copy(self, source: socket.socket, sink: socket.socket, is_response: bool) -> None:
        with suppress(OSError):
            while data := source.recv(65_536):
                if not (is_response and self.drops_responses):
                    sink.sendall(data)
            sink.shutdown(socket.SHUT_WR)


@dataclass
class Rig:
    """All that it starts ends with the test."""

    name: str
    folder: Path
    producer_socket: str
    worker_socket: str
    stack: ExitStack

    def demand(self, contract: spillway.Contract | None = None, **options: Any) -> spillway.Demand:
        options.setdefault("socket", self.producer_socket)
        demand = spillway.Demand(self.name, contract, **options)
        return self.stack.enter_context(demand)

    def async_demand(self) -> spillway.AsyncDemand:
        return spillway.AsyncDemand(self.name, socket=self.producer_socket)

    def work(
        self,
        function: Any,
        contract: spillway.Contract | None = None,
        *,
        socket: str | None = None,
        concurrency: int | None = None,
        middleware: Any = None,
    ) -> spillway.Worker:
        """Runs a worker in this process."""
        worker = spillway.Worker(
            socket=socket or self.worker_socket, grace_seconds=0, middleware=middleware
        )
        worker.capability(self.name, contract, concurrency=concurrency)(function)
        stop = threading.Event()

        async def serve() -> None:
            serving = asyncio.create_task(worker.serve())
            await asyncio.to_thread(stop.wait)
            serving.cancel()
            await asyncio.wait([serving])

        thread = threading.Thread(target=asyncio.run, args=[serve()])
        thread.start()
        self.stack.callback(thread.join)
        self.stack.callback(stop.set)
        return worker

    def set_concurrency(self, concurrency: int) -> None:
        """Changes the Capability's manifest."""
        file, draft = self.folder / "resources.yaml", self.folder / "resources.draft"
        resources = [json.loads(text) for text in file.read_text().split("\n---\n")]
        for it in resources:
            if (it["kind"], it["metadata"]["name"]) == ("Capability", self.name):
                it["spec"]["concurrency"] = concurrency
        draft.write_text("\n---\n".join(map(json.dumps, resources)))
        draft.replace(file)

    def program(self, socket: str, source: str, without: str = "") -> subprocess.Popen[str]:
        """Runs a program that has `spillway`, `NAME` and `CONTRACT`, and lacks a module."""
        head = f"import spillway\nNAME = {self.name!r}\nCONTRACT = spillway.JsonContract(NAME)\n"
        if without:
            head = f"import sys\nsys.modules[{without!r}] = None\n{head}"
        # A child that multiprocessing spawns imports the program from its file.
        with NamedTemporaryFile("w", suffix=".py", dir=self.folder, delete=False) as file:
            file.write(head + dedent(source))
        process = subprocess.Popen(
            [sys.executable, "-u", file.name],
            env=os.environ | {"SPILLWAY_SOCKET": socket},
            stdout=subprocess.PIPE,
            text=True,
        )
        self.stack.enter_context(process)
        self.stack.callback(process.kill)
        return process

    def proxy(self, target: str) -> Proxy:
        proxy = Proxy(str(self.folder / f"{self.name}.sock"), target)
        self.stack.callback(proxy.close)
        return proxy

    def explain(self, handle: str) -> str:
        return subprocess.check_output(cli_command("explain", str(self.folder), handle), text=True)


def next_line(process: subprocess.Popen[str]) -> str:
    assert process.stdout is not None
    return process.stdout.readline().strip()
