"""The jobs of a test environment (testing.py), and its responses to the calls of a Demand."""

import asyncio
import inspect
import json
import math
import secrets
import time
from collections import Counter, defaultdict
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextvars import Context, copy_context
from dataclasses import dataclass, field
from typing import Any, cast

from spillway._add_options import AddOptions
from spillway._awaitables import await_in_thread, resolve
from spillway._demand import _Demand
from spillway._errors import SpillwayError, cut, refusing_arguments
from spillway._jobs import Outcome, read_outcome
from spillway._producer import Call, Entry
from spillway._test_checks import (
    check_add,
    check_bulk,
    check_list,
    check_tenant,
    check_tenant_query,
)
from spillway._test_cron import Rule
from spillway.app.v1 import work_pb2 as pb

_MAX_PAGE_JOBS = 1_000
_HOUR_MS = 3_600_000
_DAY_MS = 24 * _HOUR_MS
_MAX_DELAYS = 10
"""However often a job is replaced, it is ready after this many delays."""
_NO_SETTINGS = pb.TenantSettings()
_TenantKey = tuple[str, str]
"""The names of a Demand and of one of its tenants."""


@dataclass(eq=False)
class AddedJob:
    """A job that the application has added, also through a batch. Merged adds are one job.

    Attributes:
        id: The id of the job.
        request: The request as a worker gets it.
        options: The options of the add that were not None, except for `watch`.
        batch_id: The batch that has added it, or None.
        state: One of the states of `JobStatus`. It is `ready` while it waits for a run, and
            `delayed` while it waits for the clock. A schedule stays `delayed`.
        attempts: The attempts that have begun. Each end of a sleep begins one.
        outcome: None until the job has finished.
    """

    id: str
    request: Any
    options: AddOptions
    _demand: _Demand[Any, Any] = field(repr=False)
    _entry: Entry = field(repr=False)
    _add: pb.Add = field(repr=False)
    _created_epoch_ms: int = field(repr=False)
    batch_id: str | None = None
    state: str = "ready"
    attempts: int = 0
    outcome: Outcome[Any] | None = None

    def __post_init__(self) -> None:
        self._checkpoint: bytes | None = None
        self._failure: dict[str, str] | None = None
        self._failed_epoch_ms = self._created_epoch_ms
        self._run = 1
        self._generation = self._wake_epoch_ms = 0
        # Progress restarts the first count, but not the second.
        self._failed_attempts = self._all_failures = 0
        self._pauses = 0
        self._is_discarded = self._is_retry = self._is_sleep = self._is_woken = False
        self._goes_to_handler = self.batch_id is None and "cron" not in self.options
        self._is_superseded = self._is_run = self._is_replaced_run = False
        self._rule: Rule | None = None
        self._expiry_epoch_ms = math.inf
        # When its adds began to have each of their delays, by that delay.
        self._debounce: list[tuple[int, int]] = []

    def _scope(self, key: str) -> tuple[object, ...]:
        """The jobs of one scope share an idempotency key or a unique key."""
        return self._tenant(), self._add.options.kind, self._rule is not None, key

    def _line(self) -> tuple[object, ...] | None:
        """The jobs of one line run one at a time, in the order of their adds."""
        options = self._add.options
        if options.unique_key:
            return self._scope(options.unique_key)
        return (self._tenant(), options.ordering_key) if options.ordering_key else None

    def _cost(self) -> float:
        return self._add.options.cost if "cost" in self.options else 1

    def _replace(self, new: AddedJob) -> None:
        """Takes the request of an add. Source: sidecar/work/jobs/unique-keys.ts."""
        for name in ("priority", "cost", "idempotency_key"):
            if name in self.options and (name == "idempotency_key" or name not in new.options):
                value = cast(dict[str, Any], new.options)[name] = self.options.get(name)
                setattr(new._add.options, name, value)
        if self.attempts > 0:
            self._generation, self._failure, self._debounce = self._generation + 1, None, []
            self.attempts = self._failed_attempts = self._all_failures = self._pauses = 0
        self.request, self.options, self._add = new.request, new.options, new._add
        self._rule, self._expiry_epoch_ms = new._rule, new._expiry_epoch_ms
        self._is_run = new._is_run
        now_epoch_ms, wake_epoch_ms = new._created_epoch_ms, new._wake_epoch_ms
        if not (self._debounce and new._debounce):
            self._debounce = new._debounce
        else:
            if new._debounce[0][1] != self._debounce[-1][1]:
                self._debounce += new._debounce
            first = self._debounce[0][0], max(delay_ms for _, delay_ms in self._debounce)
            limits = (at + _MAX_DELAYS * delay_ms for at, delay_ms in (first, self._debounce[-1]))
            wake_epoch_ms = min(wake_epoch_ms, *limits)
        self._wait(now_epoch_ms, wake_epoch_ms - now_epoch_ms)

    def _has_key(self, added_epoch_ms: int, now_epoch_ms: int) -> bool:
        """An idempotency key lasts for a day, and at least as long as a queue retains its job."""
        retained_ms = 7 * _DAY_MS if self.state == "dead" else _HOUR_MS
        end_epoch_ms = max(added_epoch_ms + _DAY_MS, self._failed_epoch_ms + retained_ms)
        return not self._is_discarded and (self.outcome is None or now_epoch_ms < end_epoch_ms)

    def _is_schedule(self) -> bool:
        return "cron" in self.options and self.outcome is None

    def _tenant(self) -> _TenantKey:
        return self._demand.name, self._add.options.tenant

    def _wait(
        self, now_epoch_ms: int, delay_ms: int, *, is_retry: bool = False, is_sleep: bool = False
    ) -> None:
        self.state = "delayed" if delay_ms > 0 else "ready"
        self._wake_epoch_ms, self._is_retry = now_epoch_ms + delay_ms, is_retry
        self._is_sleep, self._is_woken = is_sleep, False

    def _wake(self, now_epoch_ms: int) -> None:
        if self.state == "delayed" and self._is_sleep:
            self._wait(now_epoch_ms, 0)
        self._is_woken = self.state == "running"

    def _end(self, state: str, now_epoch_ms: int, **kind: Any) -> object:
        """Calls `on_outcome`. Returns an awaitable if that has not finished."""
        self._entry.end = sent = pb.Outcome(id=self.id, run=self._run, **kind)
        self.state, self.outcome = state, read_outcome(sent, self._demand._contract.decode_result)
        error, self._failed_epoch_ms = self.outcome.error, now_epoch_ms
        self._failure = None if error is None else {"code": error.code, "message": error.message}
        handler, context = self._demand._on_outcome, self._demand._context.copy()
        if handler is None or not self._goes_to_handler or self._run > 1:
            return None
        returned = context.run(handler, self.outcome)
        return await_in(context, returned) if inspect.isawaitable(returned) else None

    def _redrive(self, now_epoch_ms: int, restarts: bool) -> None:
        self._wait(now_epoch_ms, 0)
        self._expiry_epoch_ms = now_epoch_ms + (self._add.options.deadline_ms or math.inf)
        self.outcome, self._entry = None, Entry(None)
        self._entry.id, self._run = self.id, self._run + 1
        self.attempts = self._failed_attempts = self._all_failures = self._pauses = 0
        if restarts:
            self._checkpoint, self._generation = None, self._generation + 1

    def _batches(self) -> list[pb.JobBatch]:
        entries = json.loads(self._checkpoint)["steps"] if self._checkpoint else []
        return [
            pb.JobBatch(name=it["name"], demand=it["batch"]["demand"], id=it["batch"]["id"])
            for it in entries
            if "batch" in it
        ]

    def _status(self, *, is_listed: bool) -> pb.JobStatus:
        has_request = self.state == "dead" or (is_listed and self.outcome is None)
        options = self._add.options
        rule: dict[str, Any] = {"cron": options.cron, "time_zone": options.time_zone or "UTC"}
        rule["next_epoch_ms"] = self._wake_epoch_ms
        return pb.JobStatus(
            id=self.id,
            state=self.state,
            kind=self._add.options.kind,
            batch=self.batch_id,
            batches=None if is_listed else self._batches(),
            tenant=self._add.options.tenant,
            schedule={"unique_key": options.unique_key, **rule} if self._is_schedule() else None,
            created_epoch_ms=self._created_epoch_ms,
            attempts=self.attempts,
            failed_attempts=self._failed_attempts,
            request=self._add.request if has_request else None,
            failure=self._failure if is_listed else None,
            outcome=cast(pb.Outcome | None, self._entry.end),
        )


