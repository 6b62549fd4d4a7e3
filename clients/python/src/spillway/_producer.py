"""The stream `Produce`.

An entry waits in the backlog until the window has space, is pending until the sidecar answers, and
then has a ticket until its outcome arrives. When the stream ends, every entry returns to the
backlog. One with a ticket is then sent as `watch`. A pending one is sent again as a repeat, which
the queue recognises by the producer's id and the entry's number. So no add is lost or doubled.
"""

import asyncio
import secrets
import threading
import time
from collections import OrderedDict, deque
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

from spillway._errors import SpillwayError
from spillway._stream import REMINDER_SECONDS, UNREACHABLE, Stream, log
from spillway.app.v1 import work_pb2 as pb

UNREACHABLE_LIMIT_SECONDS = 60.0
_PATIENCE_SECONDS = 5


class Entry:
    """One add, from the call until its outcome."""

    def __init__(self, add: pb.Add | None, size_bytes: int) -> None:
        self.add = add
        self.size_bytes = size_bytes
        self.number = 0
        self.waiting_since = time.monotonic()
        self.was_sent = False
        self.is_cancelled = False
        self.ticket = ""
        self.end: pb.Outcome | SpillwayError | None = None
        self.waiters: list[threading.Event | asyncio.Future[None]] = []

    def is_answered(self) -> bool:
        return self.add is None

    def has_ended(self) -> bool:
        return self.end is not None


