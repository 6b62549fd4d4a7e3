"""What a producer uses: Demands, tickets and outcomes."""

import asyncio
import re
import threading
import time
from collections.abc import AsyncIterable, Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from contextvars import copy_context
from dataclasses import dataclass, field
from datetime import datetime
from numbers import Integral
from typing import Any, ClassVar, Generic, Self, TypedDict, TypeVar, Unpack, cast

from spillway._batch import Batch
from spillway._contract import Contract, JsonContract, Request, Result
from spillway._errors import (
    SpillwayError,
    check_option,
    check_seconds,
    cut,
    decode_error,
    to_ms,
)
from spillway._forks import forked_error, is_loading_in_uwsgi, this_process
from spillway._producer import Entry, Lookup, Producer, closed_error
from spillway._sql import STATEMENT, Connection, parameters_of, raising_refusals, ticket_of
from spillway._stream import MAX_COMMAND_BYTES, check_connection, socket_path
from spillway._tracing import Span, span
from spillway.app.v1 import work_pb2 as pb


class AddOptions(TypedDict, total=False):
    """The keyword arguments of an add. None is the same as leaving one out.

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
    watch: bool | None
    """Requests the outcome with the add, so it reaches the ticket even if the queue does not retain
    it for long enough. The sidecars need memory for that until the item ends. Default: False."""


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
    if error is not None:
        error.may_be_added = True
    return Outcome(sent.ticket, sent.run, sent.provider or None, error, value)


class _Ticket(Generic[Result]):
    def __init__(
        self,
        demand: "_Demand[Any, Result]",
        producer: Producer | None,
        id: str,
        entry: Entry | None = None,
    ) -> None:
        self._demand, self._own_producer, self._id = demand, producer, id
        self._entry = entry if entry and entry.is_watched else None

    @property
    def _producer(self) -> Producer:
        """An item that was added in a transaction has needed no sidecar so far."""
        if self._own_producer is None:
            self._own_producer = self._demand._producer()
        return self._own_producer

    @property
    def id(self) -> str:
        """Names the item at every pod, also in the HTTP interface and in `spillway explain`."""
        return self._id

    def _has_outcome(self) -> bool:
        return self._entry is not None and isinstance(self._entry.end, pb.Outcome)

    def _watch(self) -> Entry:
        """Returns the entry that gets the outcome. A forked child watches on its own stream."""
        if self._entry and self._entry.has_ended():
            return self._entry
        if self._producer.is_inherited():
            if self._demand._opening.name:
                advice = "Only one process can use a producer_name. Use the ticket there."
                raise forked_error("The ticket", advice)
            self._own_producer = None
        self._entry = entry = self._producer.watch(self.id, self._entry)
        return entry

    def _outcome(self, entry: Entry) -> Outcome[Result]:
        self._demand._after_call()
        if isinstance(entry.end, pb.Outcome):
            return _read_outcome(entry.end, self._demand._contract.decode_result)
        return Outcome(self.id, 0, None, entry.end)


class Ticket(_Ticket[Result]):
    """An item that the queue has accepted. Nobody watches it until you ask for its outcome."""

    def result(self, timeout: float | None = None) -> Result:
        """Waits for the result, for at most `timeout` seconds.

        By default, failed attempts are retried for about two hours.

        Raises:
            WorkerError: The worker rejected the item, or its last attempt failed.
            SpillwayError: For example `CANCELLED`, `DEADLINE_EXCEEDED` or `QUEUE_LOST`. It is
                `OUTCOME_DROPPED` if the first wait began after the Demand's `retention`.
            TimeoutError: The item continues, and you can wait again.
        """
        return self.outcome(timeout).result()

    def outcome(self, timeout: float | None = None) -> Outcome[Result]:
        """Waits like `result`, but raises only `TimeoutError`."""
        _check_timeout(timeout)
        entry = self._watch()
        if not (entry.has_ended() or self._producer.wait(entry, entry.has_ended, timeout)):
            raise TimeoutError(f"No outcome came in time. `spillway explain {self.id}` says why.")
        return self._outcome(entry)

    def done(self) -> bool:
        """Returns whether the item has ended. It asks the queue, and raises like `lookup`."""
        return self._has_outcome() or _has_ended(self._demand._ask(self.id))

    def cancel(self) -> bool:
        """Cancels the item like `Demand.cancel`."""
        return _is_cancelled(self._demand._ask(self.id, cancels=True))


class AsyncTicket(_Ticket[Result]):
    """A `Ticket` for asyncio. Limit a wait with `asyncio.timeout`, which leaves the item alone."""

    async def result(self) -> Result:
        """Waits for the result. It raises what `Ticket.result` raises."""
        return (await self.outcome()).result()

    async def outcome(self) -> Outcome[Result]:
        """Waits for the end of the item, and does not raise its error."""
        if not (entry := self._watch()).has_ended():
            await self._producer.wait_async(entry, entry.has_ended)
        return self._outcome(entry)

    async def done(self) -> bool:
        """Returns whether the item has ended, like `Ticket.done`."""
        return self._has_outcome() or _has_ended(await self._demand._ask_async(self.id))

    async def cancel(self) -> bool:
        """Cancels the item like `Demand.cancel`."""
        return _is_cancelled(await self._demand._ask_async(self.id, cancels=True))


def _item_of(lookup: Lookup, *absent_codes: str) -> pb.ItemStatus | None:
    """Returns None for a refusal with one of the codes, and raises any other."""
    if not isinstance(lookup.response, SpillwayError):
        return lookup.response
    if lookup.response.code in absent_codes:
        return None
    raise lookup.response


def _has_ended(lookup: Lookup) -> bool:
    item = _item_of(lookup, "UNKNOWN_TICKET", "OUTCOME_DROPPED", "QUEUE_LOST")
    return item is None or item.HasField("outcome")


def _is_cancelled(lookup: Lookup) -> bool:
    return _item_of(lookup, "ALREADY_ENDED", "OUTCOME_DROPPED") is not None


def _safe_id(id: str) -> str:
    """Ids come from visitors, and an overlong one would end the stream for all items."""
    check_option("id", id, isinstance(id, str), "the id of a ticket")
    return cut(id, 512)


def _check_timeout(timeout: float | None) -> None:
    is_valid = timeout is None or isinstance(timeout, int | float)
    check_option("timeout", timeout, is_valid, "a number of seconds, or None")


def _check_add_options(options: Mapping[str, object]) -> None:
    """Refuses what protobuf would refuse without a name. The sidecar checks the rest."""
    if unknown := options.keys() - AddOptions.__optional_keys__:
        raise TypeError(f"An add has no option {unknown.pop()!r}")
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
            elif name == "watch":
                check_option(name, value, isinstance(value, bool), "True or False")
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
        contract: Contract[Request, Result] | None = None,
        *,
        socket: str | None = None,
        on_outcome: Callable[[Outcome[Result]], object] | None = None,
        producer_name: str | None = None,
    ) -> None:
        """Connects at its first use, or at once if it has a `producer_name`.

        Args:
            name: The name of the Demand's manifest.
            contract: The same contract as in the manifest. Default: `JsonContract(name)`.
            socket: The path of the sidecar's socket. Default: `SPILLWAY_SOCKET`.
            on_outcome: Gets the outcome of each add, one at a time, in a thread, and in a fresh
                copy of the present `contextvars`. If it is asynchronous, it runs in the event loop
                that uses an `AsyncDemand`, or else in one of its own.
            producer_name: With it, `on_outcome` also gets the outcomes for which it has not
                returned in an earlier process with this name. It may get one twice. Only one
                process at a time can use a name.
        """
        if producer_name and on_outcome is None:
            raise TypeError("producer_name needs on_outcome, which gets the outcomes")
        check_connection(name, contract, socket)
        contract = contract or JsonContract(name)
        check_option("on_outcome", on_outcome, not on_outcome or callable(on_outcome), "callable")
        is_name = isinstance(producer_name, str | None)
        check_option("producer_name", producer_name, is_name, "a string")
        self.name = name
        self._contract, self._socket, self._on_outcome = contract, socket, on_outcome
        self._context = copy_context()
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
                self._producers[process] = Producer(
                    socket,
                    self._opening,
                    owner=self,
                    handler=handler,
                    context=self._context,
                    loop=loop,
                )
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
        if producer is not None:
            producer.close(grace_seconds)

    def _ask(self, id: str, *, cancels: bool = False) -> Lookup:
        producer, lookup = self._producer(), Lookup(_safe_id(id), cancels=cancels)
        producer.look_up(lookup)
        producer.wait(lookup, lookup.has_ended, None)
        self._after_call()
        return lookup

    async def _ask_async(self, id: str, *, cancels: bool = False) -> Lookup:
        producer, lookup = self._producer(), Lookup(_safe_id(id), cancels=cancels)
        producer.look_up(lookup)
        await producer.wait_async(lookup, lookup.has_ended)
        self._after_call()
        return lookup

    def _status(self, lookup: Lookup) -> ItemStatus[Result] | None:
        if (item := _item_of(lookup, "UNKNOWN_TICKET", "OUTCOME_DROPPED")) is None:
            return None
        decode = self._contract.decode_result
        outcome = _read_outcome(item.outcome, decode) if item.HasField("outcome") else None
        progress = item.progress or None
        return ItemStatus(item.state, item.attempts, item.failed_attempts, progress, outcome)

    @contextmanager
    def _adding(self, request: Request, options: AddOptions) -> Iterator[tuple[Producer, Entry]]:
        """Sends an add. The block waits for its response."""
        with span("send", self.name, _pop_traceparent(options)) as traced:
            entry = self._entry(request, options, traced.traceparent)
            producer = self._producer()
            with self._sending(producer, lambda: [entry]):
                producer.add(entry)
                yield producer, entry
            if not entry.ticket:
                raise cast(SpillwayError, entry.end)
            traced.ticket = entry.ticket

    @contextmanager
    def _adding_row(
        self, connection: Connection, request: Request, options: AddOptions
    ) -> Iterator[tuple[list[Any], Span]]:
        """The block runs the statement with these parameters, unless the span has a ticket."""
        with span("send", self.name, _pop_traceparent(options)) as traced, raising_refusals():
            entry = self._entry(request, options, traced.traceparent)
            parameters = parameters_of(connection, self.name, request, cast(pb.Add, entry.add))
            if _Demand._stand_in is not None:
                self._producer().add(entry)
                traced.ticket = entry.ticket
            yield parameters, traced

    @contextmanager
    def _adding_many(
        self,
        requests: object,
        each: Callable[[Request], AddOptions] | None,
        options: AddOptions,
        ticket_class: type[_AnyTicket],
    ) -> Iterator[Batch[_AnyTicket]]:
        """Makes a batch. The block sends it, and waits for its responses."""
        if isinstance(requests, str | Mapping):
            raise TypeError(f"requests must be a list of requests, not a {type(requests).__name__}")
        check_option("each", each, each is None or callable(each), "a function")
        _check_add_options(options)
        for key in ("idempotency_key", "unique_key"):
            if options.get(key) is not None:
                raise ValueError(f"One {key} would merge all items. Let `each` return one for each")

        def entry_of(request: Request) -> Entry:
            try:
                own = options if each is None else options | each(request)
                return self._entry(request, own, own.get("traceparent") or traced.traceparent)
            except SpillwayError:
                raise
            except Exception as cause:
                message = f"`each` has returned no valid options: {cause!r}."
                raise SpillwayError("ITERATION_FAILED", message) from cause

        with span("send", self.name, _pop_traceparent(options)) as traced:
            producer = self._producer()
            batch = Batch(
                producer, entry_of, lambda it: ticket_class(self, producer, it.ticket, it)
            )
            with self._sending(producer, batch.unanswered):
                yield batch
            traced.batch_size = batch.read_count
            batch.raise_if_failed()

    @contextmanager
    def _sending(self, producer: Producer, entries: Callable[[], list[Entry]]) -> Iterator[None]:
        """Abandons the entries if the block is interrupted."""
        try:
            yield
        except BaseException:
            if not producer.is_inherited():
                producer.abandon(entries())
            raise
        self._after_call()

    def _entry(self, request: Request, options: AddOptions, traceparent: str | None) -> Entry:
        _check_add_options(options)
        try:
            payload = self._contract.encode_request(request)
        except Exception as cause:
            raise SpillwayError("INVALID_PAYLOAD", f"The item is not valid: {cause}.") from cause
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
                without_outcome=not (options.get("watch") or self._on_outcome),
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
                `SIDECAR_UNREACHABLE` after 60 s without a sidecar. If its `may_be_added` is
                True, the queue may have the item all the same.
        """
        with self._adding(request, options) as (producer, entry):
            producer.wait(entry, entry.is_answered, None)
        return Ticket(self, producer, entry.ticket, entry)

    def add_in_transaction(
        self, connection: Connection, request: Request, **options: Unpack[AddOptions]
    ) -> Ticket[Result]:
        """Adds an item as a part of the program's own transaction.

        It runs if that commits, and never if that rolls back. The Demand must have `durability:
        Postgres`, on the same database. The call needs no sidecar. The ticket is unknown until the
        commit, and `on_outcome` does not get the outcome.

        Args:
            connection: One of psycopg 3, or `django.db.connection`.
            request: As for `add`.
            **options: Those of `add`, except for `unique_key`.

        Raises:
            SpillwayError: For example `UNKNOWN_DEMAND` or `IDEMPOTENCY_CONFLICT`. Roll back then.
                The other errors of the driver are raised as they are.
        """
        with self._adding_row(connection, request, options) as (parameters, traced):
            if traced.ticket is None:
                with connection.cursor() as cursor:
                    cursor.execute(STATEMENT, parameters)
                    traced.ticket = ticket_of(cursor.fetchone())
        return Ticket(self, None, traced.ticket)

    def add_and_wait(
        self, request: Request, *, timeout: float | None = None, **options: Unpack[AddOptions]
    ) -> Result:
        """Adds an item and returns its result. It raises what `add` and `Ticket.result` raise.

        Raises:
            TimeoutError: `timeout` seconds have passed. If the queue had accepted the item by
                then, it continues. Otherwise it is treated as that of an interrupted `add`.
        """
        _check_timeout(timeout)
        began_at, options["watch"] = time.monotonic(), True
        with self._adding(request, options) as (producer, entry):
            if not producer.wait(entry, entry.is_answered, timeout):
                raise TimeoutError(f"The queue has not accepted the item within {timeout} s.")
        left = timeout and max(0, began_at + timeout - time.monotonic())
        return Ticket(self, producer, entry.ticket, entry).result(left)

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
        interrupted, the accepted items continue, and those in flight are treated as by `add`.

        Args:
            requests: Any iterable. It is read at most 1,000 items or 8 MiB ahead of the queue.
            each: Returns the options of one item, such as its `idempotency_key`. They override
                `options`.
            **options: For every item.

        Raises:
            AddManyError: An add has failed, or the iterable has raised. The call has stopped
                reading and has waited for the adds in flight. The error lists every request.
        """
        with self._adding_many(requests, each, options, Ticket) as batch:
            for entry in batch.send(requests):
                batch.producer.wait(entry, entry.is_answered, None)
        return batch.tickets

    def result(self, id: str, timeout: float | None = None) -> Result:
        """Waits like `Ticket.result` for an item of this Demand, whichever pod has added it.

        Raises:
            SpillwayError: Also `UNKNOWN_TICKET`, for any text that is not such an item's id.
        """
        return Ticket(self, self._producer(), _safe_id(id)).result(timeout)

    def cancel(self, id: str) -> bool:
        """Cancels an item of this Demand, whichever process or pod has added it.

        Returns:
            True if the item is now cancelled, and False if it had ended in another way.

        Raises:
            SpillwayError: `UNKNOWN_TICKET`, or what `lookup` raises.
        """
        return _is_cancelled(self._ask(id, cancels=True))

    def lookup(self, id: str) -> ItemStatus[Result] | None:
        """Reads an item of this Demand, whichever process or pod has added it, without waiting.

        Returns:
            None if the ticket is unknown, or its outcome is no longer retained.

        Raises:
            SpillwayError: For example `QUEUE_AWAY`, or `SIDECAR_UNREACHABLE` after 20 s.
        """
        return self._status(self._ask(id))

    def close(self, grace_seconds: float = 0) -> None:
        """Waits up to `grace_seconds` for the outcomes that somebody wants, and disconnects.

        Those are the outcomes for `on_outcome`, of adds with `watch`, and of running waits. Adds
        in flight get at least 2 s. Unfinished items continue, but waits for them end with
        `DEMAND_CLOSED`. A program that exits need not call this.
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
        return AsyncTicket(self, producer, entry.ticket, entry)

    async def add_in_transaction(
        self, connection: Connection, request: Request, **options: Unpack[AddOptions]
    ) -> AsyncTicket[Result]:
        """Adds an item like `Demand.add_in_transaction`, on an `AsyncConnection` of psycopg 3."""
        with self._adding_row(connection, request, options) as (parameters, traced):
            if traced.ticket is None:
                async with connection.cursor() as cursor:
                    await cursor.execute(STATEMENT, parameters)
                    traced.ticket = ticket_of(await cursor.fetchone())
        return AsyncTicket(self, None, traced.ticket)

    async def add_and_wait(self, request: Request, **options: Unpack[AddOptions]) -> Result:
        """Adds an item and returns its result. Limit the call with `asyncio.timeout`."""
        options["watch"] = True
        return await (await self.add(request, **options)).result()

    async def add_many(
        self,
        requests: Iterable[Request] | AsyncIterable[Request],
        *,
        each: Callable[[Request], AddOptions] | None = None,
        **options: Unpack[AddOptions],
    ) -> list[AsyncTicket[Result]]:
        """Adds items like `Demand.add_many`, also from an asynchronous iterable."""
        with self._adding_many(requests, each, options, AsyncTicket) as batch:
            async for entry in batch.send_async(requests):
                await batch.producer.wait_async(entry, entry.is_answered)
        return batch.tickets

    async def result(self, id: str) -> Result:
        """Waits like `Demand.result`. Limit the wait with `asyncio.timeout`."""
        return await AsyncTicket(self, self._producer(), _safe_id(id)).result()

    async def cancel(self, id: str) -> bool:
        """Cancels an item like `Demand.cancel`."""
        return _is_cancelled(await self._ask_async(id, cancels=True))

    async def lookup(self, id: str) -> ItemStatus[Result] | None:
        """Reads an item like `Demand.lookup`."""
        return self._status(await self._ask_async(id))

    async def close(self, grace_seconds: float = 0) -> None:
        """Disconnects like `Demand.close`."""
        await asyncio.to_thread(self._close, grace_seconds)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()
