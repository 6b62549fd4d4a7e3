"""What a producer uses: Demands, tickets and outcomes."""

import asyncio
import atexit
import re
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from datetime import datetime
from numbers import Integral
from typing import Any, ClassVar, Generic, Self, TypedDict, TypeVar, Unpack, cast

from spillway._contract import Contract, Request, Result
from spillway._errors import (
    AddManyError,
    SpillwayError,
    check_option,
    check_seconds,
    cut,
    decode_error,
    to_ms,
)
from spillway._forks import forked_error, is_loading_in_uwsgi, this_process
from spillway._producer import Entry, Lookup, Producer, closed_error
from spillway._stream import MAX_COMMAND_BYTES, check_connection, socket_path
from spillway._tracing import span
from spillway.app.v1 import work_pb2 as pb


class AddOptions(TypedDict, total=False):
    """The keyword arguments of `add` and `add_many`. None is the same as leaving one out.

    Each key works within one queue: by default that of the whole Demand, and with `Memory` or
    `Disk` that of this pod.
    """

    idempotency_key: str | None
    """Adds with the same key and request are one item. At most 256 characters."""
    ordering_key: str | None
    """Items with the same key run one at a time, in order. At most 256 characters."""
    fairness_key: str | None
    """Within a priority, keys such as tenants take turns. At most 256 characters."""
    unique_key: str | None
    """Replaces the request and delay of an item with this key that waits, also for a retry, and
    gets its ticket. If that item runs, one more may wait behind it. At most 256 characters."""
    priority: int | None
    """From 0 to 9, and 9 is the most urgent. Default: 4."""
    delay_seconds: float | None
    """The item does not start before this time has passed. At most 366 days."""
    run_at: datetime | None
    """Instead of a delay: when the item starts, with a time zone. A past time means at once."""
    deadline_seconds: float | None
    """The item ends with `DEADLINE_EXCEEDED` if it has no result by then. At most 7 days more
    than its delay."""
    traceparent: str | None
    """W3C trace context for the worker. Default: that of the current OpenTelemetry span."""


@dataclass(frozen=True)
class Outcome(Generic[Result]):
    """How an item ended.

    Attributes:
        ticket: The id of the item.
        run: 1, and one more each time that a dead item was tried again.
        provider: The pod or program that did the work, if it is known.
        error: Why there is no result. It is a `WorkerError` if it comes from the worker.
    """

    ticket: str
    run: int
    provider: str | None
    error: SpillwayError | None
    _value: Result | None = field(default=None, repr=False)

    def result(self) -> Result:
        """Returns the result, or raises `error`."""
        if self.error is not None:
            raise self.error
        return cast(Result, self._value)


@dataclass(frozen=True)
class ItemStatus(Generic[Result]):
    """An item at the moment of its lookup.

    Attributes:
        state: `ready` while it waits for a worker, `delayed` while it waits for its time, `leased`
            while it runs, and then `done`, `dead`, `cancelled` or `expired`.
        attempts: The attempts that have begun since it was added or last redriven.
        failed_attempts: How many of them have failed.
        progress: The last progress of the running attempt.
        outcome: None until the item has finished.
    """

    state: str
    attempts: int
    failed_attempts: int
    progress: str | None
    outcome: Outcome[Result] | None


def _read_outcome(sent: pb.Outcome, decode: Callable[[bytes], Result]) -> Outcome[Result]:
    value: Result | None = None
    error: SpillwayError | None = None
    match sent.WhichOneof("kind"):
        case "result":
            try:
                value = decode(sent.result)
            except Exception as cause:
                error = SpillwayError("INVALID_RESULT", f"The result cannot be read: {cause}.")
        case "error":
            error = decode_error(sent.error)
        case _:
            error = SpillwayError(sent.system.code, sent.system.message)
    return Outcome(sent.ticket, sent.run, sent.provider or None, error, value)


