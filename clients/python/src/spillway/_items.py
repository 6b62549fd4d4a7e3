"""The values that describe items and batches to a program."""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Generic, cast

from spillway._contract import Contract, Request, Result
from spillway._errors import SpillwayError, decode_error
from spillway.app.v1 import work_pb2 as pb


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
class Failure:
    """Why an item, or its last attempt, has failed."""

    code: str
    message: str


@dataclass(frozen=True)
class ItemBatch:
    """A batch that an item has begun.

    Attributes:
        name: The name that the parent has given it.
        demand: The name of its children's Demand.
        id: For `lookup_batch` and the filter `batch_id` of that Demand.
    """

    name: str
    demand: str
    id: str


@dataclass(frozen=True)
class ItemStatus(Generic[Request, Result]):
    """An item at the moment of its lookup or its list.

    Attributes:
        id: The id of its ticket.
        state: `ready` while it waits for a worker, `delayed` while it waits for its time, `leased`
            while it runs, and then `done`, `dead`, `cancelled` or `expired`.
        kind: As in its add.
        batch_id: The batch that has added it.
        batches: Those that it has begun as a parent, also once it has ended. A list has none.
        fairness_key: Only a list has it, for open and dead items.
        created_at: When it was added, in UTC.
        attempts: The attempts that have begun since it was added or last redriven.
        failed_attempts: How many of them have failed since the last one that saved something new.
        progress: The last progress of the running attempt.
        request: A list has that of an open or dead item, and a lookup that of a dead one. It is
            also None if the contract cannot read it.
        failure: Only a list has it.
        outcome: None until the item has finished.
    """

    id: str
    state: str
    kind: str | None
    batch_id: str | None
    batches: tuple[ItemBatch, ...]
    fairness_key: str | None
    created_at: datetime
    attempts: int
    failed_attempts: int
    progress: str | None
    request: Request | None = field(repr=False)
    failure: Failure | None
    outcome: Outcome[Result] | None


@dataclass(frozen=True)
class ItemPage(Generic[Request, Result]):
    """A page of a list.

    Attributes:
        items: The oldest comes first.
        next: The `cursor` of the next page, or None if this is the last.
    """

    items: list[ItemStatus[Request, Result]]
    next: str | None


@dataclass(frozen=True)
class ItemCounts:
    """The number of items in each state. Items that have ended count while they are retained."""

    ready: int
    leased: int
    delayed: int
    done: int
    dead: int
    cancelled: int
    expired: int


@dataclass(frozen=True)
class BulkResult:
    """The number of items that a call has changed."""

    changed: int


@dataclass(frozen=True)
class RedriveResult(BulkResult):
    """The result of `redrive_many`.

    Attributes:
        skipped: The dead items that stay dead, because their unique keys have newer requests.
        is_full: Some items stay dead, because the queue or their fairness key is full.
    """

    skipped: int
    is_full: bool


@dataclass(frozen=True)
class BatchResult:
    """How the items of a batch have ended.

    Attributes:
        id: A filter takes it as `batch_id`.
        added: The items of all pages.
        done: They have a result.
        dead: They are dead, or were discarded.
        cancelled: They were cancelled.
        expired: Their deadline has passed.
        was_cancelled: The batch was cancelled as a whole, so pages may be missing.
    """

    id: str
    added: int
    done: int
    dead: int
    cancelled: int
    expired: int
    was_cancelled: bool


@dataclass(frozen=True)
class BatchStatus(BatchResult):
    """A batch at the moment of its lookup. It has ended when it is sealed and no item is open.

    Attributes:
        open: The items that are ready, delayed or leased.
        is_sealed: No page follows.
    """

    open: int
    is_sealed: bool


def read_status(
    item: pb.ItemStatus, contract: Contract[Request, Result]
) -> ItemStatus[Request, Result]:
    """Converts an item for the program."""
    request, outcome, failure = None, None, None
    if item.HasField("request"):
        with suppress(Exception):  # One item of an older contract must not hide a whole list.
            request = contract.decode_request(item.request)
    if item.HasField("outcome"):
        outcome = read_outcome(item.outcome, contract.decode_result)
    if item.HasField("failure"):
        failure = Failure(item.failure.code, item.failure.message)
    return ItemStatus(
        id=item.ticket,
        state=item.state,
        kind=item.kind or None,
        batch_id=item.batch or None,
        batches=tuple(ItemBatch(it.name, it.demand, it.id) for it in item.batches),
        fairness_key=item.fairness_key or None,
        created_at=datetime.fromtimestamp(item.created_epoch_ms / 1000, UTC),
        attempts=item.attempts,
        failed_attempts=item.failed_attempts,
        progress=item.progress or None,
        request=request,
        failure=failure,
        outcome=outcome,
    )


def read_outcome(sent: pb.Outcome, decode: Callable[[bytes], Result]) -> Outcome[Result]:
    """Converts an outcome for the program."""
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
