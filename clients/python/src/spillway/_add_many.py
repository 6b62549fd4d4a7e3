"""One call of `add_many`: it reads requests only as fast as the queue accepts them."""

import asyncio
from collections import deque
from collections.abc import AsyncIterable, AsyncIterator, Callable, Iterable, Iterator
from typing import Any, cast

from spillway._errors import AcceptedAdd, AddManyError, FailedAdd, SpillwayError
from spillway._producer import Entry, Producer

# These are as large as a sidecar's window, which is not known before the stream is open.
_MAX_IN_FLIGHT = 1_000
_MAX_IN_FLIGHT_BYTES = 8 * 2**20


class ManyAdds[AnyHandle]:
    """Sends the requests, and yields each entry whose response the caller must wait for."""

    def __init__(
        self,
        producer: Producer,
        entry_of: Callable[[Any], Entry],
        handle_of: Callable[[Entry], AnyHandle],
    ) -> None:
        self.producer, self._entry_of, self._handle_of = producer, entry_of, handle_of
        self.handles: list[AnyHandle] = []
        self.read_count = 0
        self._in_flight: deque[tuple[int, Any, Entry]] = deque()
        self._in_flight_bytes = 0
        self._failed: dict[int, FailedAdd] = {}
        self._cause: Exception | None = None

    def send(self, requests: Iterable[Any]) -> Iterator[Entry]:
        iterator = iter(requests)
        try:
            for request in iterator:
                yield from self._send_one(request)
                if self._failed:
                    break
        except Exception as cause:
            self._cause = cause
        yield from self._drain()

    async def send_async(
        self, requests: Iterable[Any] | AsyncIterable[Any]
    ) -> AsyncIterator[Entry]:
        iterator = requests if isinstance(requests, AsyncIterable) else _as_async(iter(requests))
        try:
            async for request in iterator:
                for entry in self._send_one(request):
                    yield entry
                if self._failed:
                    break
                if self.read_count % 100 == 0:
                    await asyncio.sleep(0)  # A slow iterable never fills the window.
        except Exception as cause:
            self._cause = cause
        for entry in self._drain():
            yield entry

    def unanswered(self) -> list[Entry]:
        return [entry for _, _, entry in self._in_flight if not entry.is_answered()]

    def raise_if_failed(self) -> None:
        failed = [self._failed[index] for index in sorted(self._failed)]
        if failed:
            first = failed[0].error
        elif self._cause is not None:
            first = SpillwayError("ITERATION_FAILED", f"The iterable has raised {self._cause!r}.")
        else:
            return
        count = f"{len(self.handles)} of the {self.read_count} requests that were read are added."
        error = AddManyError(first.code, f"{count} {first.message}")
        indexes = (index for index in range(self.read_count) if index not in self._failed)
        error.added = list(map(AcceptedAdd, indexes, self.handles, strict=False))
        error.refused = [it for it in failed if not it.error.may_be_added]
        error.unknown = [it for it in failed if it.error.may_be_added]
        error.read_count = self.read_count
        error.retry_after_seconds = first.retry_after_seconds
        error.may_be_added = bool(error.added or error.unknown)
        raise error from self._cause or first

    def _send_one(self, request: Any) -> Iterator[Entry]:
        index, self.read_count = self.read_count, self.read_count + 1
        self._collect()
        try:
            if self._failed:
                raise SpillwayError("NOT_SENT", "It was not sent, because an earlier add failed.")
            self.producer.add(entry := self._entry_of(request))
        except SpillwayError as error:
            self._failed[index] = FailedAdd(index, request, error)
            return
        self._in_flight.append((index, request, entry))
        self._in_flight_bytes += entry.size_bytes
        self._collect()
        while (
            len(self._in_flight) >= _MAX_IN_FLIGHT or self._in_flight_bytes >= _MAX_IN_FLIGHT_BYTES
        ):
            yield self._in_flight[0][2]
            self._collect()

    def _drain(self) -> Iterator[Entry]:
        # The last response usually comes last, so the caller wakes only once.
        yield from reversed(self.unanswered())
        self._collect()

    def _collect(self) -> None:
        while self._in_flight and self._in_flight[0][2].is_answered():
            index, request, entry = self._in_flight.popleft()
            self._in_flight_bytes -= entry.size_bytes
            if entry.id:
                self.handles.append(self._handle_of(entry))
            else:
                self._failed[index] = FailedAdd(index, request, cast(SpillwayError, entry.end))


async def _as_async(values: Iterator[Any]) -> AsyncIterator[Any]:
    for value in values:
        yield value