class _Ticket(Generic[Result]):
    def __init__(self, demand: "_Demand[Any, Result]", producer: Producer, entry: Entry) -> None:
        self._demand, self._producer, self._entry = demand, producer, entry

    @property
    def id(self) -> str:
        """Names the item, also in the HTTP interface and in `spillway explain`."""
        return self._entry.ticket

    def done(self) -> bool:
        """Returns whether the outcome has arrived."""
        return not self._is_open()

    def cancel(self) -> None:
        """Cancels the item, without waiting. If that came in time, it ends with `CANCELLED`."""
        if self._is_open():
            self._producer.cancel(self._entry)

    def _is_open(self) -> bool:
        """Returns whether the outcome is missing. A forked child then watches for it itself."""
        if not self._entry.has_ended() and self._producer.is_inherited():
            if self._demand._opening.name:
                advice = "Only one process can use a producer_name. Use the ticket there."
                raise forked_error("The ticket", advice)
            producer = self._demand._producer()
            with self._demand._lock():
                if self._producer is not producer:
                    entry = Entry(None, 0)
                    entry.ticket = self.id
                    producer.add([entry])
                    self._entry, self._producer = entry, producer
        return not self._entry.has_ended()

    def _outcome(self) -> Outcome[Result]:
        self._demand._after_call()
        end = self._entry.end
        if isinstance(end, pb.Outcome):
            return _read_outcome(end, self._demand._contract.decode_result)
        return Outcome(self.id, 0, None, end)


class Ticket(_Ticket[Result]):
    """An item that the queue has accepted. You need not wait for it."""

    def result(self, timeout: float | None = None) -> Result:
        """Waits for the result, for at most `timeout` seconds.

        By default, failed attempts are retried for about two hours.

        Raises:
            WorkerError: The worker rejected the item, or its last attempt failed.
            SpillwayError: For example `CANCELLED`, `DEADLINE_EXCEEDED` or `QUEUE_LOST`.
            TimeoutError: The item continues, and you can wait again.
        """
        return self.outcome(timeout).result()

    def outcome(self, timeout: float | None = None) -> Outcome[Result]:
        """Waits like `result`, but raises only `TimeoutError`."""
        is_valid = timeout is None or isinstance(timeout, int | float)
        check_option("timeout", timeout, is_valid, "a number of seconds, or None")
        if self._is_open() and not self._producer.wait(self._entry, self._entry.has_ended, timeout):
            raise TimeoutError(
                f"No outcome after {timeout} s. `spillway explain {self.id}` says why."
            )
        return self._outcome()


class AsyncTicket(_Ticket[Result]):
    """A `Ticket` for asyncio. Limit a wait with `asyncio.timeout`, which leaves the item alone."""

    async def result(self) -> Result:
        """Waits for the result. It raises what `Ticket.result` raises."""
        return (await self.outcome()).result()

    async def outcome(self) -> Outcome[Result]:
        """Waits for the end of the item, and does not raise its error."""
        if self._is_open():
            await self._producer.wait_async(self._entry, self._entry.has_ended)
        return self._outcome()


def _check_add_options(options: Mapping[str, object]) -> None:
    """Refuses what protobuf would refuse without a name. The sidecar checks the rest."""
    try:
        for name, value in options.items():
            if value is None:
                continue
            if name == "priority":
                is_whole = type(value) is not bool and isinstance(value, Integral)
                check_option(name, value, is_whole and value in range(10), "an int from 0 to 9")
            elif name.endswith("_key") or name == "traceparent":
                is_text = isinstance(value, str) and not _SURROGATE.search(value)
                check_option(name, value, is_text, "a string of valid Unicode")
    except ValueError as cause:
        raise SpillwayError("INVALID_ARGUMENT", f"An option is not valid: {cause}.") from None


def _pop_traceparent(options: AddOptions) -> str | None:
    if (traceparent := options.pop("traceparent", None)) is not None:
        _check_add_options({"traceparent": traceparent})
    return traceparent


_SURROGATE = re.compile("[\ud800-\udfff]")
_AnyTicket = TypeVar("_AnyTicket", bound=_Ticket[Any])


