"""The stream `Produce`.

An entry waits in the backlog until the window has space, and is pending until the sidecar responds.
Then the producer forgets it, unless it is watched: such an entry stays until its outcome arrives.
An add is watched only if the program wants its outcome. A later wait for a job makes an entry
that is sent as `watch`, and all waits for that job share it. Soon after its last wait was given
up, an entry is dropped with an `unwatch`, unless `on_outcome` or the option `watch` needs it.

When the stream ends, every entry returns to the backlog. One with a job id is then sent as `watch`.
A pending one is sent again as a repeat, which the queue recognises by the producer's id and the
entry's number. So no add is lost or duplicated.

A call, such as a lookup, may be repeated, so it is sent again on the next stream. Only a bulk call
with a `limit` fails instead. Calls have their own limit, separate from the window. A call's timeout
begins when it is first sent. Until then it fails only if the sidecar has responded to nothing for
as long as that timeout.
"""

import asyncio
import atexit
import inspect
import math
import queue
import re
import secrets
import threading
import time
import weakref
from collections import OrderedDict, deque
from collections.abc import Callable
from contextlib import suppress
from contextvars import Context
from typing import Any

from spillway._awaitables import await_in_thread
from spillway._errors import SpillwayError
from spillway._forks import daemon, leave_child
from spillway._stream import REMINDER_SECONDS, UNREACHABLE, Stream, log
from spillway._tenant_room import TenantUsage
from spillway.app.v1 import work_pb2 as pb
from spillway.app.v1.refusal_pb2 import Refusal

UNREACHABLE_LIMIT_SECONDS = 60.0
_PATIENCE_SECONDS = 5
_LINGER_SECONDS = 0.5
"""A watch outlasts its last wait by this time, so that polling with `timeout=0` gets an outcome."""
_MAX_PENDING_CALLS = 32
_CALL_SECONDS = 20.0
"""A sidecar gives up on an absent queue before this time."""
_SCAN_SECONDS = 40.0
"""Lists, bulk calls and reads of tenants get this long. PostgreSQL may scan for 15 s more."""
_NOT_REPEATED = (
    "The connection to the sidecar was lost during a call with a limit. It may have changed jobs, "
    "so a repeat could exceed the limit. Count the jobs, and call again."
)
_FLUSH_SECONDS = 2.0
"""At a close, adds and calls get this long for their responses, even without a grace."""
_DEFINITE_REFUSALS = (
    "QUEUE_FULL",
    "STORAGE_FULL",
    "IDEMPOTENCY_CONFLICT",
    "TENANT_ERASED",
    "PAYLOAD_TOO_LARGE",
    "INVALID_ARGUMENT",
)
"""A repeat with one of these codes was not added the first time either."""


class Entry:
    """One add or watch, from the call until its last event."""

    def __init__(self, add: pb.Add | None, size_bytes: int = 0, options: Any = None) -> None:
        self.add = add
        self.is_watched = add is None or not add.without_outcome
        # A close waits for a wanted outcome. One whose last wait was given up is not wanted.
        self.is_wanted = self.is_watched
        # The option `watch` promises the outcome to a handle, whether or not anybody waits.
        self.is_promised = add is not None and self.is_watched
        self.is_dropped = False
        self.goes_to_handler = self.is_abandoned = False
        # Only a test environment needs the options as they were given.
        self.options = options
        self.size_bytes = size_bytes
        self.number = 0
        self.waiting_since = time.monotonic()
        self.was_sent = False
        # Once a sidecar has accepted it, it waits for its outcome without a limit.
        self.is_accepted = False
        self.may_be_shared = add is not None and bool(
            add.options.idempotency_key or add.options.unique_key
        )
        self.is_schedule = add is not None and add.options.HasField("cron")
        self.id = ""
        self.end: pb.Outcome | SpillwayError | None = None
        self.waiters: list[threading.Event | asyncio.Future[None]] = []

    def is_answered(self) -> bool:
        return self.add is None

    def has_ended(self) -> bool:
        return self.end is not None


class Call(Entry):
    """One call, such as a lookup. It is waited for like an add."""

    def __init__(self, message: pb.Call, options: Any = None) -> None:
        super().__init__(None, options=options)
        self.message = message
        self.response: pb.Called | SpillwayError | None = None

    def has_ended(self) -> bool:
        return self.response is not None

    def timeout_error(self, responded_at: float) -> SpillwayError | None:
        """Returns the error of a call that has waited for too long, given the last response."""
        is_scan = self.message.WhichOneof("kind") in ("list", "bulk", "read_tenants")
        seconds = _SCAN_SECONDS if is_scan else _CALL_SECONDS
        since = self.waiting_since if self.was_sent else max(self.waiting_since, responded_at)
        if time.monotonic() - since < seconds:
            return None
        message = f"The sidecar has not responded to a call for {seconds:g} s."
        return SpillwayError(UNREACHABLE, message)