class Producer(Stream):
    """The adds of one Demand in one process. Every public method is safe in any thread."""

    def __init__(
        self, socket: str, opening: pb.OpenProducer, handler: Callable[[pb.Outcome], None] | None
    ) -> None:
        request = pb.ProduceRequest(commands=[pb.ProduceCommand(open=opening)])
        request.commands[0].open.producer_id = secrets.token_urlsafe(16)
        title = f"Demand {opening.demand}"
        super().__init__(title, socket, "Produce", pb.ProduceResponse, request.SerializeToString())
        self._is_named = bool(opening.name)
        self._handler = handler
        self._handling = ThreadPoolExecutor(1, f"spillway {title} on_outcome")
        self._last_number = 0
        self._entries: dict[int, Entry] = {}
        self._unanswered: OrderedDict[int, Entry] = OrderedDict()
        self._backlog: deque[Entry] = deque()
        # The size of each pending command, by its number.
        self._pending: dict[int, int] = {}
        self._pending_bytes = 0
        self._window = pb.ProducerOpened()
        self._down_since = time.monotonic()
        self._down_reason = f"The sidecar at {socket} does not respond."
        self._is_closed = False
        self._wakes: dict[asyncio.AbstractEventLoop, list[asyncio.Future[None]]] = {}
        self._thread.start()
        threading.Thread(target=self._watch_adds, name=f"spillway {title}", daemon=True).start()

    def add(self, entries: list[Entry]) -> None:
        with self.lock:
            if self._is_closed:
                raise closed_error()
            for entry in entries:
                self._last_number = entry.number = self._last_number + 1
                self._entries[entry.number] = self._unanswered[entry.number] = entry
            self._backlog += entries
            self._sendable.notify()

    def cancel(self, entry: Entry) -> None:
        """Cancels the item now, or as soon as it has a ticket on an open stream."""
        with self.lock:
            if entry.has_ended():
                return
            entry.is_cancelled = True
            if not entry.was_sent:
                self._end(entry, SpillwayError("CANCELLED", "The item was not sent."))
            elif entry.ticket:
                self._send(pb.ProduceRequest(commands=[{"cancel": entry.ticket}]))

    def wait(self, entry: Entry, is_done: Callable[[], bool], timeout: float | None) -> bool:
        """Blocks until the entry's next step, unless `is_done`. Returns False after `timeout`."""
        changed = threading.Event()
        with self.lock:
            if is_done():
                return True
            entry.waiters.append(changed)
        try:
            return changed.wait(timeout)
        finally:
            self._forget(entry, changed)

    async def wait_async(self, entry: Entry, is_done: Callable[[], bool]) -> None:
        """Waits for the entry's next step, unless `is_done`."""
        with self.lock:
            if is_done():
                return
            changed = asyncio.get_running_loop().create_future()
            entry.waiters.append(changed)
        try:
            await changed
        except asyncio.CancelledError:
            self._forget(entry, changed)
            raise

    def close(self, grace_seconds: float) -> None:
        deadline = time.monotonic() + grace_seconds
        with self.lock:
            self._is_closed = True
            entries = list(self._entries.values())
        for entry in entries:
            for is_done in (entry.is_answered, entry.has_ended):
                self.wait(entry, is_done, max(0, deadline - time.monotonic()))
        with self.lock:
            must_flush = self._is_named or any(it.is_cancelled for it in self._entries.values())
            for entry in list(self._entries.values()):
                self._end(entry, closed_error())
        self._handling.shutdown()
        with self.lock:
            self._stopping.set()
            self._sendable.notify()
        # The last cancels and acknowledgements get a moment to arrive.
        self._thread.join(1 if must_flush else 0)
        self._abort()
        self._thread.join(1)

    def _fill(self) -> bool:
        request = pb.ProduceRequest()
        while self._backlog and len(self._pending) < self._window.window_commands:
            entry = self._backlog[0]
            if entry.has_ended():
                self._backlog.popleft()
                continue
            size_bytes = 0 if entry.add is None else entry.size_bytes
            if self._pending and self._pending_bytes + size_bytes > self._window.window_bytes:
                break
            self._backlog.popleft()
            if entry.add is None:
                request.commands.add(watch=pb.Watch(number=entry.number, ticket=entry.ticket))
            else:
                entry.add.number = entry.number
                entry.add.repeat = entry.was_sent
                entry.add.confirmed_through = next(iter(self._unanswered)) - 1
                if not entry.was_sent:
                    # The time behind other adds of a long list is no reason for a warning.
                    entry.was_sent, entry.waiting_since = True, time.monotonic()
                request.commands.add(add=entry.add)
            self._outbox.append(request.SerializeToString())
            request.Clear()
            self._pending[entry.number] = size_bytes
            self._pending_bytes += size_bytes
        return not self._stopping.is_set()

    def _receive(self, events: list[pb.ProduceEvent]) -> None:
        for event in events:
            match event.WhichOneof("kind"):
                case "opened":
                    self._is_open, self._window = True, event.opened
                case "added":
                    if entry := self._answered(event.added.number):
                        entry.ticket = event.added.ticket
                        self._step(entry)
                        if entry.is_cancelled:
                            self._send(pb.ProduceRequest(commands=[{"cancel": entry.ticket}]))
                case "refused":
                    if entry := self._answered(event.refused.number):
                        refusal = event.refused.refusal
                        error = SpillwayError(refusal.code, refusal.message)
                        error.retry_after_seconds = refusal.retry_after_ms / 1000 or None
                        self._end(entry, error)
                case "outcome":
                    if entry := self._entries.get(event.outcome.number):
                        self._end(entry, event.outcome)
                    if self._handler is not None:
                        # It refuses after `close`, and while the interpreter exits.
                        with suppress(RuntimeError):
                            self._handling.submit(self._handle, self._handler, event.outcome)

    def _ended(self, error: SpillwayError, is_refusal: bool) -> None:
        if self._window.window_commands:
            self._down_since = time.monotonic()
        self._down_reason = error.message
        self._window, self._pending, self._pending_bytes = pb.ProducerOpened(), {}, 0
        if is_refusal:
            # Only the queue can say whether it has an add that was sent, so that one waits.
            for entry in [it for it in self._unanswered.values() if not it.was_sent]:
                self._end(entry, SpillwayError(error.code, error.message))
        # Watches go first, because adds can fill the window for as long as the queue is full.
        watches = [entry for entry in self._entries.values() if entry.ticket]
        self._backlog = deque([*watches, *self._unanswered.values()])

    def _handle(self, handler: Callable[[pb.Outcome], None], outcome: pb.Outcome) -> None:
        try:
            handler(outcome)
        except Exception:
            log.exception("on_outcome of the %s failed for item %s.", self.title, outcome.ticket)
            return
        if self._is_named:
            with self.lock:
                self._send(pb.ProduceRequest(commands=[{"acknowledge": outcome.ticket}]))

    def _watch_adds(self) -> None:
        """Gives up adds that cannot reach the sidecar, and warns of those that wait for long."""
        warn_at = 0.0
        while not self._stopping.wait(0.5):
            with self.lock:
                now = time.monotonic()
                for entry in [] if self._is_open else list(self._unanswered.values()):
                    since = max(entry.waiting_since, self._down_since)
                    if now - since >= UNREACHABLE_LIMIT_SECONDS:
                        self._end(entry, self._unreachable_error(entry))
                oldest = next(iter(self._unanswered.values()), None)
                reason = self._down_reason
                if self._is_open:
                    reason = "The queue may be full, with `overflow: Wait`. Run `spillway status`."
            if oldest and now >= max(warn_at, oldest.waiting_since + _PATIENCE_SECONDS):
                warn_at = now + REMINDER_SECONDS
                waited = now - oldest.waiting_since
                log.warning("An add to the %s has waited %.0f s. %s", self.title, waited, reason)

    def _unreachable_error(self, entry: Entry) -> SpillwayError:
        return SpillwayError(
            UNREACHABLE,
            f"The sidecar could not be reached for {UNREACHABLE_LIMIT_SECONDS:g} s. The item "
            f"{'may have been' if entry.was_sent else 'was not'} added. {self._down_reason}",
        )

    def _answered(self, number: int) -> Entry | None:
        self._pending_bytes -= self._pending.pop(number, 0)
        return self._entries.get(number)

    def _end(self, entry: Entry, end: pb.Outcome | SpillwayError) -> None:
        entry.end = end
        del self._entries[entry.number]
        self._step(entry)

    def _step(self, entry: Entry) -> None:
        """The entry has got its ticket or its end. Wakes each event loop once for a whole batch."""
        if entry.is_answered() and not entry.has_ended():
            return  # The response to a watch is no news.
        entry.add = None
        self._unanswered.pop(entry.number, None)
        for waiter in entry.waiters:
            if isinstance(waiter, threading.Event):
                waiter.set()
            elif (loop := waiter.get_loop()) in self._wakes:
                self._wakes[loop].append(waiter)
            else:
                with suppress(RuntimeError):  # The loop is closed.
                    loop.call_soon_threadsafe(self._wake, loop)
                    self._wakes[loop] = [waiter]
        entry.waiters.clear()

    def _wake(self, loop: asyncio.AbstractEventLoop) -> None:
        with self.lock:
            waiters = self._wakes.pop(loop)
        for waiter in waiters:
            if not waiter.done():
                waiter.set_result(None)

    def _forget(self, entry: Entry, waiter: threading.Event | asyncio.Future[None]) -> None:
        with self.lock, suppress(ValueError):
            entry.waiters.remove(waiter)


def closed_error() -> SpillwayError:
    """The end of every add and ticket of a closed Demand."""
    return SpillwayError("DEMAND_CLOSED", "The program closed the Demand before the outcome came.")
