"""Tests an application without a sidecar: it records adds, and runs functions in this process.

There is no queue and no clock here. Keys, priorities, deadlines and limits have no effect.
"""

import asyncio
import inspect
import secrets
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from contextvars import Context, copy_context
from dataclasses import dataclass, field
from typing import Any, Self, cast

from spillway._add_options import AddOptions
from spillway._awaitables import await_in_thread, resolve
from spillway._demand import _Demand
from spillway._errors import RejectError, SpillwayError
from spillway._items import Outcome, read_outcome
from spillway._producer import Call, Entry, Producer
from spillway._worker import Attempt, Worker, _WorkStream
from spillway.app.v1 import work_pb2 as pb

__all__ = ["AddedItem", "Environment"]

_MAX_ADDED_IN_RUN = 10_000


@dataclass
class AddedItem:
    """An item that the application has added.

    Attributes:
        ticket: The id of the item.
        request: The request as a worker gets it.
        options: The options of the add that were not None, except for `watch`.
        state: One of the states of `ItemStatus`. It is `ready` while it waits for a run.
        attempts: The attempts that have begun.
        outcome: None until the item has finished.
    """

    ticket: str
    request: Any
    options: AddOptions
    _demand: _Demand[Any, Any] = field(repr=False)
    _entry: Entry = field(repr=False)
    _add: pb.Add = field(repr=False)
    state: str = "ready"
    attempts: int = 0
    outcome: Outcome[Any] | None = None

    def _end(self, state: str, **kind: Any) -> object:
        """Calls `on_outcome`. Returns an awaitable if that has not finished."""
        self._entry.end = sent = pb.Outcome(ticket=self.ticket, run=1, **kind)
        self.state, self.outcome = state, read_outcome(sent, self._demand._contract.decode_result)
        handler, context = self._demand._on_outcome, self._demand._context.copy()
        returned = None if handler is None else context.run(handler, self.outcome)
        return _await_in(context, returned) if inspect.isawaitable(returned) else None


class Environment:
    """Inside its `with` block, every Demand of this process adds to it, also in other threads.

    Args:
        workers: Their functions do the items of Demands with the same contract. `Worker.run` and
            `Worker.serve` only append their worker to this list, and `run` returns at once.
        max_attempts: Stands for `retry.maxAttempts` of every Demand. The attempt with this number
            has `is_last_attempt`, and its failure makes the item dead. None means no limit.
    """

    def __init__(self, *workers: Worker, max_attempts: int | None = None) -> None:
        self.workers, self.max_attempts = list(workers), max_attempts
        self._items: list[AddedItem] = []

    def __enter__(self) -> Self:
        self._outer = _Demand._stand_in, Worker._stand_in
        _Demand._stand_in = lambda demand: cast(Producer, _Recorder(self, demand))
        Worker._stand_in = lambda worker: self.workers.append(worker)
        return self

    def __exit__(self, *_: object) -> None:
        _Demand._stand_in, Worker._stand_in = self._outer

    def added(self, demand: _Demand[Any, Any] | str) -> list[AddedItem]:
        """Lists the items of a Demand, or of its name, in the order of their adds."""
        name = demand if isinstance(demand, str) else demand.name
        return [item for item in self._items if item._demand.name == name]

    def run(self) -> None:
        """Makes one attempt at each waiting item that has a worker, in this thread.

        It also runs the items that those add, unless they have a delay or `run_at`.

        Raises:
            Exception: The first that a function has raised, other than `RejectError`. The other
                items have run, and the failed one waits for the next run, unless it is dead.
        """
        errors = [self._attempt(item) for item in self._due()]
        _raise_first(errors)

    async def run_async(self) -> None:
        """Is like `run`, but `async` functions run in this event loop, and others in a thread."""
        errors = [await self._attempt_async(item) for item in self._due()]
        _raise_first(errors)

    def _due(self) -> Iterator[AddedItem]:
        old_count = len(self._items)
        # The list grows during the loop.
        for index, item in enumerate(self._items):
            if index >= old_count + _MAX_ADDED_IN_RUN:
                raise RuntimeError(f"One run has added {_MAX_ADDED_IN_RUN} items. Is it endless?")
            is_later = index >= old_count and (item._add.delay_ms or item._add.run_at_epoch_ms)
            is_new = index < old_count or item.attempts == 0
            if item.state == "ready" and is_new and not is_later and self._runner(item):
                yield item

    def _runner(self, item: AddedItem) -> "_Runner | None":
        wanted = _route_of(item._demand._contract.description)
        for worker in self.workers:
            for name, capability in worker._capabilities.items():
                if _route_of(capability.description) == wanted and capability.handler_of(
                    item._add.kind
                ):
                    return _Runner("", name, capability, worker._middleware)
        return None

    def _attempt(self, item: AddedItem) -> BaseException | None:
        runner = cast(_Runner, self._runner(item))
        attempt = runner.begin(item, self.max_attempts)
        context = attempt._handler.context.copy()
        if attempt._handler.is_async:
            _block_on(_await_in(context, runner._work_async(attempt)))
        else:
            context.run(runner._work_plain, attempt)
        _block_on(runner.end(item))
        return runner.error

    async def _attempt_async(self, item: AddedItem) -> BaseException | None:
        runner = cast(_Runner, self._runner(item))
        runner._loop = asyncio.get_running_loop()
        attempt = runner.begin(item, self.max_attempts)
        context = attempt._handler.context.copy()
        if attempt._handler.is_async:
            await _await_in(context, runner._work_async(attempt))
        else:
            await asyncio.to_thread(context.run, runner._work_plain, attempt)
        if inspect.isawaitable(returned := runner.end(item)):
            await returned
        return runner.error


