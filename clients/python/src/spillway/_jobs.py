"""The values that describe jobs and batches to a program."""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any, cast

from spillway._contract import Contract
from spillway._errors import SpillwayError, decode_error
from spillway.app.v1 import work_pb2 as pb


@dataclass(frozen=True)
class Outcome[Result = Any]:
    """How a job ended.

    Attributes:
        id: The id of the job.
        run: 1, and one more each time that a dead job was tried again.
        worker: The pod or program that did the work, if it is known.
        error: Why there is no result. It is a `WorkerError` if it comes from the worker.
    """

    id: str
    run: int
    worker: str | None
    error: SpillwayError | None
    _value: Result | None = field(default=None, repr=False)

    def result(self) -> Result:
        """Returns the result, or raises `error`."""
        if self.error is not None:
            raise self.error
        return cast(Result, self._value)


@dataclass(frozen=True)
class Failure:
    """Why a job, or its last attempt, has failed."""

    code: str
    message: str


@dataclass(frozen=True)
class JobBatch:
    """A batch that a job has begun.

    Attributes:
        name: The name that the parent has given it.
        demand: The name of its children's Demand.
        id: For `lookup_batch` and the filter `batch_id` of that Demand.
    """

    name: str
    demand: str
    id: str


@dataclass(frozen=True)
class Schedule:
    """The rule of a job that was added with `cron`.

    Attributes:
        unique_key: An add with this key changes the schedule. A cancel with it also ends its runs.
        cron: As in its last add.
        time_zone: As in its last add, or UTC.
        next: Its next time, in UTC. It is None if the schedule is dead.
    """

    unique_key: str
    cron: str
    time_zone: str
    next: datetime | None


@dataclass(frozen=True)
class JobStatus[Request = Any, Result = Any]:
    """A job at the moment of its lookup or its list.

    Attributes:
        id: The id of the job.
        state: `ready` while it waits for a worker, `delayed` while it waits for its time, `running`
            while it runs, and then `done`, `dead`, `cancelled` or `expired`.
        kind: As in its add.
        batch_id: The batch that has added it.
        batches: Those that it has begun as a parent, also once it has ended. A list has none.
        tenant: As in its add, or that of its batch's parent.
        schedule: Only for a schedule that is open or dead. Its runs have none.
        created_at: When it was added, in UTC.
        attempts: The attempts that have begun since it was added or last redriven.
        failed_attempts: How many of them have failed since the last one that saved something new.
        progress: The last progress of the running attempt.
        request: A list has that of an open or dead job, and a lookup that of a dead one. It is
            also None if the contract cannot read it.
        failure: Only a list has it.
        outcome: None until the job has finished.
    """

    id: str
    state: str
    kind: str | None
    batch_id: str | None
    batches: tuple[JobBatch, ...]
    tenant: str | None
    schedule: Schedule | None
    created_at: datetime
    attempts: int
    failed_attempts: int
    progress: str | None
    request: Request | None = field(repr=False)
    failure: Failure | None
    outcome: Outcome[Result] | None


@dataclass(frozen=True)
class JobPage[Request = Any, Result = Any]:
    """A page of a list.

    Attributes:
        jobs: The oldest comes first.
        next: The `cursor` of the next page, or None if this is the last.
    """

    jobs: list[JobStatus[Request, Result]]
    next: str | None


@dataclass(frozen=True)
class JobCounts:
    """The number of jobs in each state. Jobs that have ended count while they are retained."""

    ready: int
    running: int
    delayed: int
    done: int
    dead: int
    cancelled: int
    expired: int


@dataclass(frozen=True)
class BulkResult:
    """The number of jobs that a call has changed."""

    changed: int


@dataclass(frozen=True)
class RedriveResult(BulkResult):
    """The result of `redrive_many`.

    Attributes:
        skipped: The dead jobs that stay dead, because their unique keys have newer requests.
        is_full: Only a primary of an older release sets it, if jobs stay dead for lack of room.
    """

    skipped: int
    is_full: bool


@dataclass(frozen=True)
class BatchResult:
    """How the jobs of a batch have ended.

    Attributes:
        id: A filter takes it as `batch_id`.
        added: The jobs of all pages.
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
    """A batch at the moment of its lookup. It has ended when it is sealed and no job is open.

    Attributes:
        open: The jobs that are ready, delayed or running.
        is_sealed: No page follows.
    """

    open: int
    is_sealed: bool


def read_status[Request, Result](
    job: pb.JobStatus, contract: Contract[Request, Result]
) -> JobStatus[Request, Result]:
    """Converts a job for the program."""
    request, outcome, failure = None, None, None
    if job.HasField("request"):
        with suppress(Exception):  # One job of an older contract must not hide a whole list.
            request = contract.decode_request(job.request)
    if job.HasField("outcome"):
        outcome = read_outcome(job.outcome, contract.decode_result)
    if job.HasField("failure"):
        failure = Failure(job.failure.code, job.failure.message)
    return JobStatus(
        id=job.id,
        state=job.state,
        kind=job.kind or None,
        batch_id=job.batch or None,
        batches=tuple(JobBatch(it.name, it.demand, it.id) for it in job.batches),
        tenant=job.tenant or None,
        schedule=_read_schedule(job.schedule) if job.HasField("schedule") else None,
        created_at=datetime.fromtimestamp(job.created_epoch_ms / 1000, UTC),
        attempts=job.attempts,
        failed_attempts=job.failed_attempts,
        progress=job.progress or None,
        request=request,
        failure=failure,
        outcome=outcome,
    )


def _read_schedule(sent: pb.Schedule) -> Schedule:
    time = datetime.fromtimestamp(sent.next_epoch_ms / 1000, UTC) if sent.next_epoch_ms else None
    return Schedule(sent.unique_key, sent.cron, sent.time_zone, time)


def read_outcome[Result](sent: pb.Outcome, decode: Callable[[bytes], Result]) -> Outcome[Result]:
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
    return Outcome(sent.id, sent.run, sent.worker or None, error, value)
