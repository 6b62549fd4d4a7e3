"""The hints of `add_in_transaction`. test/integration/postgres sends them to real sidecars."""

import asyncio
import os
import socket
import tempfile
import threading
from collections.abc import Iterator
from contextlib import suppress
from datetime import UTC, datetime
from types import SimpleNamespace
from unittest.mock import AsyncMock, MagicMock

import pytest

import spillway
from spillway import _hints
from spillway._add_options import AddOptions
from spillway.testing import Environment


class Sidecar:
    """Never responds, and reads only when a test counts. It also has the clock of the hints."""

    def __init__(self, listener: socket.socket) -> None:
        self.now = 100.0
        self._listener = listener
        self._received: dict[socket.socket, bytes] = {}

    def hints(self) -> list[int]:
        """Returns how many hints each connection has brought."""
        with suppress(BlockingIOError):
            while True:
                self._received[self._listener.accept()[0]] = b""
        for connection in self._received:
            with suppress(BlockingIOError):
                while data := connection.recv(65_536, socket.MSG_DONTWAIT):
                    self._received[connection] += data
        return [data.count(_hints._HINT) for data in self._received.values()]

    def cut(self) -> None:
        self.hints()
        while self._received:
            self._received.popitem()[0].close()


@pytest.fixture
def sidecar(monkeypatch: pytest.MonkeyPatch) -> Iterator[Sidecar]:
    with (
        tempfile.TemporaryDirectory(prefix="sw-") as folder,
        socket.create_server(f"{folder}/app.sock", family=socket.AF_UNIX) as listener,
    ):
        listener.setblocking(False)
        sidecar = Sidecar(listener)
        monkeypatch.setenv("SPILLWAY_SOCKET", listener.getsockname())
        monkeypatch.setattr(_hints, "time", SimpleNamespace(monotonic=lambda: sidecar.now))
        yield sidecar
        sidecar.cut()


CONNECTION = MagicMock(["cursor"])


def test_each_add_sends_a_hint_without_a_thread_unless_its_job_must_wait(sidecar: Sidecar) -> None:
    mails, threads = spillway.Demand("mails"), set(threading.enumerate())
    cases: list[AddOptions] = [
        {},
        {"delay_seconds": 0},
        {"delay_seconds": 1},
        {"run_at": datetime.now(UTC)},
        {"cron": "@daily", "unique_key": "daily"},
    ]
    for options in cases:
        mails.add_in_transaction(CONNECTION, "a", **options)
    assert sidecar.hints() == [2]
    assert set(threading.enumerate()) <= threads


def test_an_asynchronous_add_sends_a_hint(sidecar: Sidecar) -> None:
    connection = MagicMock(["cursor", "fetchval"], fetchval=AsyncMock())
    asyncio.run(spillway.AsyncDemand("mails").add_in_transaction(connection, "a"))
    assert sidecar.hints() == [1]


def test_a_closed_demand_and_the_test_mode_send_none(sidecar: Sidecar) -> None:
    with spillway.Demand("mails") as mails, Environment() as environment:
        environment.assume_commits = True
        mails.add_in_transaction(CONNECTION, "a")
    mails.add_in_transaction(CONNECTION, "a")
    assert sidecar.hints() == []


def test_a_flood_sends_64_hints_and_then_none_until_it_is_over(sidecar: Sidecar) -> None:
    mails = spillway.Demand("mails")
    for _ in range(300):
        mails.add_in_transaction(CONNECTION, "a")
        sidecar.now += 0.01
    assert sidecar.hints() == [64]
    sidecar.now += 2
    mails.add_in_transaction(CONNECTION, "a")
    assert sidecar.hints() == [65]


def test_the_hint_that_finds_its_stream_lost_opens_another_once_in_a_second(
    sidecar: Sidecar,
) -> None:
    mails = spillway.Demand("mails")
    mails.add_in_transaction(CONNECTION, "a")
    for seconds, hints in ((1, [1]), (0.5, []), (0.5, [1])):
        sidecar.cut()
        sidecar.now += seconds
        mails.add_in_transaction(CONNECTION, "a")
        assert sidecar.hints() == hints


def test_a_sidecar_that_reads_nothing_blocks_no_add(sidecar: Sidecar) -> None:
    mails = spillway.Demand("mails")
    # This many overflow the socket's buffer, or else the window of HTTP/2.
    for _ in range(8_000):
        mails._send_hint({})
        sidecar.now += 0.1
    assert len(sidecar.hints()) > 1


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_a_child_has_a_stream_of_its_own_although_the_lock_was_held(sidecar: Sidecar) -> None:
    mails = spillway.Demand("mails")
    mails.add_in_transaction(CONNECTION, "a")
    (inherited,) = mails._hint_streams.values()
    with inherited._lock:
        if (child := os.fork()) == 0:
            try:
                mails.add_in_transaction(CONNECTION, "a")
            finally:
                os._exit(0)
    os.waitpid(child, 0)
    mails.add_in_transaction(CONNECTION, "a")
    assert sidecar.hints() == [2, 1]