class _Demand(Generic[Request, Result]):
    _stand_in: ClassVar[Callable[["_Demand[Any, Any]"], Producer] | None] = None
    """Makes the producers while a test environment is open (testing.py)."""

    def __init__(
        self,
        name: str,
        contract: Contract[Request, Result],
        *,
        socket: str | None = None,
        on_outcome: Callable[[Outcome[Result]], object] | None = None,
        producer_name: str | None = None,
    ) -> None:
        """Connects at the first add, or at once if it has a `producer_name`.

        Args:
            name: The name of the Demand's manifest.
            contract: The same contract as in the manifest.
            socket: The path of the sidecar's socket. Default: `SPILLWAY_SOCKET`.
            on_outcome: Gets each outcome, one at a time, in a thread. If it is asynchronous, it
                runs in the event loop that uses an `AsyncDemand`, or else in one of its own.
            producer_name: With it, `on_outcome` also gets the outcomes for which it has not
                returned in an earlier process with this name. It may get one twice. Only one
                process at a time can use a name.
        """
        if producer_name and on_outcome is None:
            raise TypeError("producer_name needs on_outcome, which gets the outcomes")
        check_connection(name, contract, socket)
        check_option("on_outcome", on_outcome, not on_outcome or callable(on_outcome), "callable")
        is_name = isinstance(producer_name, str | None)
        check_option("producer_name", producer_name, is_name, "a string")
        self.name = name
        self._contract, self._socket, self._on_outcome = contract, socket, on_outcome
        self._opening = pb.OpenProducer(
            demand=name, contract=contract.description, name=producer_name
        )
        # Each process has its own (_forks.py).
        self._locks: dict[object, threading.Lock] = {}
        self._producers: dict[object, Producer] = {}
        self._is_closed = False
        if producer_name:
            self._producer()

    def _lock(self) -> threading.Lock:
        return self._locks.setdefault(this_process(), threading.Lock())

    def _producer(self) -> Producer:
        process = this_process()
        with self._lock():
            if self._is_closed:
                raise closed_error()
            if _Demand._stand_in is not None:
                return _Demand._stand_in(self)
            if process not in self._producers:
                handler, loop = None if self._on_outcome is None else self._handle, None
                with suppress(RuntimeError):  # No loop is running.
                    loop = asyncio.get_running_loop() if isinstance(self, AsyncDemand) else None
                socket = socket_path(self._socket)
                self._producers[process] = Producer(socket, self._opening, handler, loop)
                atexit.register(self._close, 0)
            return self._producers[process]

    def _after_call(self) -> None:
        """Leaves no thread behind if uWSGI is about to fork (_forks.py)."""
        if is_loading_in_uwsgi():
            with self._lock():
                if (producer := self._producers.get(this_process())) and producer.retire():
                    del self._producers[this_process()]

    def _handle(self, sent: pb.Outcome) -> object:
        assert self._on_outcome is not None
        return self._on_outcome(_read_outcome(sent, self._contract.decode_result))

    def _close(self, grace_seconds: float) -> None:
        check_seconds("grace_seconds", grace_seconds)
        with self._lock():
            self._is_closed = True
            producer = self._producers.pop(this_process(), None)
        atexit.unregister(self._close)
        if producer is not None:
            producer.close(grace_seconds)

    def _start_lookup(self, ticket: str) -> tuple[Producer, Lookup]:
        check_option("ticket", ticket, isinstance(ticket, str), "the id of a ticket")
        # Tickets come from visitors, and an oversized message would end the stream for all items.
        producer, lookup = self._producer(), Lookup(cut(ticket, 512))
        producer.look_up(lookup)
        return producer, lookup

    def _status(self, lookup: Lookup) -> ItemStatus[Result] | None:
        self._after_call()
        if not isinstance(item := lookup.response, pb.ItemStatus):
            if item is None or item.code in ("UNKNOWN_TICKET", "OUTCOME_DROPPED"):
                return None
            raise item
        decode = self._contract.decode_result
        outcome = _read_outcome(item.outcome, decode) if item.HasField("outcome") else None
        progress = item.progress or None
        return ItemStatus(item.state, item.attempts, item.failed_attempts, progress, outcome)

    @contextmanager
    def _adding(self, request: Request, options: AddOptions) -> Iterator[tuple[Producer, Entry]]:
        """Sends an add. The block waits for its response."""
        with span("send", self.name, _pop_traceparent(options)) as traced:
            entry = self._entry(request, options, traced.traceparent)
            with self._sending([entry]) as producer:
                yield producer, entry
            if not entry.ticket:
                raise cast(SpillwayError, entry.end)
            traced.ticket = entry.ticket

    @contextmanager
    def _adding_many(
        self,
        requests: Iterable[Request],
        each: Callable[[Request], AddOptions] | None,
        options: AddOptions,
        ticket_class: type[_AnyTicket],
    ) -> Iterator[list[_AnyTicket]]:
        """Sends adds. The block waits for their responses."""
        if isinstance(requests, str | Mapping):
            raise TypeError(f"requests must be a list of requests, not a {type(requests).__name__}")
        check_option("each", each, each is None or callable(each), "a function")
        with span("send", self.name, _pop_traceparent(options)) as traced:
            entries: list[Entry] = []
            for request in requests:
                own = options if each is None else options | each(request)
                try:
                    entry = self._entry(request, own, own.get("traceparent") or traced.traceparent)
                except SpillwayError as refusal:
                    entry = Entry(None, 0)
                    entry.end = refusal
                entries.append(entry)
            traced.batch_size = len(entries)
            with self._sending([it for it in entries if not it.has_ended()]) as producer:
                tickets = [ticket_class(self, producer, entry) for entry in entries]
                yield tickets
            if errors := [cast(SpillwayError, it.end) for it in entries if not it.ticket]:
                count = f"{len(errors)} of {len(entries)} items have no ticket."
                error = AddManyError(errors[0].code, f"{count} The first: {errors[0].message}")
                error.retry_after_seconds = errors[0].retry_after_seconds
                error.results = [it if it.id else it._entry.end for it in tickets]
                raise error

    @contextmanager
    def _sending(self, entries: list[Entry]) -> Iterator[Producer]:
        producer = self._producer()
        producer.add(entries)
        try:
            yield producer
        except BaseException:
            if not producer.is_inherited():
                producer.abandon(entries)
            raise
        self._after_call()

    def _entry(self, request: Request, options: AddOptions, traceparent: str | None) -> Entry:
        if unknown := options.keys() - AddOptions.__optional_keys__:
            raise TypeError(f"An add has no option {unknown.pop()!r}")
        try:
            payload = self._contract.encode_request(request)
        except Exception as cause:
            raise SpillwayError("INVALID_PAYLOAD", f"The item is not valid: {cause}.") from cause
        _check_add_options(options)
        try:
            delay, deadline = options.get("delay_seconds"), options.get("deadline_seconds")
            add = pb.Add(
                request=payload,
                idempotency_key=options.get("idempotency_key"),
                ordering_key=options.get("ordering_key"),
                fairness_key=options.get("fairness_key"),
                unique_key=options.get("unique_key"),
                priority=options.get("priority"),
                delay_ms=None if delay is None else to_ms("delay_seconds", delay, 366),
                run_at_epoch_ms=_epoch_ms(options.get("run_at")),
                deadline_ms=None if deadline is None else to_ms("deadline_seconds", deadline, 373),
                traceparent=traceparent,
            )
        except (TypeError, ValueError) as cause:
            raise SpillwayError("INVALID_ARGUMENT", f"An option is not valid: {cause}.") from cause
        if (size_bytes := add.ByteSize()) > MAX_COMMAND_BYTES:
            raise SpillwayError(
                "PAYLOAD_TOO_LARGE",
                f"The item has {size_bytes} bytes, but no Demand takes more than "
                f"{MAX_COMMAND_BYTES}. Send less, for example a link to the data.",
            )
        return Entry(add, len(payload), options if _Demand._stand_in else None)


