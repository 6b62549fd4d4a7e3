"""One gRPC stream to the sidecar, which is opened again whenever it ends.

The protocol is in proto/spillway/app/v1/work.proto. Two threads serve a stream, so it works for
plain code and for any number of event loops, and a blocked event loop does not end it. One thread
reads events, and never writes, because a sidecar stops reading while its own writes are blocked.
The other sends all commands that have gathered since its last message. One lock guards all state,
also that of subclasses. A worker's function and `on_outcome` never run while it is held.

gevent may patch the standard library after this package was imported. So every lock, queue and
socket is looked up in its module, and is made in the process that uses it.
"""

import logging
import os
import random
import socket as sockets
import threading
import time
from abc import ABC, abstractmethod
from collections import deque
from contextlib import suppress
from typing import Any
from urllib.parse import unquote

from spillway import _forks
from spillway._contract import Contract
from spillway._errors import SpillwayError, check_option
from spillway._grpc import Call

log = logging.getLogger("spillway")

_MAX_MESSAGE_BYTES = 16 * 2**20
_MAX_MESSAGE_COMMANDS = 1_000
MAX_COMMAND_BYTES = _MAX_MESSAGE_BYTES - 64
"""Leaves space for the fields around a command."""

UNREACHABLE = "SIDECAR_UNREACHABLE"
REMINDER_SECONDS = 30
"""A warning whose cause lasts is repeated after this time."""

# A silent sidecar is pinged at this interval, and is given up after some of them.
_PING_SECONDS = 10.0
_MAX_PINGS = 3
_READ_BYTES = 65_536
# A program may have restored the default action of SIGPIPE, which ends the process.
SEND_FLAGS = getattr(sockets, "MSG_NOSIGNAL", 0)
# The gRPC statuses DEADLINE_EXCEEDED, INTERNAL and UNAVAILABLE.
_TRANSIENT_STATUSES = ("4", "13", "14")


def check_connection(name: object, contract: object, socket: object) -> None:
    """Refuses wrong arguments of a Demand or a Capability."""
    check_option("name", name, isinstance(name, str), "the name of a manifest")
    is_contract = isinstance(contract, Contract | None)
    check_option("contract", contract, is_contract, "a JsonContract or a ProtobufContract")
    check_option("socket", socket, isinstance(socket, str | os.PathLike | None), "a path")


def socket_path(given: str | None) -> str:
    """Returns the path of the sidecar's socket."""
    path = (given and os.fspath(given)) or os.environ.get("SPILLWAY_SOCKET")
    if not path:
        raise SpillwayError(
            "NOT_CONFIGURED",
            "SPILLWAY_SOCKET is not set, so this program has no sidecar. Start it with "
            "`spillway up` or in a pod with a sidecar, or pass `socket`.",
        )
    return path


