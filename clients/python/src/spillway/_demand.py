"""The producer's API: Demands and job handles."""

import asyncio
import builtins
import threading
import time
from collections.abc import AsyncIterable, Callable, Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from contextvars import copy_context
from typing import Any, ClassVar, Self, Unpack, cast

from spillway._add_many import ManyAdds
from spillway._add_options import (
    NO_RESULT,
    AddOptions,
    check_add_options,
    encode_add,
    send_span,
)
from spillway._admin import Admin, JobFilter, OnProgress
from spillway._awaitables import await_future
from spillway._connections import Connection, select_id, select_id_async
from spillway._contract import Contract, JsonContract
from spillway._errors import SpillwayError, check_option, check_seconds, cut
from spillway._flows import Flow, Wait, run, run_async
from spillway._forks import is_loading_in_uwsgi, this_process
from spillway._hints import HintStream
from spillway._jobs import (
    BatchStatus,
    BulkResult,
    JobCounts,
    JobPage,
    JobStatus,
    Outcome,
    RedriveResult,
    read_outcome,
    read_status,
)
from spillway._producer import Call, Entry, Producer, closed_error
from spillway._sql import STATEMENT, parameters_of, raising_refusals
from spillway._stream import MAX_COMMAND_BYTES, check_connection, socket_path
from spillway._tenants import AsyncTenant, Tenant, TenantPage, list_tenants
from spillway._tracing import Span
from spillway.app.v1 import work_pb2 as pb


class _JobHandle[Result = Any]:
    def __init__(
        self,
        demand: _Demand[Any, Result],
        producer: Producer | None,
        id: str,
        entry: Entry | None = None,
        *,
        is_schedule: bool = False,
    ) -> None:
        """Only a Demand makes a handle. @private."""
        self._demand, self._own_producer, self._id = demand, producer, id
        self._entry = entry if entry and entry.is_watched else None
        self._is_schedule = entry.is_schedule if entry else is_schedule

    @property
    def _producer(self) -> Producer:
        """A job that was added in a transaction has needed no sidecar so far."""
        if self._own_producer is None:
            self._own_producer = self._demand._producer()
        return self._own_producer

    @property
    def id(self) -> str:
        """Names the job at every pod, also in the HTTP interface and in `spillway explain`."""
        return self._id

    def _has_outcome(self) -> bool:
        return self._entry is not None and isinstance(self._entry.end, pb.Outcome)

    def _watch(self) -> Entry:
        """Returns the entry that gets the outcome. A forked child watches on its own stream."""
        if self._is_schedule:
            self._entry = Entry(None)
            self._entry.end = SpillwayError("INVALID_ARGUMENT", NO_RESULT)
        if self._entry and self._entry.has_ended():
            return self._entry
        if self._producer.is_inherited():
            self._own_producer = None
        self._entry = entry = self._producer.watch(self.id, self._entry)
        return entry

    def _outcome(self, entry: Entry) -> Outcome[Result]:
        self._demand._after_call()
        if isinstance(entry.end, pb.Outcome):
            return read_outcome(entry.end, self._demand._contract.decode_result)
        return Outcome(self.id, 0, None, entry.end)