class Producer(Stream):
    """The adds of one Demand in one process. Every public method is safe in any thread.

    It closes when the process exits, or when its `owner` has been garbage-collected.
    """

    def __init__(
        self,
        socket: str,
        opening: pb.OpenProducer,
        *,
        owner: object,
        handler: Callable[[pb.Outcome], object] | None,
        context: Context,
        loop: asyncio.AbstractEventLoop | None,
    ) -> None:
        request = pb.ProduceRequest(commands=[pb.ProduceCommand(open=opening)])
        request.commands[0].open.producer_id = secrets.token_urlsafe(16)
        title = f"Demand {opening.demand}"
        super().__init__(title, socket, "Produce", pb.ProduceResponse, request.SerializeToString())
        self._owner, self._handler, self._context = weakref.ref(owner), handler, context
        # This loop awaits what the handler returns. It is the one that has last waited here.
        self._loop = loop
        self._outcomes: queue.SimpleQueue[pb.Outcome | None] = queue.SimpleQueue()
        self._handling = daemon(f"{title} on_outcome", self._handle_outcomes)
        self._last_number = 0
        self._entries: dict[int, Entry] = {}
        self._watched_by_id: dict[str, Entry] = {}
        # When a wait for each of these entries was last given up.
        self._left_at: dict[Entry, float] = {}
        self._settled = threading.Condition(self.lock)
        self._unanswered: OrderedDict[int, Entry] = OrderedDict()
        self._backlog: deque[Entry] = deque()
        # The unsent adds of each tenant that has its whole part of the window.
        self._set_aside: dict[str, deque[Entry]] = {}
        # The tenant and the size of each pending command, by its number.
        self._pending: dict[int, tuple[str, int]] = {}
        self._usage = TenantUsage()
        self._pending_bytes = 0
        self._unsent_calls: deque[Call] = deque()
        # A call that has timed out stays here, because the sidecar still counts it.
        self._sent_calls: dict[int, Call] = {}
        self._last_call = 0
        self._responded_at = -math.inf
        self._window = pb.ProducerOpened()
        self._down_since = time.monotonic()
        self._down_reason = f"The sidecar at {socket} does not respond."
        self._is_closed = False
        self._wakes: dict[asyncio.AbstractEventLoop, list[asyncio.Future[None]]] = {}
        if handler is not None:
            self._handling.start()
        self._thread.start()
        self._watchdog = daemon(title, self._watch_adds)
        self._watchdog.start()
        atexit.register(self.close)

    def add(self, entry: Entry) -> None:
        """Sends an add."""
        with self.lock:
            if self._is_closed:
                raise closed_error()
            entry.goes_to_handler = self._handler is not None and not entry.is_schedule
            self._unanswered[self._register(entry)] = entry
            self._backlog.append(entry)

    def watch(self, job_id: str, known: Entry | None) -> Entry:
        """Returns an entry that gets the outcome of the job. It is `known`, if that one does."""
        with self.lock:
            if known and (known.has_ended() or self._entries.get(known.number) is known):
                return known
            if (entry := self._watched_by_id.get(job_id)) is None:
                entry = Entry(None)
                entry.id = job_id
                self._begin_watch(entry)
            return entry

    def call(self, call: Call) -> None:
        """Sends a call."""
        with self.lock:
            if self._is_closed:
                raise closed_error()
            self._unsent_calls.append(call)
            self._sendable.notify()

    def abandon(self, entries: list[Entry]) -> None:
        """Cancels the jobs of a caller that will never have their handles.

        An add with an idempotency key or a unique key continues once it was sent. Its job may be
        that of an earlier add, or become that of a later one, such as the caller's own repeat.
        """
        with self.lock:
            # The last goes first, so that an unsent add does not take a cancelled job's space.
            for entry in reversed(entries):
                entry.is_promised = False
                self._leave(entry)
                if entry.has_ended() or (entry.was_sent and entry.may_be_shared):
                    continue
                entry.is_abandoned = True
                if entry.id:
                    self._unsent_calls.append(Call(pb.Call(cancel=entry.id)))
                elif not entry.was_sent:
                    self._end(entry, SpillwayError("CANCELLED", "The job was not sent."))
            self._sendable.notify()

    def wait(self, entry: Entry, is_done: Callable[[], bool], timeout: float | None) -> bool:
        """Blocks until the entry's next step, unless `is_done`. Returns False after `timeout`."""
        changed = threading.Event()
        with self.lock:
            if entry.is_dropped:
                self._begin_watch(entry)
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
            if entry.is_dropped:
                self._begin_watch(entry)
            if is_done():
                return
            self._loop = asyncio.get_running_loop()
            changed = self._loop.create_future()
            entry.waiters.append(changed)
        try:
            await changed
        except asyncio.CancelledError:
            self._forget(entry, changed)
            raise

    def close(self, grace_seconds: float = 0) -> None:
        if self.is_inherited():
            return
        atexit.unregister(self.close)
        deadline = time.monotonic() + grace_seconds
        with self.lock:
            self._is_closed = True
            self._settled.wait_for(self._has_all_responses, max(grace_seconds, _FLUSH_SECONDS))
            self._settled.wait_for(self._has_wanted_outcomes, deadline - time.monotonic())
            self._fail_calls(lambda _: closed_error())
            for entry in list(self._entries.values()):
                self._give_up(entry, closed_error())
        self._outcomes.put(None)
        if self._handler is not None and self._handling is not threading.current_thread():
            self._handling.join()
        with self.lock:
            self._stopping.set()
            self._sendable.notify()
        self._abort()
        self._thread.join(1)

    def retire(self) -> bool:
        """Ends the threads, unless they have work. The handles then behave as in a forked child."""
        with self.lock:
            is_awaited = any(entry.waiters for entry in self._entries.values())
            if self._handler is not None or is_awaited or not self._has_all_responses():
                return False
            self._is_closed = True
        self._abort()
        self._thread.join()
        self._watchdog.join()
        self._process = (0, 0)
        return True

    def _has_all_responses(self) -> bool:
        calls = (*self._unsent_calls, *self._sent_calls.values())
        return not self._unanswered and all(call.has_ended() for call in calls)

    def _unaccepted(self) -> list[Entry]:
        return [entry for entry in self._entries.values() if not entry.is_accepted]

    def _has_wanted_outcomes(self) -> bool:
        return not any(it.is_wanted or it.waiters for it in self._entries.values())

    def _register(self, entry: Entry) -> int:
        self._last_number = entry.number = self._last_number + 1
        self._entries[entry.number] = entry
        self._sendable.notify()
        return entry.number

    def _begin_watch(self, entry: Entry) -> None:
        """The entry is new, or was dropped between `watch` and the wait that follows it."""
        entry.is_dropped = False
        if self._is_closed:
            entry.end = closed_error()
        else:
            self._register(entry)
            self._watched_by_id[entry.id] = entry
            self._backlog.appendleft(entry)

    def _leave(self, entry: Entry) -> None:
        if not (entry.is_promised or entry.goes_to_handler):
            self._left_at[entry] = time.monotonic()

    def _drop_left_watches(self, now: float) -> None:
        due = [
            entry
            for entry, left_at in self._left_at.items()
            if entry.is_answered() and now - left_at >= _LINGER_SECONDS
        ]
        for entry in due:
            del self._left_at[entry]
            if entry.waiters or self._entries.pop(entry.number, None) is None:
                continue
            entry.is_dropped = True
            self._watched_by_id.pop(entry.id, None)
            watch = pb.Watch(number=entry.number, id=entry.id)
            self._send(pb.ProduceRequest(commands=[pb.ProduceCommand(unwatch=watch)]))
        if due:
            self._backlog = deque(it for it in self._backlog if not it.is_dropped)
            self._settled.notify_all()

    def _fill(self) -> bool:
        while self._unsent_calls and len(self._sent_calls) < _MAX_PENDING_CALLS:
            self._last_call += 1
            call = self._sent_calls[self._last_call] = self._unsent_calls.popleft()
            call.message.number = self._last_call
            if not call.was_sent:
                call.was_sent, call.waiting_since = True, time.monotonic()
            self._send(pb.ProduceRequest(commands=[pb.ProduceCommand(call=call.message)]))
        for tenant, line in list(self._set_aside.items()):
            self._send_from(line)
            if not line:
                del self._set_aside[tenant]
        self._send_from(self._backlog)
        return not self._stopping.is_set()

    def _send_from(self, backlog: deque[Entry]) -> None:
        while backlog and len(self._pending) < self._window.window_commands:
            if not backlog[0].has_ended() and not self._take(backlog[0], backlog):
                return
            backlog.popleft()

    def _take(self, entry: Entry, backlog: deque[Entry]) -> bool:
        """Sends a command, or sets it aside. Returns False if it must stay first in its backlog."""
        request = pb.ProduceRequest()
        tenant, size_bytes = "", 0
        if entry.add is None:
            request.commands.add(watch=pb.Watch(number=entry.number, id=entry.id))
        else:
            tenant, size_bytes = entry.add.options.tenant, entry.size_bytes
            # Adds leave one slot to watches, because they stay pending while the queue is full.
            free_slots = self._window.window_commands - len(self._pending) - 2
            free_bytes = self._window.window_bytes - self._pending_bytes - size_bytes
            if self._pending and free_slots < 0:
                return False
            if tenant and not entry.was_sent:
                line = self._set_aside.get(tenant)
                is_full = self._usage.is_full_for(tenant, size_bytes, free_slots, free_bytes)
                if line is backlog and is_full:
                    return False
                if line is not backlog and (line is not None or is_full):
                    self._set_aside.setdefault(tenant, deque()).append(entry)
                    return True
            if self._pending and free_bytes < 0:
                return False
            entry.add.number = entry.number
            entry.add.repeat = entry.was_sent
            entry.add.confirmed_through = next(iter(self._unanswered)) - 1
            if not entry.was_sent:
                # The time behind other adds of a long list is no reason for a warning.
                entry.was_sent, entry.waiting_since = True, time.monotonic()
            request.commands.add(add=entry.add)
        self._outbox.append(request.SerializeToString())
        self._pending[entry.number] = (tenant, size_bytes)
        self._pending_bytes += size_bytes
        self._usage.count(tenant, size_bytes, 1)
        return True

    def _receive(self, events: list[pb.ProduceEvent]) -> None:
        if not all(event.HasField("opened") for event in events):
            self._responded_at = time.monotonic()
        for event in events:
            match event.WhichOneof("kind"):
                case "opened":
                    self._is_open, self._window = True, event.opened
                case "added":
                    if entry := self._answered(event.added.number):
                        self._take_id(entry, event.added.id)
                case "refused":
                    if entry := self._answered(event.refused.number):
                        self._take_refusal(entry, event.refused)
                case "outcome":
                    self._take_outcome(event.outcome)
                case "called":
                    self._take_response(event.called)
        if self._is_closed:
            self._settled.notify_all()

    def _take_id(self, entry: Entry, job_id: str) -> None:
        entry.is_accepted = True
        if entry.is_answered():
            return  # A watch has its id already.
        entry.id = job_id
        self._step(entry)
        if entry.is_watched:
            self._watched_by_id[job_id] = entry
        else:
            del self._entries[entry.number]
        if entry.is_abandoned:
            self._unsent_calls.append(Call(pb.Call(cancel=job_id)))

    def _take_refusal(self, entry: Entry, sent: pb.AddRefused) -> None:
        error = _error_of(sent.refusal)
        is_first = entry.add is not None and not entry.add.repeat
        error.may_be_added = (
            error.code == "QUEUE_AWAY" if is_first else error.code not in _DEFINITE_REFUSALS
        )
        self._end(entry, error)

    def _take_outcome(self, outcome: pb.Outcome) -> None:
        if entry := self._entries.get(outcome.number):
            # A part of a message retains all of it, with the results of the other jobs.
            own = pb.Outcome()
            own.CopyFrom(outcome)
            self._end(entry, own)
            if entry.goes_to_handler:
                self._outcomes.put(outcome)

    def _take_response(self, sent: pb.Called) -> None:
        if call := self._sent_calls.pop(sent.number, None):
            call.response = _error_of(sent.refusal) if sent.HasField("refusal") else sent
            self._step(call)

    def _fail_calls(self, error_of: Callable[[Call], SpillwayError | None]) -> None:
        for call in (*self._sent_calls.values(), *self._unsent_calls):
            if not call.has_ended() and (error := error_of(call)):
                call.response = error
                self._step(call)
        self._unsent_calls = deque(it for it in self._unsent_calls if not it.has_ended())

    def _ended(self, error: SpillwayError, is_refusal: bool) -> None:
        if self._window.window_commands:
            self._down_since = time.monotonic()
        self._down_reason = error.message
        self._window, self._pending, self._pending_bytes = pb.ProducerOpened(), {}, 0
        self._usage, self._set_aside = TenantUsage(), {}
        for call in self._sent_calls.values():
            if call.message.bulk.HasField("limit") and not call.has_ended():
                call.response = SpillwayError(UNREACHABLE, _NOT_REPEATED)
                self._step(call)
        calls = (*self._sent_calls.values(), *self._unsent_calls)
        self._unsent_calls = deque(it for it in calls if not it.has_ended())
        self._sent_calls.clear()
        if is_refusal:
            self._fail_calls(lambda _: SpillwayError(error.code, error.message))
            # Only the queue can say whether it has an add that was sent, so that one waits.
            for entry in [it for it in self._unaccepted() if not it.was_sent]:
                self._end(entry, SpillwayError(error.code, error.message))
        # Watches go first, because adds can fill the window for as long as the queue is full.
        watches = [entry for entry in self._entries.values() if entry.is_answered()]
        # Repeats follow. Behind many adds of other tenants, one could outlast its receipt.
        adds = sorted(self._unanswered.values(), key=lambda it: not it.was_sent)
        self._backlog = deque([*watches, *adds])

    def _handle_outcomes(self) -> None:
        while self._handler and (outcome := self._outcomes.get()) and not self.is_inherited():
            self._context.copy().run(self._handle, self._handler, outcome)
            del outcome

    def _handle(self, handler: Callable[[pb.Outcome], object], outcome: pb.Outcome) -> None:
        try:
            if inspect.isawaitable(returned := handler(outcome)):
                await_in_thread(returned, self._loop)
        except BaseException as error:
            if self.is_inherited():
                leave_child(error)
            log.exception("on_outcome of the %s failed for job %s.", self.title, outcome.id)
        if self.is_inherited():
            leave_child(None)

    def _watch_adds(self) -> None:
        """Gives up adds that cannot reach the sidecar, warns of slow ones, and ends watches."""
        warn_at = 0.0
        while not self._stopping.wait(0.5) and not self.is_inherited():
            if self._owner() is None:
                return self.close()
            with self.lock:
                now = time.monotonic()
                for entry in [] if self._is_open else self._unaccepted():
                    since = max(entry.waiting_since, self._down_since)
                    if now - since >= UNREACHABLE_LIMIT_SECONDS:
                        self._give_up(entry, self._unreachable_error(entry))
                self._fail_calls(lambda it: it.timeout_error(self._responded_at))
                self._drop_left_watches(now)
                oldest = next(iter(self._unanswered.values()), None)
                reason = self._down_reason
                if self._is_open:
                    reason = "The queue may be full, with `overflow: Wait`. Run `spillway status`."
            if oldest and now >= max(warn_at, oldest.waiting_since + _PATIENCE_SECONDS):
                warn_at = now + REMINDER_SECONDS
                waited = now - oldest.waiting_since
                log.warning("An add to the %s has waited %.0f s. %s", self.title, waited, reason)

    def _unreachable_error(self, entry: Entry) -> SpillwayError:
        fate = f"The job {'may have been' if entry.was_sent else 'was not'} added. "
        return SpillwayError(
            UNREACHABLE,
            f"The sidecar could not be reached for {UNREACHABLE_LIMIT_SECONDS:g} s. "
            f"{'' if entry.id else fate}{self._down_reason}",
        )

    def _answered(self, number: int) -> Entry | None:
        tenant, size_bytes = self._pending.pop(number, ("", 0))
        self._pending_bytes -= size_bytes
        self._usage.count(tenant, size_bytes, -1)
        return self._entries.get(number)

    def _give_up(self, entry: Entry, error: SpillwayError) -> None:
        error.may_be_added = entry.was_sent
        self._end(entry, error)

    def _end(self, entry: Entry, end: pb.Outcome | SpillwayError) -> None:
        entry.end = end
        del self._entries[entry.number]
        self._watched_by_id.pop(entry.id, None)
        self._step(entry)
        if self._is_closed:
            self._settled.notify_all()

    def _step(self, entry: Entry) -> None:
        """The entry has got its id or its end. Wakes each event loop once for a whole batch."""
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
        if self.is_inherited():
            return
        with self.lock, suppress(ValueError):
            entry.waiters.remove(waiter)
            entry.is_wanted = entry.goes_to_handler
            self._leave(entry)
            self._settled.notify_all()


def _error_of(refusal: Refusal) -> SpillwayError:
    # The sidecar names the options as JSON does.
    message = re.sub(r"(?<=[a-z])Key\b", "_key", refusal.message)
    error = SpillwayError(refusal.code, message.replace("timeZone", "time_zone"))
    error.retry_after_seconds = refusal.retry_after_ms / 1000 or None
    error._is_early = refusal.is_early
    return error


def closed_error() -> SpillwayError:
    """The end of every add and handle of a closed Demand."""
    return SpillwayError("DEMAND_CLOSED", "The program closed the Demand before the response came.")