class Stream(ABC):
    """Connects, batches and reconnects. Subclasses know the commands and events."""

    def __init__(self, title: str, socket: str, method: str, response: Any, opening: bytes) -> None:
        self.title = title
        self.lock = threading.Lock()
        # Wakes the sending thread.
        self._sendable = threading.Condition(self.lock)
        # Each entry is an encoded request. Protobuf reads several in a row as one request.
        self._outbox: deque[bytes] = deque()
        self._is_open = False
        self._stopping = threading.Event()
        self._socket = socket
        self._method = f"/spillway.app.v1.WorkService/{method}"
        self._decode = response.FromString
        self._opening = opening
        self._process = _forks.this_process()
        self._connection: sockets.socket | None = None
        self._thread = _forks.daemon(title, self._run)

    def is_inherited(self) -> bool:
        """Returns whether this is a forked child, which must not even take the lock."""
        return self._process != _forks.this_process()

    @abstractmethod
    def _receive(self, events: Any) -> None:
        """Handles the events of one message. Sets `_is_open` on `opened`."""

    @abstractmethod
    def _fill(self) -> bool:
        """Puts what is ready into the outbox. Returns False if nothing will follow."""

    @abstractmethod
    def _ended(self, error: SpillwayError, is_refusal: bool) -> None:
        """Resets what belonged to the stream. A refusal lasts until somebody corrects it."""

    def _send(self, request: Any) -> None:
        if self._is_open:
            self._outbox.append(request.SerializeToString())
            self._sendable.notify()

    def _abort(self) -> None:
        with self.lock:
            self._stopping.set()
            self._disconnect()

    def _disconnect(self) -> None:
        """Wakes both threads, if they wait for the socket."""
        if self._connection is not None:
            with suppress(OSError):
                self._connection.shutdown(sockets.SHUT_RDWR)
            self._connection = None

    def _run(self) -> None:
        longest_wait_seconds, warned_of, warned_at = 0.05, "", 0.0
        while not self._stopping.is_set() and not self.is_inherited():
            error, is_refusal = self._run_call()
            if self.is_inherited():
                return
            with self.lock:
                was_open, self._is_open = self._is_open, False
                self._outbox.clear()
                self._ended(error, is_refusal)
            if self._stopping.is_set():
                return
            if was_open and not is_refusal:
                longest_wait_seconds, warned_of = 0.05, ""
            if error.code != warned_of or time.monotonic() - warned_at > REMINDER_SECONDS:
                warned_of, warned_at = error.code, time.monotonic()
                log.warning("The %s is not connected, and keeps trying. %s", self.title, error)
            # Many programs can lose one sidecar. Without jitter they would all return at once.
            self._stopping.wait(random.uniform(0, longest_wait_seconds))
            longest_wait_seconds = min(2 * longest_wait_seconds, 2)

    def _run_call(self) -> tuple[SpillwayError, bool]:
        """Returns why the stream has ended, and whether the sidecar refused it."""
        call, reason = Call(self._method), "the stream has ended"
        call.send(self._opening)
        try:
            with sockets.socket(sockets.AF_UNIX) as connection:
                _forks.sockets.add(connection)
                try:
                    connection.settimeout(_PING_SECONDS)
                    connection.connect(self._socket)
                    self._exchange(call, connection)
                finally:
                    _forks.sockets.discard(connection)
        except Exception as error:
            reason = str(error) or type(error).__name__
        if (code := call.headers.get("spillway-code")) is None:
            return SpillwayError(UNREACHABLE, f"No sidecar at {self._socket}: {reason}"), False
        is_refusal = call.headers.get("grpc-status") not in _TRANSIENT_STATUSES
        return SpillwayError(code, unquote(call.headers.get("grpc-message", ""))), is_refusal

    def _exchange(self, call: Call, connection: sockets.socket) -> None:
        writer = _forks.daemon(self.title, self._write, call, connection)
        with self.lock:
            if self._stopping.is_set():
                return
            self._connection = connection
        try:
            writer.start()
            self._read(call, connection)
        finally:
            if not self.is_inherited():
                with self.lock:
                    call.has_ended = True
                    self._disconnect()
                    self._sendable.notify_all()
                # The writer must not use the socket's number after another file has got it.
                writer.join()

    def _read(self, call: Call, connection: sockets.socket) -> None:
        pings = 0
        while not call.has_ended:
            try:
                data = connection.recv(_READ_BYTES)
            except TimeoutError:
                if (pings := pings + 1) > _MAX_PINGS:
                    raise
                with self.lock:
                    call.ping()
                    self._sendable.notify()
                continue
            if not data:
                return
            pings = 0
            with self.lock:
                for message in call.receive(data):
                    self._receive(self._decode(message).events)
                    del message  # It may be large, and the next one may not come for long.
                self._sendable.notify()

    def _write(self, call: Call, connection: sockets.socket) -> None:
        try:
            while output := memoryview(self._next_output(call)):
                while output:
                    with suppress(TimeoutError):  # The reader decides when to give up.
                        output = output[connection.send(output, SEND_FLAGS) :]
                output.release()
        except OSError:
            pass  # The reader finds the end of the connection, after the sidecar's last events.
        except Exception:
            log.exception("The %s cannot encode a message, and ends its stream.", self.title)
            with self.lock:
                self._disconnect()

    def _next_output(self, call: Call) -> bytearray:
        """Waits for bytes to send. Returns none when the call has ended."""
        with self.lock:
            while not call.has_ended:
                if self._is_open and call.can_send():
                    goes_on = self._fill()
                    if self._outbox:
                        call.send(self._next_message())
                    elif not goes_on:
                        call.half_close()
                if output := call.take_output():
                    return output
                self._sendable.wait()
        return bytearray()

    def _next_message(self) -> bytes:
        batch = [self._outbox.popleft()]
        size_bytes = len(batch[0])
        while self._outbox and len(batch) < _MAX_MESSAGE_COMMANDS:
            if (size_bytes := size_bytes + len(self._outbox[0])) > _MAX_MESSAGE_BYTES:
                break
            batch.append(self._outbox.popleft())
        return b"".join(batch)