class _Runner(_WorkStream):
    """Makes one attempt with a worker's own code. Its stream is never started."""

    error: BaseException | None = None

    def begin(self, item: AddedItem, max_attempts: int | None) -> Attempt:
        item.state, item.attempts = "leased", item.attempts + 1
        add, self._is_last = item._add, max_attempts is not None and item.attempts >= max_attempts
        sent = pb.Item(
            ticket=item.ticket,
            attempt=item.attempts,
            is_last_attempt=self._is_last,
            request=add.request,
            kind=add.kind,
            traceparent=add.traceparent,
            deadline_ms=add.deadline_ms or None,
            scheduled_epoch_ms=add.run_at_epoch_ms or None,
        )
        handler = self._capability.handler_of(add.kind)
        assert handler is not None
        self._running.add(attempt := Attempt(self, sent, handler))
        return attempt

    def end(self, item: AddedItem) -> object:
        """Returns an awaitable if `on_outcome` has not finished."""
        if item.outcome is not None:
            return None  # It was cancelled meanwhile.
        if self._settled.HasField("complete"):
            return item._end("done", result=self._settled.complete)
        if self._settled.HasField("reject"):
            return item._end("dead", error=self._settled.reject)
        if self._is_last and not self._settled.fail.HasField("hold_key_ms"):
            return item._end("dead", error=self._settled.fail.error)
        item.state = "ready"
        return None

    @contextmanager
    def _attempting(self, attempt: Attempt) -> Iterator[pb.Settle]:
        with super()._attempting(attempt) as settle:
            try:
                yield settle
            except BaseException as error:
                self.error = None if isinstance(error, RejectError) else error
                raise

    @contextmanager
    def _interruptible(self, attempt: Attempt) -> Iterator[None]:
        yield

    def _settle(self, attempt: Attempt, settle: pb.Settle) -> None:
        self._settled = settle


class _Recorder:
    """Stands in for the `Producer` of a Demand."""

    def __init__(self, environment: Environment, demand: _Demand[Any, Any]) -> None:
        self._environment, self._demand, self._items = environment, demand, environment._items

    def is_inherited(self) -> bool:
        return False

    def add(self, entry: Entry) -> None:
        add, entry.add, entry.ticket = cast(pb.Add, entry.add), None, secrets.token_urlsafe(16)
        request = self._demand._contract.decode_request(add.request)
        options = cast(AddOptions, {k: v for k, v in entry.options.items() if v is not None})
        options.pop("watch", None)
        self._items.append(AddedItem(entry.ticket, request, options, self._demand, entry, add))

    def watch(self, ticket: str, known: Entry | None) -> Entry:
        if item := self._item_of(ticket):
            return item._entry
        entry = Entry(None)
        entry.end = _unknown_error()
        return entry

    def abandon(self, entries: list[Entry]) -> None:
        """Has nothing to do, because no add waits."""

    def call(self, call: Call) -> None:
        cancels = call.message.HasField("cancel")
        if (item := self._item_of(call.message.lookup or call.message.cancel)) is None:
            call.response = _unknown_error()
            return
        if cancels and item.outcome is None:
            system = {"code": "CANCELLED", "message": "The producer cancelled the item."}
            _block_on(item._end("cancelled", system=system))
        if cancels and item.state != "cancelled":
            call.response = SpillwayError("ALREADY_ENDED", "The item has already ended.")
            return
        call.response = pb.Called(
            item=pb.ItemStatus(
                state=item.state,
                attempts=item.attempts,
                failed_attempts=max(0, item.attempts - (item.state in ("leased", "done"))),
                outcome=cast(pb.Outcome | None, item._entry.end),
            )
        )

    def wait(self, entry: Entry, is_done: Callable[[], bool], timeout: float | None) -> bool:
        if not is_done():
            _raise_first([self._environment._attempt(self._awaited(entry))])
        return True

    async def wait_async(self, entry: Entry, is_done: Callable[[], bool]) -> None:
        if not is_done():
            _raise_first([await self._environment._attempt_async(self._awaited(entry))])

    def _item_of(self, ticket: str) -> AddedItem | None:
        item = next((it for it in reversed(self._items) if it.ticket == ticket), None)
        return item if item and item._demand.name == self._demand.name else None

    def _awaited(self, entry: Entry) -> AddedItem:
        item = cast(AddedItem, self._item_of(entry.ticket))
        if item.state == "leased":
            raise TimeoutError(f"The item of the Demand {self._demand.name} is already running.")
        if self._environment._runner(item) is None:
            raise TimeoutError(
                f"No worker has the contract of the Demand {self._demand.name}, so the outcome "
                "would never come. Append one to `workers` of the test environment."
            )
        return item


def _route_of(contract: pb.Contract) -> tuple[str, str, str]:
    return contract.json, contract.request, contract.response


def _unknown_error() -> SpillwayError:
    return SpillwayError("UNKNOWN_TICKET", "The ticket is unknown.")


async def _await_in(context: Context, value: object) -> None:
    await asyncio.create_task(resolve(value), context=context)


def _raise_first(errors: list[BaseException | None]) -> None:
    if error := next((it for it in errors if it is not None), None):
        raise error


def _block_on(value: object) -> None:
    """Awaits an awaitable in a new event loop. This thread may have one that cannot run now."""
    if inspect.isawaitable(value):
        with ThreadPoolExecutor(1) as executor:
            executor.submit(copy_context().run, await_in_thread, value, None).result()