class Queues:
    """The queues of all Demands, and their clock."""

    def __init__(self) -> None:
        self.now_epoch_ms = time.time_ns() // 1_000_000
        self.jobs: list[AddedJob] = []
        self.paused: set[str] = set()
        # When the pause that a worker has asked for ends, by the name of its Demand.
        self.worker_pauses: dict[str, int] = {}
        self.tenant_pauses: dict[_TenantKey, pb.TenantPause] = {}
        self._tenant_settings: dict[_TenantKey, pb.TenantSettings] = {}
        self._batches: dict[tuple[str, str], pb.Batch] = {}
        # It may also have jobs that have ended since the clock last moved.
        self._recent: list[AddedJob] = []
        # The job of each idempotency key, and the request and time of its add.
        self._keys: dict[tuple[object, ...], tuple[AddedJob, object, int]] = {}
        # The job of each unique key that has started last.
        self._last_started: dict[object, AddedJob] = {}
        # When each erased tenant may add again.
        self._tombstones: dict[_TenantKey, int] = {}
        # The tokens that each tenant's rate has left, and when.
        self._buckets: dict[_TenantKey, tuple[float, int]] = {}

    def open_jobs(self) -> Iterator[AddedJob]:
        return (it for it in self._recent if it.outcome is None)

    def add(self, demand: _Demand[Any, Any], entry: Entry) -> AddedJob:
        """Returns the job that has the add, which may be an earlier one. Raises the refusal."""
        new = self._new_job(demand, entry)
        if self._is_erased(new):
            message = "The tenant was erased. Its adds are refused for 24 hours, or until `resume`."
            raise SpillwayError("TENANT_ERASED", message)
        key, now_epoch_ms = new._add.options.idempotency_key, self.now_epoch_ms
        # The test may change the request that it sees.
        request = demand._contract.decode_request(new._add.request)
        job, first_request, added_epoch_ms = self._keys.get(new._scope(key), (None, None, 0))
        if job is None or not job._has_key(added_epoch_ms, now_epoch_ms):
            job = self._merge(new)
            if key:
                self._keys[new._scope(key)] = job, request, now_epoch_ms
        elif request != first_request:
            message = "The idempotency key was already used for another request. Use a new key."
            raise SpillwayError("IDEMPOTENCY_CONFLICT", message)
        entry.id = job.id
        return job

    def remove(self, job: AddedJob) -> None:
        """Takes back an add, because its transaction has rolled back."""
        job._is_discarded = True
        self.jobs = [it for it in self.jobs if it is not job]
        self._recent = [it for it in self._recent if it is not job]

    def ahead_of(self, job: AddedJob) -> AddedJob | None:
        """Returns the first job of its ordering key or unique key, if that is another."""
        line = job._line()
        first = next(it for it in self.open_jobs() if it._line() == line) if line else job
        return None if first is job else first

    def may_start(self, job: AddedJob) -> bool:
        is_ready = job.state == "ready" and not job._is_discarded
        causes = self.held_back_by(job._tenant(), job._cost())
        return is_ready and not causes and self.ahead_of(job) is None

    def start(self, job: AddedJob) -> None:
        """Charges its tenant's rate, and supersedes the dead job of its unique key."""
        self.charge(job, job._cost())
        if job._add.options.unique_key:
            if (before := self._last_started.get(job._line(), job)) is not job:
                before._is_superseded = True
            self._last_started[job._line()] = job

    def charge(self, job: AddedJob, tokens: float) -> None:
        """Takes tokens of its tenant's rate, or with a negative number gives them back."""
        if self._rate_of(tenant := job._tenant()).per_second:
            self._buckets[tenant] = self._tokens_of(tenant) - tokens, self.now_epoch_ms

    def supersede(self) -> None:
        """Ends each job that has failed, and holds up a ready one of its unique key."""
        for job in self.open_jobs():
            if job.state == "ready" and job._add.options.unique_key:
                first = self.ahead_of(job) or job
                has_failed = first._failed_attempts + first._pauses > 0 and not first._checkpoint
                if first is job or not has_failed or first.state == "running":
                    continue
                if (
                    job._is_run
                    and first._failed_attempts
                    and "idempotency_key" not in first.options
                ):
                    self._end_replaced_run(first)
                else:
                    self._withdraw(first, "cancelled", "SUPERSEDED", "A newer request is ready.")

    def _end_replaced_run(self, job: AddedJob) -> None:
        """Only the newest such dead job of a key stays."""
        earlier = [it for it in self.jobs if it._is_replaced_run and it._line() == job._line()]
        for it in earlier:
            it._is_discarded = True
        job._is_replaced_run = job._is_superseded = True
        details = json.dumps({"earlierDeadRuns": len(earlier)})
        error = {**(job._failure or {}), "retryable": True, "details": details}
        block_on(job._end("dead", self.now_epoch_ms, error=error))

    def token_epoch_ms(self, tenant: _TenantKey) -> int:
        """Returns when the tenant's rate allows its next job."""
        per_second = self._rate_of(tenant).per_second
        missing = round(1 - self._tokens_of(tenant), 9) if per_second else 0
        return self.now_epoch_ms + (math.ceil(1000 * missing / per_second) if missing > 0 else 0)

    def _rate_of(self, tenant: _TenantKey) -> pb.RateLimit:
        return self._tenant_settings.get(tenant, _NO_SETTINGS).rate_limit

    def _tokens_of(self, tenant: _TenantKey) -> float:
        rate, (tokens, at_epoch_ms) = (
            self._rate_of(tenant),
            self._buckets.get(tenant, (math.inf, 0)),
        )
        return min(rate.burst, tokens + rate.per_second * (self.now_epoch_ms - at_epoch_ms) / 1000)

    def _is_erased(self, job: AddedJob) -> bool:
        return self._tombstones.get(job._tenant(), 0) > self.now_epoch_ms

    def _merge(self, new: AddedJob) -> AddedJob:
        """Stores a job, or returns the one of its unique key that stands for it."""
        options, line = new._add.options, new._line()
        same = [it for it in self.open_jobs() if it._line() == line] if options.unique_key else []
        last = same[-1] if same else None
        if last and options.keep_existing:
            return last
        waits = last and last._run == 1 and last.state != "running" and not last._checkpoint
        if last and waits and not (new._is_run and last._failed_attempts):
            last._replace(new)
        else:
            new._entry.id = new.id
            self.jobs.append(last := new)
            self._recent.append(new)
        if same:
            self.supersede()
        return last

    def _new_job(
        self, demand: _Demand[Any, Any], entry: Entry, batch_id: str | None = None
    ) -> AddedJob:
        """Raises the refusal."""
        add, entry.add, now_epoch_ms = cast(pb.Add, entry.add), None, self.now_epoch_ms
        options = cast(AddOptions, {k: v for k, v in entry.options.items() if v is not None})
        options.pop("watch", None)
        delay_seconds = options.get("delay_seconds") or 0
        # The real time has gone on since the clock was set, and `datetime.now()` is no delay.
        if (run_at := options.get("run_at")) and run_at.timestamp() > time.time():
            delay_seconds = max(0, run_at.timestamp() - now_epoch_ms / 1000)
        with refusing_arguments():
            check_add(options, delay_seconds)
            cron, zone = options.get("cron"), options.get("time_zone") or "UTC"
            rule = None if cron is None else Rule(cron, zone)
            next_epoch_ms = rule.next_epoch_ms(now_epoch_ms) if rule else None
        id, request = secrets.token_urlsafe(16), demand._contract.decode_request(add.request)
        job = AddedJob(id, request, options, demand, entry, add, now_epoch_ms, batch_id)
        job._rule = rule
        delay_ms = next_epoch_ms - now_epoch_ms if next_epoch_ms else round(delay_seconds * 1000)
        job._wait(now_epoch_ms, delay_ms)
        job._expiry_epoch_ms = now_epoch_ms + (add.options.deadline_ms or math.inf)
        job._debounce = [(now_epoch_ms, delay_ms)] if add.options.delay_ms else []
        return job

    def find(self, name: str, job_id: str) -> AddedJob | None:
        job = next((it for it in reversed(self.jobs) if it.id == job_id), None)
        return job if job and job._demand.name == name and not job._is_discarded else None

    def next_wake_epoch_ms(self) -> float:
        """Returns when time next changes a job or a tenant, or infinity."""
        times = [*map(end_of, self.tenant_pauses.values()), *self.worker_pauses.values()]
        times += [it for it in map(self.token_epoch_ms, self._buckets) if it > self.now_epoch_ms]
        for job in self.open_jobs():
            times.append(job._expiry_epoch_ms)
            if job.state == "delayed":
                times.append(job._wake_epoch_ms)
        return min(times, default=math.inf)

    def move_clock(self, epoch_ms: float) -> None:
        """Ends the delays, deadlines and pauses that are over, and adds the runs of schedules."""
        self.now_epoch_ms = now_epoch_ms = max(self.now_epoch_ms, int(epoch_ms))
        self._recent = list(self.open_jobs())
        self.worker_pauses = {k: v for k, v in self.worker_pauses.items() if v > now_epoch_ms}
        for tenant, pause in list(self.tenant_pauses.items()):
            if end_of(pause) <= now_epoch_ms:
                del self.tenant_pauses[tenant]
        for job in self.open_jobs():
            is_due = job.state == "delayed" and job._wake_epoch_ms <= now_epoch_ms
            if job._expiry_epoch_ms <= now_epoch_ms:
                self._withdraw(job, "expired", "DEADLINE_EXCEEDED", "The deadline has passed.")
            elif is_due and job._rule:
                self._add_run(job, job._wake_epoch_ms)
                job._wake_epoch_ms = job._rule.next_epoch_ms(now_epoch_ms)
            elif is_due:
                job.state = "ready"
        self.supersede()

    def held_back_by(self, tenant: _TenantKey, cost: float = 1) -> list[str]:
        """No limit of running jobs applies, because they run one at a time."""
        causes = {
            "tenant.pause": tenant in self.tenant_pauses,
            "tenant.rateLimit": self.token_epoch_ms(tenant) > self.now_epoch_ms,
            "demand.pause": tenant[0] in self.paused
            or (cost > 0 and tenant[0] in self.worker_pauses),
        }
        return [name for name, applies in causes.items() if applies]

    def pause_by_worker(self, job: AddedJob, fail: pb.Fail) -> None:
        """Lets the job wait, and pauses its tenant or its Demand. It shortens no pause."""
        now_epoch_ms, name = self.now_epoch_ms, job._demand.name
        pause_ms, demand_ms = (
            fail.long_pause_tenant_ms or fail.pause_tenant_ms,
            fail.pause_demand_ms,
        )
        job._pauses += 1
        # Source: `failSettlement` in sidecar/work/queue/demand-protocol.ts.
        wanted_ms = max(fail.delay_ms, 0 if job._cost() else demand_ms)
        held_ms = max(pause_ms, demand_ms if job._cost() else 0)
        job._wait(now_epoch_ms, wanted_ms if wanted_ms > held_ms else 0, is_retry=True)
        if demand_ms > 0:
            self.worker_pauses[name] = max(
                self.worker_pauses.get(name, 0), now_epoch_ms + demand_ms
            )
        if pause_ms == 0:
            return
        before = self.tenant_pauses.get(job._tenant())
        if before is None or end_of(before) < now_epoch_ms + pause_ms:
            message = fail.error.message.partition("; caused by ")[0]
            reason = cut(f"{fail.error.code}: {message}", 256)
            self._pause(job._tenant(), pb.PauseTenant(reason=reason, duration_ms=pause_ms))

    def respond(self, demand: _Demand[Any, Any], call: Call) -> pb.Called:
        """Raises the refusal."""
        name, sent = demand.name, call.message
        match sent.WhichOneof("kind"):
            case "list":
                return pb.Called(page=self._list(name, sent.list))
            case "bulk":
                return pb.Called(slice=self._bulk(name, sent.bulk))
            case "batch":
                if sent.batch.HasField("page"):
                    self._add_page(demand, sent.batch, call.options)
                return pb.Called(batch=self._look(name, sent.batch.id))
            case "set_paused":
                has_changed = (name in self.paused) != sent.set_paused
                (self.paused.add if sent.set_paused else self.paused.discard)(name)
                if not sent.set_paused and name in self.worker_pauses:
                    del self.worker_pauses[name]
                    has_changed = True
                return pb.Called(has_changed=has_changed)
            case "read_tenants":
                return pb.Called(tenants=self._read_tenants(name, sent.read_tenants))
            case "change_tenant":
                return pb.Called(has_changed=self._change_tenant(name, sent.change_tenant))
        if (job := self.find(name, sent.lookup or sent.cancel or sent.wake)) is None:
            if any(it.id == sent.cancel and it._demand.name == name for it in self.jobs):
                raise SpillwayError("OUTCOME_DROPPED", "The job was discarded.")
            raise unknown_error()
        if sent.wake:
            job._wake(self.now_epoch_ms)
        if sent.cancel and job.outcome is None:
            self._cancel(job)
        if sent.cancel and job.state != "cancelled":
            raise SpillwayError("ALREADY_ENDED", "The job has already ended.")
        return pb.Called(job=job._status(is_listed=False))

    def _cancel(self, job: AddedJob) -> None:
        self._withdraw(job, "cancelled", "CANCELLED", "A call has cancelled the job.")

    def _withdraw(self, job: AddedJob, state: str, code: str, message: str) -> None:
        block_on(job._end(state, self.now_epoch_ms, system={"code": code, "message": message}))

    def _matches(self, job: AddedJob, name: str, filter: pb.JobFilter) -> bool:
        own = {
            "state": job.state,
            "kind": job._add.options.kind,
            "batch": job.batch_id,
            "tenant": job._add.options.tenant,
            "idempotency_key": job._add.options.idempotency_key,
            "unique_key": job._add.options.unique_key,
            "ordering_key": job._add.options.ordering_key,
            "is_schedule": job._is_schedule(),
            "code": job._failure and job._failure["code"],
        }
        return (
            job._demand.name == name
            and not job._is_discarded
            and all(own.get(it.name, wanted) == wanted for it, wanted in filter.ListFields())
            and job._failed_epoch_ms <= self.now_epoch_ms - filter.older_than_ms
            and (not filter.ids or job.id in filter.ids)
        )

    def _list(self, name: str, query: pb.ListJobs) -> pb.JobPage:
        with refusing_arguments():
            check_list(query)
        page = pb.JobPage()
        for index in range(int(query.cursor or 0), len(self.jobs)):
            if self._matches(job := self.jobs[index], name, query.filter):
                if len(page.jobs) == query.limit:
                    page.next = str(index)
                    break
                page.jobs.append(job._status(is_listed=True))
        return page

    def _bulk(self, name: str, bulk: pb.Bulk) -> pb.BulkSlice:
        action, fields = bulk.action, [it.name for it, _ in bulk.filter.ListFields()]
        with refusing_arguments():
            check_bulk(bulk)
            if action != "count" and not bulk.all and "tenant" not in fields:
                self._check_tenants(name, bulk)
        if action == "cancel" and fields == ["batch"] and not bulk.HasField("limit"):
            self._seal(name, bulk.filter.batch)
        jobs = [it for it in self.jobs if self._matches(it, name, bulk.filter)]
        if action == "cancel":
            ends_schedules = not {"is_schedule", "unique_key", "ids"}.isdisjoint(fields)
            jobs = [it for it in jobs if it.outcome is None]
            jobs = [it for it in jobs if ends_schedules or not it._is_schedule()]
        elif action in ("redrive", "discard"):
            wakes = bulk.filter.state == "delayed"
            if not (wakes and bulk.filter.is_schedule):
                jobs = [it for it in jobs if (it._is_retry if wakes else it.state == "dead")]
        skipped = [it for it in jobs if action == "redrive" and self._has_newer(it)]
        jobs = [it for it in jobs if it not in skipped]
        jobs = jobs[: bulk.limit] if bulk.HasField("limit") else jobs
        counts = Counter(it.state for it in jobs)
        if action == "erase":
            self._erase((name, bulk.filter.tenant), jobs)
        for job in jobs:
            if action == "cancel":
                self._cancel(job)
            elif action == "redrive" and job._is_schedule():
                self._add_run(job, self.now_epoch_ms)
            elif action == "redrive" and job.state == "delayed":
                job._wait(self.now_epoch_ms, 0)
            elif action == "redrive":
                job._redrive(self.now_epoch_ms, bulk.restart)
                self._recent = [*(it for it in self._recent if it is not job), job]
            elif action == "discard":
                job._is_discarded = True
        return pb.BulkSlice(counts=pb.JobCounts(**counts), skipped=len(skipped))

    def _has_newer(self, job: AddedJob) -> bool:
        """Whether a dead job's unique key has a newer request, which waits or has started."""
        if job.state != "dead" or not job._add.options.unique_key:
            return False
        return job._is_superseded or any(it._line() == job._line() for it in self.open_jobs())

    def _add_run(self, schedule: AddedJob, epoch_ms: int) -> None:
        options = schedule.options.copy()
        options.pop("cron")
        options.pop("time_zone", None)
        add = pb.Add(request=schedule._add.request, options=schedule._add.options)
        for name in ("cron", "time_zone", "traceparent", "keep_existing"):
            add.options.ClearField(name)
        add.options.run_at_epoch_ms = epoch_ms
        run = self._new_job(schedule._demand, Entry(add, options=options))
        run._goes_to_handler, run._is_run = False, True
        self._merge(run)

    def _check_tenants(self, name: str, bulk: pb.Bulk) -> None:
        """Refuses a key that a named tenant has, on an open job or on one that would change."""
        keys = {it.name: key for it, key in bulk.filter.ListFields() if it.name.endswith("_key")}
        if keys and any(
            job._add.options.tenant
            and (job.outcome is None or (job.state == "dead" and bulk.action != "cancel"))
            and self._matches(job, name, pb.JobFilter(**keys))
            for job in self.jobs
        ):
            raise ValueError(
                "the filter has a key but no tenant, and a named tenant has that key. "
                "Name the tenant, or confirm it with all"
            )

    def _erase(self, tenant: _TenantKey, jobs: list[AddedJob]) -> None:
        for job in jobs:
            if job.outcome is None:
                for batch in job._batches():
                    if batch.demand == tenant[0]:
                        self._seal(batch.demand, batch.id)
                self._cancel(job)
            job._is_discarded = True
        self._tenant_settings.pop(tenant, None)
        self.tenant_pauses.pop(tenant, None)
        if tenant[1]:
            self._tombstones[tenant] = self.now_epoch_ms + _DAY_MS

    def _change_tenant(self, name: str, change: pb.ChangeTenant) -> bool:
        with refusing_arguments():
            check_tenant(change.name, change.pause.reason)
        tenant = name, change.name
        if change.HasField("resume"):
            was_erased = self._tombstones.pop(tenant, 0) > self.now_epoch_ms
            return self.tenant_pauses.pop(tenant, None) is not None or was_erased
        if change.HasField("pause"):
            return self._pause(tenant, change.pause)
        before = self._tenant_settings.pop(tenant, pb.TenantSettings())
        if change.configure.ListFields():
            self._tenant_settings[tenant] = change.configure
        return before != change.configure

    def _pause(self, tenant: _TenantKey, sent: pb.PauseTenant) -> bool:
        before = self.tenant_pauses.get(tenant)
        self.tenant_pauses[tenant] = pause = pb.TenantPause(
            reason=sent.reason,
            since_epoch_ms=before.since_epoch_ms if before else self.now_epoch_ms,
            until_epoch_ms=self.now_epoch_ms + sent.duration_ms if sent.duration_ms else None,
        )
        return pause != before

    def _read_tenants(self, name: str, query: pb.ReadTenants) -> pb.TenantPage:
        with refusing_arguments():
            check_tenant_query(query)
        jobs: defaultdict[str, list[AddedJob]] = defaultdict(list)
        for job in self.jobs:
            if job._demand.name == name and not job._is_discarded:
                jobs[job._add.options.tenant].append(job)

        def status_of(tenant: str) -> pb.TenantStatus:
            return self._tenant_status((name, tenant), jobs[tenant])

        if query.HasField("name"):
            return pb.TenantPage(tenants=[status_of(query.name)])
        if query.managed:
            managed = self._tenant_settings.keys() | self.tenant_pauses.keys()
            names = sorted(
                it for demand, it in managed if demand == name and f">{it}" > query.cursor
            )
            following = f">{names[query.limit - 1]}" if len(names) > query.limit else None
            return pb.TenantPage(tenants=map(status_of, names[: query.limit]), next=following)
        busy = [status_of(it) for it in jobs if any(job.outcome is None for job in jobs[it])]
        busy.sort(key=lambda it: (-it.counts.ready, -it.counts.running, it.name))
        return pb.TenantPage(tenants=busy[: query.limit])

    def _tenant_status(self, tenant: _TenantKey, jobs: list[AddedJob]) -> pb.TenantStatus:
        states = pb.TenantCounts.DESCRIPTOR.fields_by_name
        waits_ms = (self.now_epoch_ms - it._wake_epoch_ms for it in jobs if it.state == "ready")
        return pb.TenantStatus(
            name=tenant[1],
            counts=Counter(it.state for it in jobs if it.state in states),
            oldest_ready_seconds=max(waits_ms, default=0) / 1000,
            settings=self._tenant_settings.get(tenant),
            pause=self.tenant_pauses.get(tenant),
            held_back_by=self.held_back_by(tenant),
        )

    def _seal(self, name: str, id: str) -> None:
        if not (before := self._look(name, id)).is_sealed or before.open > 0:
            record = self._batches.setdefault((name, id), pb.Batch(is_known=True))
            record.is_sealed = record.was_cancelled = True

    def _add_page(
        self, demand: _Demand[Any, Any], call: pb.BatchCall, options: list[AddOptions]
    ) -> None:
        page = call.page
        record = self._batches.setdefault((demand.name, call.id), pb.Batch(is_known=True))
        if record.is_sealed or page.number != record.pages:
            return
        if (count := len(page.jobs)) > _MAX_PAGE_JOBS:
            message = f"The page has {count} jobs, but at most {_MAX_PAGE_JOBS} are allowed."
            raise SpillwayError("PAYLOAD_TOO_LARGE", message)
        if any(it.options.idempotency_key or it.options.unique_key for it in page.jobs):
            message = "A job of a batch has no idempotency key and no unique key. Leave it out."
            raise SpillwayError("INVALID_ARGUMENT", message)
        entries = [Entry(add, options=own) for add, own in zip(page.jobs, options, strict=True)]
        for job in [self._new_job(demand, entry, call.id) for entry in entries]:
            if self._is_erased(job):
                record.cancelled += 1
            else:
                self._merge(job)
        record.pages, record.added = record.pages + 1, record.added + count
        record.cursor, record.is_sealed = page.next, not page.HasField("next")

    def _look(self, name: str, id: str) -> pb.Batch:
        jobs = (it for it in self.jobs if it.batch_id == id and it._demand.name == name)
        counts: dict[str, Any] = Counter(it.state if it.outcome else "open" for it in jobs)
        batch = pb.Batch(**counts)
        batch.MergeFrom(record := self._batches.get((name, id), pb.Batch()))
        batch.cancelled = record.cancelled + counts["cancelled"]
        return batch


def end_of(pause: pb.TenantPause) -> float:
    """Returns when a pause ends, in ms since 1970, or infinity."""
    return pause.until_epoch_ms or math.inf


def unknown_error() -> SpillwayError:
    """The refusal of a job id that the Demand does not have."""
    return SpillwayError("UNKNOWN_JOB", "The job id is unknown.")


async def await_in(context: Context, value: object) -> None:
    """Awaits a value in a task with this context."""
    await asyncio.create_task(resolve(value), context=context)


def block_on(value: object) -> None:
    """Awaits an awaitable in a new event loop. This thread may have one that cannot run now."""
    if inspect.isawaitable(value):
        with ThreadPoolExecutor(1) as executor:
            executor.submit(copy_context().run, await_in_thread, value, None).result()
