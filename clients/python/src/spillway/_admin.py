"""The calls that count, list and change the jobs of a Demand by a filter."""

from collections.abc import Callable, Collection, Mapping
from typing import Any, Literal, TypedDict

from spillway._contract import Contract
from spillway._errors import (
    SpillwayError,
    check_option,
    check_seconds,
    check_text,
    check_whole,
    refusing_arguments,
)
from spillway._flows import Flow, invoke
from spillway._jobs import (
    BatchStatus,
    BulkResult,
    JobCounts,
    JobPage,
    RedriveResult,
    read_status,
)
from spillway.app.v1 import work_pb2 as pb

OnProgress = Callable[[int], object]

_TEXT_FIELDS = {
    "state": "state",
    "kind": "kind",
    "batch_id": "batch",
    "tenant": "tenant",
    "code": "code",
}


class JobFilter(TypedDict, total=False):
    """Keyword arguments that select the jobs which match all of them.

    A call that only reads ignores a field that is None. A call that changes jobs refuses it, so
    that a missing value cannot select more jobs.
    """

    state: Literal["ready", "delayed", "running", "done", "dead", "cancelled", "expired"] | None
    """See `JobStatus.state`."""
    kind: str | None
    """An empty string selects the jobs without a kind."""
    batch_id: str | None
    """The batch that has added the jobs."""
    tenant: str | None
    """An empty string selects the jobs without one."""
    idempotency_key: str | None
    """The key of the add that made the job. Without `kind`, it selects jobs of all kinds."""
    unique_key: str | None
    """Without `kind`, it selects jobs of all kinds. Without `state`, also ended ones."""
    ordering_key: str | None
    """Like `idempotency_key` and `unique_key`, it must not be empty."""
    is_schedule: bool | None
    """Whether the job is a schedule that is open or dead. A run is none. Without this field, a
    cancel skips schedules, unless it has `ids` or `unique_key`."""
    code: str | None
    """The code of the job's error, or of its last attempt's."""
    older_than_seconds: float | None
    """The least time since the job ended, or else last failed, or else was added."""
    ids: Collection[str] | None
    """The ids of 1 to 1,000 jobs."""
    all: bool | None
    """True confirms an empty filter, `kind` or `tenant` in a call that changes jobs. A key without
    `tenant` selects the jobs of all tenants, and needs it too if a named tenant has that key."""