def _epoch_ms(run_at: datetime | None) -> int | None:
    if run_at is None:
        return None
    if not isinstance(run_at, datetime) or run_at.utcoffset() is None or run_at.timestamp() < 0:
        raise ValueError(f"run_at is {run_at!r}. It must be a datetime with tzinfo, from 1970 on")
    return round(run_at.timestamp() * 1000)


class Demand(_Demand[Request, Result]):
    """Adds items from plain code. Create one for each Demand, and share it between threads."""

    def add(self, request: Request, **options: Unpack[AddOptions]) -> Ticket[Result]:
        """Adds an item, and returns when the queue has it, as durably as its Demand asks.

        If the call is interrupted, the item is cancelled. But one that was sent with an
        `idempotency_key` or a `unique_key` continues, because other adds may share it.

        Raises:
            SpillwayError: For example `QUEUE_FULL`, `INVALID_PAYLOAD` or `CONTRACT_MISMATCH`, or
                `SIDECAR_UNREACHABLE` after 60 s without a sidecar.
        """
        with self._adding(request, options) as (producer, entry):
            producer.wait(entry, entry.is_answered, None)
        return Ticket(self, producer, entry)

    def add_many(
        self,
        requests: Iterable[Request],
        *,
        each: Callable[[Request], AddOptions] | None = None,
        **options: Unpack[AddOptions],
    ) -> list[Ticket[Result]]:
        """Adds an item for each request, in order, and returns their tickets in that order.

        It is several times faster than a loop of `add`, because the items travel together. It is
        not a transaction: the queue accepts or refuses each item separately. If the call is
        interrupted, each item is treated as by `add`.

        Args:
            requests: Any number of them. All are read and encoded before the first is sent.
            each: Returns the options of one item, such as its `idempotency_key`. They override
                `options`.
            **options: For every item.

        Raises:
            AddManyError: At least one item has no ticket. Its `results` has the other tickets.
        """
        with self._adding_many(requests, each, options, Ticket) as tickets:
            # The last response usually comes last, so this thread wakes only once.
            for it in reversed(tickets):
                it._producer.wait(it._entry, it._entry.is_answered, None)
        return tickets

    def lookup(self, ticket: str) -> ItemStatus[Result] | None:
        """Reads an item of this Demand, whichever process or pod has added it, without waiting.

        Returns:
            None if the ticket is unknown, or its outcome is no longer retained.

        Raises:
            SpillwayError: For example `QUEUE_AWAY`, or `SIDECAR_UNREACHABLE` after 20 s.
        """
        producer, lookup = self._start_lookup(ticket)
        producer.wait(lookup, lookup.has_ended, None)
        return self._status(lookup)

    def close(self, grace_seconds: float = 0) -> None:
        """Waits up to `grace_seconds` for open outcomes, and disconnects.

        Unfinished items continue, but their tickets end with `DEMAND_CLOSED`. A program that
        exits need not call this.
        """
        self._close(grace_seconds)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class AsyncDemand(_Demand[Request, Result]):
    """Adds items from asyncio. It is not bound to one event loop."""

    async def add(self, request: Request, **options: Unpack[AddOptions]) -> AsyncTicket[Result]:
        """Adds an item like `Demand.add`. Cancelling this call interrupts it."""
        with self._adding(request, options) as (producer, entry):
            await producer.wait_async(entry, entry.is_answered)
        return AsyncTicket(self, producer, entry)

    async def add_many(
        self,
        requests: Iterable[Request],
        *,
        each: Callable[[Request], AddOptions] | None = None,
        **options: Unpack[AddOptions],
    ) -> list[AsyncTicket[Result]]:
        """Adds items like `Demand.add_many`. Cancelling this call interrupts it."""
        with self._adding_many(requests, each, options, AsyncTicket) as tickets:
            for it in reversed(tickets):
                await it._producer.wait_async(it._entry, it._entry.is_answered)
        return tickets

    async def lookup(self, ticket: str) -> ItemStatus[Result] | None:
        """Reads an item like `Demand.lookup`."""
        producer, lookup = self._start_lookup(ticket)
        await producer.wait_async(lookup, lookup.has_ended)
        return self._status(lookup)

    async def close(self, grace_seconds: float = 0) -> None:
        """Disconnects like `Demand.close`."""
        await asyncio.to_thread(self._close, grace_seconds)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()
