"""One gRPC stream to the sidecar, which is opened again whenever it ends.

The protocol is in proto/spillway/app/v1/work.proto. Two threads serve a stream, so it works for
plain code and for any number of event loops, and a blocked event loop does not end it. One thread
reads events. The other, which belongs to grpcio, sends all commands that have gathered since its
last message. One lock guards all state, also that of subclasses. A worker's function and
`on_outcome` never run while it is held.
"""

import logging
import os
import random
import threading
import time
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Iterator
from typing import Any

import grpc

from spillway._errors import SpillwayError

log = logging.getLogger("spillway")

_MAX_MESSAGE_BYTES = 16 * 2**20
_MAX_MESSAGE_COMMANDS = 1_000
MAX_COMMAND_BYTES = _MAX_MESSAGE_BYTES - 64
"""Leaves space for the fields around a command."""

UNREACHABLE = "SIDECAR_UNREACHABLE"
REMINDER_SECONDS = 30
"""A warning whose cause lasts is repeated after this time."""

_CHANNEL_OPTIONS = [
    # The default is the path of the socket, which Node refuses as a host name.
    ("grpc.default_authority", "localhost"),
    ("grpc.max_receive_message_length", _MAX_MESSAGE_BYTES),
    # Channels would otherwise share a connection and its backoff, which grows to 2 minutes.
    ("grpc.use_local_subchannel_pool", 1),
    # The client repeats commands itself. grpcio would retain a copy of each message for it.
    ("grpc.enable_retries", 0),
    # Pings notice a sidecar that hangs.
    ("grpc.keepalive_time_ms", 10_000),
    ("grpc.http2.ping_timeout_ms", 30_000),
    ("grpc.keepalive_timeout_ms", 30_000),
    ("grpc.http2.max_pings_without_data", 0),
]


def socket_path(given: str | None) -> str:
    """Returns the path of the sidecar's socket."""
    path = given or os.environ.get("SPILLWAY_SOCKET")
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
        self._generation = 0
        self._call: Any = None
        self._thread = threading.Thread(target=self._run, name=f"spillway {title}", daemon=True)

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
            call = self._call
        if call is not None:
            call.cancel()

    def _requests(self, generation: int) -> Iterator[bytes]:
        yield self._opening
        while True:
            with self.lock:
                while True:
                    if generation != self._generation:
                        return
                    goes_on = not self._is_open or self._fill()
                    if self._outbox:
                        break
                    if not goes_on:
                        return
                    self._sendable.wait()
                batch = [self._outbox.popleft()]
                size_bytes = len(batch[0])
                while self._outbox and size_bytes + len(self._outbox[0]) <= _MAX_MESSAGE_BYTES:
                    if len(batch) == _MAX_MESSAGE_COMMANDS:
                        break
                    batch.append(self._outbox.popleft())
                    size_bytes += len(batch[-1])
            yield b"".join(batch)

    def _run(self) -> None:
        longest_wait_seconds, warned_of, warned_at = 0.05, "", 0.0
        while not self._stopping.is_set():
            error, is_refusal = self._read_stream()
            with self.lock:
                was_open, self._is_open = self._is_open, False
                self._generation += 1
                self._outbox.clear()
                self._sendable.notify_all()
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

    def _read_stream(self) -> tuple[SpillwayError, bool]:
        """Returns why the stream has ended, and whether the sidecar refused it."""
        with grpc.insecure_channel(f"unix:{self._socket}", _CHANNEL_OPTIONS) as channel:
            method: Any = channel.stream_stream(self._method, response_deserializer=self._decode)
            call = method(self._requests(self._generation))
            with self.lock:
                self._call = call
                if self._stopping.is_set():
                    call.cancel()
            try:
                for response in call:
                    with self.lock:
                        self._receive(response.events)
                        self._sendable.notify()
            except grpc.RpcError:
                pass
            code = dict(call.trailing_metadata() or ()).get("spillway-code")
            if code is not None:
                is_refusal = call.code().name not in (
                    "UNAVAILABLE",
                    "INTERNAL",
                    "DEADLINE_EXCEEDED",
                )
                return SpillwayError(code, call.details()), is_refusal
            reason = call.details() or "the stream has ended"
            return SpillwayError(UNREACHABLE, f"No sidecar at {self._socket}: {reason}"), False