class Admin:
    """The flows behind the methods of `Demand` and `AsyncDemand`, which describe them."""

    def __init__(self, call: Callable[[pb.Call], Flow[pb.Called | SpillwayError]]) -> None:
        self._call = call

    def counts(self, filter: JobFilter) -> Flow[JobCounts]:
        bulk = pb.Bulk(action="count", filter=_encode_filter(filter, changes=False))
        totals = dict.fromkeys(pb.JobCounts.DESCRIPTOR.fields_by_name, 0)
        while True:
            sent = (yield from self.ask(pb.Call(bulk=bulk))).slice
            for field, count in sent.counts.ListFields():
                totals[field.name] += count
            if not sent.HasField("next"):
                return JobCounts(**totals)
            bulk.cursor = sent.next

    def list[Request, Result](
        self,
        contract: Contract[Request, Result],
        filter: JobFilter,
        limit: int,
        cursor: str | None,
    ) -> Flow[JobPage[Request, Result]]:
        with refusing_arguments():
            check_whole("limit", limit, 1, 1_000)
            check_text("cursor", "" if cursor is None else cursor)
        query = pb.ListJobs(
            filter=_encode_filter(filter, changes=False), limit=limit, cursor=cursor
        )
        page = (yield from self.ask(pb.Call(list=query))).page
        return JobPage([read_status(it, contract) for it in page.jobs], page.next or None)

    def has_ended(self, id: str) -> Flow[bool]:
        """It is also True for a job that this Demand does not have."""
        try:
            return (yield from self.ask(pb.Call(lookup=id))).job.HasField("outcome")
        except SpillwayError as error:
            if error.code in ("UNKNOWN_JOB", "OUTCOME_DROPPED", "QUEUE_LOST"):
                return True
            raise

    def set_paused(self, is_paused: bool) -> Flow[bool]:
        return (yield from self.ask(pb.Call(set_paused=is_paused))).has_changed

    def change(
        self, action: str, filter: JobFilter, limit: int | None, on_progress: OnProgress | None
    ) -> Flow[BulkResult]:
        result = yield from self._change(pb.Bulk(action=action), filter, limit, on_progress)
        return BulkResult(result.changed)

    def redrive(
        self, filter: JobFilter, limit: int | None, on_progress: OnProgress | None, restart: bool
    ) -> Flow[RedriveResult]:
        with refusing_arguments():
            check_option("restart", restart, isinstance(restart, bool), "True or False")
        return self._change(pb.Bulk(action="redrive", restart=restart), filter, limit, on_progress)

    def lookup_batch(self, id: str) -> Flow[BatchStatus | None]:
        with refusing_arguments():
            check_text("id", id)
        batch = (yield from self.ask(pb.Call(batch=pb.BatchCall(id=id)))).batch
        names = BatchStatus.__dataclass_fields__.keys() - {"id"}
        return (
            BatchStatus(id, **{it: getattr(batch, it) for it in names}) if batch.is_known else None
        )

    def _change(
        self, bulk: pb.Bulk, filter: JobFilter, limit: int | None, on_progress: OnProgress | None
    ) -> Flow[RedriveResult]:
        bulk.filter.CopyFrom(_encode_filter(filter, changes=True))
        bulk.all = bool(filter.get("all"))
        with refusing_arguments():
            check_whole("limit", 0 if limit is None else limit, 0, 2**32 - 1)
            is_valid = on_progress is None or callable(on_progress)
            check_option("on_progress", on_progress, is_valid, "a function")
        changed, skipped, is_full = 0, 0, False
        while True:
            if limit is not None:
                bulk.limit = limit - changed
            try:
                sent = (yield from self.ask(pb.Call(bulk=bulk))).slice
            except SpillwayError as error:
                if changed > 0:
                    error.message += f" The call had changed {changed} jobs before."
                raise
            changed += sum(count for _, count in sent.counts.ListFields())
            skipped, is_full = skipped + sent.skipped, is_full or sent.is_full
            if on_progress is not None:
                yield invoke(on_progress, changed)
            if not sent.HasField("next") or changed == limit:
                return RedriveResult(changed, skipped, is_full)
            bulk.cursor = sent.next

    def ask(self, call: pb.Call) -> Flow[pb.Called]:
        if isinstance(response := (yield from self._call(call)), SpillwayError):
            raise response
        return response


def _encode_filter(filter: Mapping[str, Any], *, changes: bool) -> pb.JobFilter:
    if unknown := filter.keys() - JobFilter.__optional_keys__:
        raise TypeError(f"A filter has no field {unknown.pop()!r}")
    sent = pb.JobFilter()
    with refusing_arguments():
        for name, value in filter.items():
            if value is None:
                check_option(name, value, not changes, "a value, or be left out")
            elif name == "all":
                check_option(name, value, isinstance(value, bool), "True or False")
            elif name == "is_schedule":
                check_option(name, value, isinstance(value, bool), "True or False")
                sent.is_schedule = value
            elif name == "older_than_seconds":
                check_seconds(name, value)
                sent.older_than_ms = value * 1000
            elif name == "ids":
                is_list = isinstance(value, Collection) and not isinstance(value, str)
                check_option(name, value, is_list and 0 < len(value) <= 1_000, "1 to 1,000 ids")
                for id in value:
                    check_text("an id", id)
                    sent.ids.append(id)
            elif name in ("idempotency_key", "unique_key", "ordering_key"):
                check_text(name, value)
                check_option(name, value, value != "", "a key of 1 to 256 characters")
                setattr(sent, name, value)
            else:
                check_text(name, value)
                setattr(sent, _TEXT_FIELDS[name], value)
    return sent