class JobHandle[Result = Any](_JobHandle[Result]):
    """A job that the queue has accepted. You need not wait for it, and may drop the handle."""

    def result(self, timeout: float | None = None) -> Result:
        """Waits for the result, for at most `timeout` seconds.

        By default, failed attempts are retried for about two hours.

        Raises:
            WorkerError: The worker rejected the job, or its last attempt failed.
            SpillwayError: For example `CANCELLED`, `DEADLINE_EXCEEDED` or `QUEUE_LOST`. It is
                `OUTCOME_DROPPED` if the wait began after the Demand's `retention`, and
                `INVALID_ARGUMENT` for a schedule, which has no result.
            TimeoutError: The job continues, and you can wait again.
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
        """Returns whether the job has ended. It asks the queue, and raises like `lookup`."""
        return self._has_outcome() or run(Admin(self._demand._call).has_ended(self.id))

    def cancel(self) -> bool:
        """Cancels the job like `Demand.cancel`."""
        return run(self._demand._cancel(self.id))


class AsyncJobHandle[Result = Any](_JobHandle[Result]):
    """A `JobHandle` for asyncio. Limit waits with `asyncio.timeout`, which leaves the job alone."""

    async def result(self) -> Result:
        """Waits for the result. It raises what `JobHandle.result` raises."""
        return (await self.outcome()).result()

    async def outcome(self) -> Outcome[Result]:
        """Waits for the end of the job, and does not raise its error."""
        if not (entry := self._watch()).has_ended():
            await self._producer.wait_async(entry, entry.has_ended)
        return self._outcome(entry)

    async def done(self) -> bool:
        """Returns whether the job has ended, like `JobHandle.done`."""
        return self._has_outcome() or await run_async(Admin(self._demand._call).has_ended(self.id))

    async def cancel(self) -> bool:
        """Cancels the job like `Demand.cancel`."""
        return await run_async(self._demand._cancel(self.id))


def _job_of(response: pb.Called | SpillwayError, *absent_codes: str) -> pb.JobStatus | None:
    """Returns None for a refusal with one of the codes, and raises any other."""
    if not isinstance(response, SpillwayError):
        return response.job
    if response.code in absent_codes:
        return None
    raise response


def _safe_id(id: str) -> str:
    """Ids come from visitors, and an overlong one would end the stream for all jobs."""
    check_option("id", id, isinstance(id, str), "the id of a job")
    return cut(id, 512)


def _check_timeout(timeout: float | None) -> None:
    is_valid = timeout is None or isinstance(timeout, int | float)
    check_option("timeout", timeout, is_valid, "a number of seconds, or None")


class _Demand[Request = Any, Result = Any]:
    _stand_in: ClassVar[Callable[[_Demand[Any, Any]], Producer] | None] = None
    """Makes the producers while a test environment is open (testing.py)."""

    def __init__(
        self,
        name: str,
        contract: Contract[Request, Result] | None = None,
        *,
        socket: str | None = None,
        on_outcome: Callable[[Outcome[Result]], object] | None = None,
    ) -> None:
        """Connects at its first use.

        Args:
            name: The name of the Demand's manifest.
            contract: The same contract as in the manifest. Default: `JsonContract(name)`.
            socket: The path of the sidecar's socket. Default: `SPILLWAY_SOCKET`.
            on_outcome: Gets the outcome of each add, one at a time, in a thread, and in a fresh
                copy of the present `contextvars`. If it is asynchronous, it runs in the event loop
                that uses an `AsyncDemand`, or else in one of its own. It gets neither the end of
                a schedule nor the outcomes of its runs.
        """
        check_connection(name, contract, socket)
        contract = contract or JsonContract(name)
        check_option("on_outcome", on_outcome, not on_outcome or callable(on_outcome), "callable")
        self.name = name
        self._contract, self._socket, self._on_outcome = contract, socket, on_outcome
        self._context = copy_context()
        self._opening = pb.OpenProducer(demand=name, contract=contract.description)
        # Each process has its own (_forks.py).
        self._locks: dict[object, threading.Lock] = {}
        self._producers: dict[object, Producer] = {}
        self._hint_streams: dict[object, HintStream] = {}
        self._is_closed = False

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
        return self._on_outcome(read_outcome(sent, self._contract.decode_result))

    def _close(self, grace_seconds: float) -> None:
        check_seconds("grace_seconds", grace_seconds)
        with self._lock():
            self._is_closed = True
            producer = self._producers.pop(this_process(), None)
        if producer is not None:
            producer.close(grace_seconds)
        if hints := self._hint_streams.pop(this_process(), None):
            hints.close()

    def _call(self, message: pb.Call, options: object = None) -> Flow[pb.Called | SpillwayError]:
        """Returns the response or the refusal."""
        if (size_bytes := message.ByteSize()) > MAX_COMMAND_BYTES:
            limit = f"at most {MAX_COMMAND_BYTES} are allowed. Send less at once"
            return SpillwayError(
                "PAYLOAD_TOO_LARGE", f"The call has {size_bytes} bytes, but {limit}."
            )
        producer, call = self._producer(), Call(message, options)
        producer.call(call)
        yield Wait(
            lambda: producer.wait(call, call.has_ended, None),
            lambda: producer.wait_async(call, call.has_ended),
        )
        self._after_call()
        return cast(pb.Called | SpillwayError, call.response)

    def _lookup(self, id: str) -> Flow[JobStatus[Request, Result] | None]:
        response = yield from self._call(pb.Call(lookup=_safe_id(id)))
        if isinstance(response, SpillwayError) and response._is_early:
            raise response
        job = _job_of(response, "UNKNOWN_JOB", "OUTCOME_DROPPED")
        return None if job is None else read_status(job, self._contract)

    def _cancel(self, id: str) -> Flow[bool]:
        response = yield from self._call(pb.Call(cancel=_safe_id(id)))
        return _job_of(response, "ALREADY_ENDED", "OUTCOME_DROPPED") is not None

    def _wake(self, id: str) -> Flow[bool]:
        response = yield from self._call(pb.Call(wake=_safe_id(id)))
        job = _job_of(response, "UNKNOWN_JOB", "OUTCOME_DROPPED")
        return job is not None and not job.HasField("outcome")

    @contextmanager
    def _adding(self, request: Request, options: AddOptions) -> Iterator[tuple[Producer, Entry]]:
        """Sends an add. The block waits for its response."""
        with send_span(self.name, options) as traced:
            entry = self._entry(request, options, traced.traceparent)
            producer = self._producer()
            with self._sending(producer, lambda: [entry]):
                producer.add(entry)
                yield producer, entry
            if not entry.id:
                raise cast(SpillwayError, entry.end)
            traced.id = entry.id

    @contextmanager
    def _adding_row(
        self, connection: Connection, request: Request, options: AddOptions
    ) -> Iterator[tuple[list[Any], Span]]:
        """The block runs the statement with these parameters, unless the span has a job id."""
        with send_span(self.name, options) as traced, raising_refusals():
            entry = self._entry(request, options, traced.traceparent)
            parameters = parameters_of(connection, self.name, request, cast(pb.Add, entry.add))
            if _Demand._stand_in is not None:
                traced.id = cast(Any, self._producer()).add_in_transaction(entry, connection)
            yield parameters, traced
        self._send_hint(options)

    def _send_hint(self, options: AddOptions) -> None:
        """A job that waits for a time gains nothing from a hint."""
        waits = options.get("delay_seconds") or options.get("run_at") or options.get("cron")
        if waits or self._is_closed or _Demand._stand_in is not None:
            return
        process = this_process()
        with suppress(SpillwayError):  # The program has no sidecar.
            if (hints := self._hint_streams.get(process)) is None:
                hints = HintStream(socket_path(self._socket), self.name)
                hints = self._hint_streams.setdefault(process, hints)
            hints.send()

    @contextmanager
    def _adding_many[Handle: _JobHandle[Any]](
        self,
        requests: object,
        each: Callable[[Request], AddOptions] | None,
        options: AddOptions,
        handle_class: type[Handle],
    ) -> Iterator[ManyAdds[Handle]]:
        """The block sends the adds, and waits for their responses."""
        if isinstance(requests, str | Mapping):
            raise TypeError(f"requests must be a list of requests, not a {type(requests).__name__}")
        check_option("each", each, each is None or callable(each), "a function")
        check_add_options(options)
        for key in ("idempotency_key", "unique_key"):
            if options.get(key) is not None:
                raise ValueError(f"One {key} would merge all jobs. Let `each` return one for each")

        def entry_of(request: Request) -> Entry:
            try:
                own = options if each is None else options | each(request)
                return self._entry(request, own, own.get("traceparent") or traced.traceparent)
            except SpillwayError:
                raise
            except Exception as cause:
                message = f"`each` has returned no valid options: {cause!r}."
                raise SpillwayError("ITERATION_FAILED", message) from cause

        with send_span(self.name, options) as traced:
            producer = self._producer()
            adds = ManyAdds(producer, entry_of, lambda it: handle_class(self, producer, it.id, it))
            with self._sending(producer, adds.unanswered):
                yield adds
            traced.batch_size = adds.read_count
            adds.raise_if_failed()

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
        add = encode_add(self._contract, request, options, traceparent)
        if self._on_outcome and not add.options.HasField("cron"):
            add.without_outcome = False
        return Entry(add, len(add.request), options if _Demand._stand_in else None)


class Demand[Request = Any, Result = Any](_Demand[Request, Result]):
    """A queue, as a producer sees it: its jobs wait until a worker takes them.

    Create one for each queue, and share it between threads. In asyncio, use `AsyncDemand`.

    ```python
    mails = spillway.Demand("mails")
    mails.add({"to": "ann@example.com"})
    ```
    """

    def add(self, request: Request, **options: Unpack[AddOptions]) -> JobHandle[Result]:
        """Adds a job, and returns when the queue has stored it.

        If the call is interrupted, the job is cancelled. But one that was sent with an
        `idempotency_key` or a `unique_key` continues, because other adds may share it.

        ```python
        handle = mails.add({"to": "ann@example.com"}, delay_seconds=60)
        print(handle.id)
        ```

        Raises:
            SpillwayError: For example `QUEUE_FULL`, `INVALID_PAYLOAD` or `TENANT_ERASED`, or
                `SIDECAR_UNREACHABLE` after 60 s without a sidecar. If its `may_be_added` is
                True, the queue may have the job all the same.
        """
        with self._adding(request, options) as (producer, entry):
            producer.wait(entry, entry.is_answered, None)
        return JobHandle(self, producer, entry.id, entry)

    def add_in_transaction(
        self, connection: Connection, request: Request, **options: Unpack[AddOptions]
    ) -> JobHandle[Result]:
        """Adds a job as a part of the program's own transaction.

        It runs if that commits, and never if that rolls back. The Demand must have `store:
        Postgres`, on the same database. The call needs no sidecar. The job is unknown until the
        commit, and `on_outcome` does not get the outcome.

        Args:
            connection: One of psycopg, `django.db.connection`, or a `Session` or a `Connection` of
                SQLAlchemy.
            request: As for `add`.
            **options: Those of `add`.

        Raises:
            SpillwayError: For example `UNKNOWN_DEMAND` or `IDEMPOTENCY_CONFLICT`. Roll back then.
                The other errors of the driver are raised as they are.
            ValueError: The connection has no transaction, and would commit the job at once.
        """
        with self._adding_row(connection, request, options) as (parameters, traced):
            if traced.id is None:
                traced.id = select_id(connection, STATEMENT, parameters)
        return JobHandle(self, None, traced.id, is_schedule=bool(options.get("cron")))

    def add_and_wait(
        self, request: Request, *, timeout: float | None = None, **options: Unpack[AddOptions]
    ) -> Result:
        """Adds a job and returns its result. It raises what `add` and `JobHandle.result` raise.

        ```python
        receipt = mails.add_and_wait({"to": "ann@example.com"}, timeout=30)
        ```

        Raises:
            TimeoutError: `timeout` seconds have passed. If the queue had accepted the job by
                then, it continues. Otherwise it is treated as that of an interrupted `add`.
        """
        _check_timeout(timeout)
        began_at, options["watch"] = time.monotonic(), True
        with self._adding(request, options) as (producer, entry):
            entry.is_promised = False
            if not producer.wait(entry, entry.is_answered, timeout):
                raise TimeoutError(f"The queue has not accepted the job within {timeout} s.")
        left = timeout and max(0, began_at + timeout - time.monotonic())
        return JobHandle(self, producer, entry.id, entry).result(left)

    def add_many(
        self,
        requests: Iterable[Request],
        *,
        each: Callable[[Request], AddOptions] | None = None,
        **options: Unpack[AddOptions],
    ) -> builtins.list[JobHandle[Result]]:
        """Adds a job for each request, in order, and returns their handles in that order.

        It is several times faster than a loop of `add`, because the jobs travel together. It is
        not a transaction: the queue accepts or refuses each job separately. If the call is
        interrupted, the accepted jobs continue, and those in flight are treated as by `add`.

        ```python
        requests = [{"to": "ann@example.com"}, {"to": "bob@example.com"}]
        handles = mails.add_many(requests, each=lambda mail: {"idempotency_key": mail["to"]})
        ```

        Args:
            requests: Any iterable. It is read at most 1,000 jobs or 8 MiB ahead of the queue.
            each: Returns the options of one job, such as its `idempotency_key`. They override
                `options`.
            **options: For every job.

        Raises:
            AddManyError: An add has failed, or the iterable has raised. The call has stopped
                reading and has waited for the adds in flight. The error lists every request.
        """
        with self._adding_many(requests, each, options, JobHandle) as adds:
            for entry in adds.send(requests):
                adds.producer.wait(entry, entry.is_answered, None)
        return adds.handles

    def result(self, id: str, timeout: float | None = None) -> Result:
        """Waits like `JobHandle.result` for a job of this Demand, whichever pod has added it.

        A schedule has no result, so a wait for its id lasts until it ends.

        Raises:
            SpillwayError: Also `UNKNOWN_JOB`, for any text that is not such a job's id.
        """
        return JobHandle(self, self._producer(), _safe_id(id)).result(timeout)

    def cancel(self, id: str) -> bool:
        """Cancels a job of this Demand, whichever process or pod has added it.

        Returns:
            True if the job is now cancelled, and False if it had ended in another way. On
            PostgreSQL, it is also False for an add that is not committed yet, and for the expired
            id of a merged add.

        Raises:
            SpillwayError: `UNKNOWN_JOB`, or what `lookup` raises.
        """
        return run(self._cancel(id))

    def wake(self, id: str) -> bool:
        """Ends a job's snooze, so that it looks again. Commit what it waits for first.

        If the job is running, a snooze of that attempt is over at once. No other wait ends, so the
        call is safe in every state.

        Returns:
            False if the job has ended, or is unknown.

        Raises:
            SpillwayError: What `lookup` raises.
        """
        return run(self._wake(id))

    def lookup(self, id: str) -> JobStatus[Request, Result] | None:
        """Reads a job of this Demand, whichever process or pod has added it, without waiting.

        ```python
        status = mails.lookup(handle.id)
        print("unknown" if status is None else status.state)
        ```

        Returns:
            None if the job id is unknown, or its outcome has reached its age.

        Raises:
            SpillwayError: For example `QUEUE_AWAY`, or `SIDECAR_UNREACHABLE` after 20 s. It is
                `OUTCOME_DROPPED` if a limit may have forced the outcome out before its age.
        """
        return run(self._lookup(id))

    def counts(self, **filter: Unpack[JobFilter]) -> JobCounts:
        """Counts the jobs that match the filter, by their states.

        Raises:
            SpillwayError: `INVALID_ARGUMENT`, or what `lookup` raises.
        """
        return run(Admin(self._call).counts(filter))

    def list(
        self, *, limit: int = 100, cursor: str | None = None, **filter: Unpack[JobFilter]
    ) -> JobPage[Request, Result]:
        """Returns a page of the jobs that match the filter. It raises like `counts`.

        With a `batch_id`, it raises `OUTCOME_DROPPED` rather than lack a job whose outcome is gone.

        Args:
            limit: From 1 to 1,000. A page has fewer jobs if their payloads are large.
            cursor: `next` of the page before.
            **filter: See `JobFilter`.
        """
        return run(Admin(self._call).list(self._contract, filter, limit, cursor))

    def pause(self) -> bool:
        """Lets no further job start until `resume`. Returns whether that has changed anything."""
        return run(Admin(self._call).set_paused(True))

    def resume(self) -> bool:
        """Ends a `pause`, but not `spec.paused`. Returns whether that has changed anything."""
        return run(Admin(self._call).set_paused(False))

    def tenant(self, name: str) -> Tenant:
        """Returns a tenant, to configure, pause, read or erase it. This sends nothing yet.

        Args:
            name: The `tenant` of its adds. An empty string means the jobs without a tenant.

        Raises:
            SpillwayError: `INVALID_ARGUMENT`, unless it is a string of at most 256 characters.
        """
        return Tenant(Admin(self._call), name)

    def tenants(
        self, *, managed: bool = False, limit: int = 100, cursor: str | None = None
    ) -> TenantPage:
        """Lists the tenants with most ready and most running jobs. It raises like `counts`.

        Args:
            managed: Lists all tenants that have settings or a pause instead, in pages.
            limit: From 1 to 100.
            cursor: With `managed`: `next` of the page before.
        """
        return run(list_tenants(Admin(self._call), managed, limit, cursor))

    def cancel_many(
        self,
        *,
        limit: int | None = None,
        on_progress: OnProgress | None = None,
        **filter: Unpack[JobFilter],
    ) -> BulkResult:
        """Cancels the open jobs that match the filter, and that existed when the call began.

        It works in slices, so the queue goes on. If it raises, the earlier slices have taken
        effect. With only a `batch_id`, it also seals that batch.

        Args:
            limit: The most jobs to change.
            on_progress: Gets the number of changed jobs after each slice. Raise in it to stop.
            **filter: See `JobFilter`. An empty one needs `all=True`.

        Raises:
            SpillwayError: `INVALID_ARGUMENT`, or what `lookup` raises.
        """
        return run(Admin(self._call).change("cancel", filter, limit, on_progress))

    def redrive_many(
        self,
        *,
        limit: int | None = None,
        on_progress: OnProgress | None = None,
        restart: bool = False,
        **filter: Unpack[JobFilter],
    ) -> RedriveResult:
        """Tries the dead jobs again that match the filter. It works like `cancel_many`.

        They keep their saved steps, unless `restart` is True. With `state="delayed"`, it starts the
        jobs that wait for a retry, or with `is_schedule=True` lets schedules add a run now.
        """
        return run(Admin(self._call).redrive(filter, limit, on_progress, restart))

    def discard_many(
        self,
        *,
        limit: int | None = None,
        on_progress: OnProgress | None = None,
        **filter: Unpack[JobFilter],
    ) -> BulkResult:
        """Deletes the dead jobs that match the filter. It works like `cancel_many`."""
        return run(Admin(self._call).change("discard", filter, limit, on_progress))

    def lookup_batch(self, id: str) -> BatchStatus | None:
        """Reads a batch whose jobs are in this Demand. Returns None if the queue has none."""
        return run(Admin(self._call).lookup_batch(id))

    def close(self, grace_seconds: float = 0) -> None:
        """Waits up to `grace_seconds` for the outcomes that somebody wants, and disconnects.

        Those are the outcomes for `on_outcome`, of adds with `watch`, and of running waits. Adds
        in flight get at least 2 s. Unfinished jobs continue, but waits for them end with
        `DEMAND_CLOSED`. A program that exits need not call this.
        """
        self._close(grace_seconds)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class AsyncDemand[Request = Any, Result = Any](_Demand[Request, Result]):
    """A `Demand` for asyncio. It is not bound to one event loop.

    ```python
    import asyncio
    import builtins

    mails = spillway.AsyncDemand("mails")

    async def main():
        handle = await mails.add({"to": "ann@example.com"})
        print(await handle.result())

    asyncio.run(main())
    ```
    """

    async def add(self, request: Request, **options: Unpack[AddOptions]) -> AsyncJobHandle[Result]:
        """Adds a job like `Demand.add`. Cancelling this call interrupts it."""
        with self._adding(request, options) as (producer, entry):
            await producer.wait_async(entry, entry.is_answered)
        return AsyncJobHandle(self, producer, entry.id, entry)

    async def add_in_transaction(
        self, connection: Connection, request: Request, **options: Unpack[AddOptions]
    ) -> AsyncJobHandle[Result]:
        """Adds a job like `Demand.add_in_transaction`, with asyncpg, psycopg or SQLAlchemy."""
        with self._adding_row(connection, request, options) as (parameters, traced):
            if traced.id is None:
                traced.id = await select_id_async(connection, STATEMENT, parameters)
        return AsyncJobHandle(self, None, traced.id, is_schedule=bool(options.get("cron")))

    async def add_and_wait(self, request: Request, **options: Unpack[AddOptions]) -> Result:
        """Adds a job and returns its result. Limit the call with `asyncio.timeout`."""
        options["watch"] = True
        with self._adding(request, options) as (producer, entry):
            entry.is_promised = False
            await producer.wait_async(entry, entry.is_answered)
        return await AsyncJobHandle(self, producer, entry.id, entry).result()

    async def add_many(
        self,
        requests: Iterable[Request] | AsyncIterable[Request],
        *,
        each: Callable[[Request], AddOptions] | None = None,
        **options: Unpack[AddOptions],
    ) -> builtins.list[AsyncJobHandle[Result]]:
        """Adds jobs like `Demand.add_many`, also from an asynchronous iterable."""
        with self._adding_many(requests, each, options, AsyncJobHandle) as adds:
            async for entry in adds.send_async(requests):
                await adds.producer.wait_async(entry, entry.is_answered)
        return adds.handles

    async def result(self, id: str) -> Result:
        """Waits like `Demand.result`. Limit the wait with `asyncio.timeout`."""
        return await AsyncJobHandle(self, self._producer(), _safe_id(id)).result()

    async def cancel(self, id: str) -> bool:
        """Cancels a job like `Demand.cancel`."""
        return await run_async(self._cancel(id))

    async def wake(self, id: str) -> bool:
        """Ends a job's snooze like `Demand.wake`."""
        return await run_async(self._wake(id))

    async def lookup(self, id: str) -> JobStatus[Request, Result] | None:
        """Reads a job like `Demand.lookup`."""
        return await run_async(self._lookup(id))

    async def counts(self, **filter: Unpack[JobFilter]) -> JobCounts:
        """Counts jobs like `Demand.counts`."""
        return await run_async(Admin(self._call).counts(filter))

    async def list(
        self, *, limit: int = 100, cursor: str | None = None, **filter: Unpack[JobFilter]
    ) -> JobPage[Request, Result]:
        """Lists jobs like `Demand.list`."""
        return await run_async(Admin(self._call).list(self._contract, filter, limit, cursor))

    async def pause(self) -> bool:
        """Pauses the queue like `Demand.pause`."""
        return await run_async(Admin(self._call).set_paused(True))

    async def resume(self) -> bool:
        """Resumes the queue like `Demand.resume`."""
        return await run_async(Admin(self._call).set_paused(False))

    def tenant(self, name: str) -> AsyncTenant:
        """Returns a tenant like `Demand.tenant`. Await its calls, but not this one."""
        return AsyncTenant(Admin(self._call), name)

    async def tenants(
        self, *, managed: bool = False, limit: int = 100, cursor: str | None = None
    ) -> TenantPage:
        """Lists tenants like `Demand.tenants`."""
        return await run_async(list_tenants(Admin(self._call), managed, limit, cursor))

    async def cancel_many(
        self,
        *,
        limit: int | None = None,
        on_progress: OnProgress | None = None,
        **filter: Unpack[JobFilter],
    ) -> BulkResult:
        """Cancels jobs like `Demand.cancel_many`."""
        return await run_async(Admin(self._call).change("cancel", filter, limit, on_progress))

    async def redrive_many(
        self,
        *,
        limit: int | None = None,
        on_progress: OnProgress | None = None,
        restart: bool = False,
        **filter: Unpack[JobFilter],
    ) -> RedriveResult:
        """Redrives jobs like `Demand.redrive_many`."""
        return await run_async(Admin(self._call).redrive(filter, limit, on_progress, restart))

    async def discard_many(
        self,
        *,
        limit: int | None = None,
        on_progress: OnProgress | None = None,
        **filter: Unpack[JobFilter],
    ) -> BulkResult:
        """Discards jobs like `Demand.discard_many`."""
        return await run_async(Admin(self._call).change("discard", filter, limit, on_progress))

    async def lookup_batch(self, id: str) -> BatchStatus | None:
        """Reads a batch like `Demand.lookup_batch`."""
        return await run_async(Admin(self._call).lookup_batch(id))

    async def close(self, grace_seconds: float = 0) -> None:
        """Disconnects like `Demand.close`."""
        executor = ThreadPoolExecutor(1)
        closed = executor.submit(self._close, grace_seconds)
        executor.shutdown(wait=False)
        await await_future(closed)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()
