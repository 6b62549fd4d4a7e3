"""Sends the hints of adds in transactions. sidecar/work/window/hints.ts explains them.

They have a `Produce` stream of their own, because such an add needs no sidecar, and its Demand need
not even select the pod. So this stream warns of nothing, and only a hint opens it. It has no thread
either: the caller writes to a socket that never blocks, and a hint that does not fit is dropped.
"""

import math
import socket as sockets
import threading
import time
import weakref
from collections.abc import Callable
from contextlib import suppress

from spillway import _forks
from spillway._grpc import Call
from spillway._stream import SEND_FLAGS
from spillway.app.v1 import work_pb2 as pb

# Source: runtime/pure/hint-rate.ts.
_MAX_HINTS_PER_SECOND = 64
_REOPEN_SECONDS = 1.0
"""The least time between the openings of two streams."""
_READ_BYTES = 4_096
_HINT = pb.ProduceRequest(commands=[pb.ProduceCommand(expect=pb.Expect())]).SerializeToString()


class HintStream:
    """The hints of one Demand in one process. It is safe in any thread."""

    def __init__(self, socket: str, demand: str) -> None:
        opening = pb.ProduceCommand(open=pb.OpenProducer(demand=demand))
        self._socket = socket
        self._opening = pb.ProduceRequest(commands=[opening]).SerializeToString()
        self._lock = threading.Lock()
        self._stream: tuple[sockets.socket, Call, Callable[[], object]] | None = None
        self._opened_at = -math.inf
        self._second = self._count = self._count_before = 0

    def send(self) -> None:
        """Sends a hint, or drops it. It neither waits for the sidecar nor raises."""
        with self._lock:
            now = time.monotonic()
            if not self._admits(now) or self._write(_HINT):
                return
            if now - self._opened_at >= _REOPEN_SECONDS:
                self._opened_at = now
                self._open()
                self._write(self._opening + _HINT)

    def close(self) -> None:
        with self._lock:
            self._disconnect()

    def _admits(self, now: float) -> bool:
        """Counts a hint. Returns False if this second or the one before has had too many."""
        if (second := math.floor(now)) != self._second:
            self._count_before = self._count if second == self._second + 1 else 0
            self._second, self._count = second, 0
        self._count += 1
        return max(self._count, self._count_before) <= _MAX_HINTS_PER_SECOND

    def _open(self) -> None:
        """If it cannot connect, the next write fails."""
        with suppress(OSError):
            connection = sockets.socket(sockets.AF_UNIX)
            _forks.sockets.add(connection)
            # A program need not close its Demand.
            release = weakref.finalize(self, _release, connection)
            self._stream = connection, Call("/spillway.app.v1.WorkService/Produce"), release
            connection.setblocking(False)
            connection.connect(self._socket)

    def _write(self, message: bytes) -> bool:
        """Returns whether all of it was sent. Otherwise the stream is over."""
        if self._stream is None:
            return False
        connection, call, _ = self._stream
        with suppress(Exception):
            with suppress(BlockingIOError):
                call.receive(connection.recv(_READ_BYTES))
            call.send(message)
            output = call.take_output()
            may_send = call.can_send() and not call.has_ended
            if may_send and connection.send(output, SEND_FLAGS) == len(output):
                return True
        self._disconnect()
        return False

    def _disconnect(self) -> None:
        if self._stream is not None:
            (_, _, release), self._stream = self._stream, None
            release()


def _release(connection: sockets.socket) -> None:
    _forks.sockets.discard(connection)
    with suppress(OSError):
        connection.close()
