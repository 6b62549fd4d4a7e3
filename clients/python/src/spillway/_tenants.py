"""The calls that read and change the tenants of a Demand, and the values that describe them."""

from contextvars import ContextVar
from dataclasses import dataclass
from datetime import UTC, datetime

from spillway._admin import Admin, OnProgress
from spillway._errors import (
    SpillwayError,
    check_number,
    check_option,
    check_text,
    check_whole,
    refusing_arguments,
)
from spillway._flows import Flow, run, run_async
from spillway._jobs import BulkResult
from spillway.app.v1 import work_pb2 as pb

_MAX_LIMIT = 1_000_000
_MAX_PAUSE_SECONDS = 366 * 86_400

current_job: ContextVar[pb.Job] = ContextVar("spillway.job")
"""The job on which the calling function works."""


@dataclass(frozen=True)
class RateLimit:
    """How fast a tenant's jobs are given to workers. Every attempt counts.

    Attributes:
        per_second: The average, from 0.001 to 1,000,000.
        burst: How many may start at once after an idle time, from 1 to 1,000,000. Default: 1.
    """

    per_second: float
    burst: int = 1


@dataclass(frozen=True)
class TenantSettings:
    """The arguments of the last `Tenant.configure`. Those that it has left out are None."""

    weight: float | None
    max_running: int | None
    rate_limit: RateLimit | None


@dataclass(frozen=True)
class TenantCounts:
    """The number of a tenant's open and dead jobs. `Demand.counts` also has the other states."""

    ready: int
    running: int
    delayed: int
    dead: int


@dataclass(frozen=True)
class TenantPause:
    """Why none of a tenant's jobs starts, and for how long.

    Attributes:
        reason: As in the call, so it may be empty. That of a worker's pause is `CODE: message`.
        since: When it began, in UTC.
        until: When it ends, in UTC, or None if only `resume` ends it.
    """

    reason: str
    since: datetime
    until: datetime | None


@dataclass(frozen=True)
class TenantStatus:
    """A tenant at the moment of its call.

    Attributes:
        name: It is empty for the jobs without a tenant.
        counts: Its jobs, by their states.
        oldest_ready_seconds: How long its oldest ready job has waited, or 0 if it has none.
        settings: What makes it differ from the other tenants.
        pause: None if it is not paused.
        held_back_by: What would keep its next job from starting now. Its own causes are
            `tenant.pause`, `tenant.maxRunning` and `tenant.rateLimit`. Those of the Demand are
            `demand.pause`, `maxRunning.perTenant`, `rateLimit.perTenant`, `maxRunning.demand`,
            `rateLimit.demand`, and `queue.maxBytes` with PostgreSQL.
    """

    name: str
    counts: TenantCounts
    oldest_ready_seconds: float
    settings: TenantSettings
    pause: TenantPause | None
    held_back_by: list[str]


@dataclass(frozen=True)
class TenantPage:
    """A page of `Demand.tenants`.

    Attributes:
        tenants: With `managed` they are sorted by name. Otherwise the most ready jobs come first.
        next: The `cursor` of the next page, or None if this is the last.
    """

    tenants: list[TenantStatus]
    next: str | None


class _Tenant:
    def __init__(self, admin: Admin, name: str) -> None:
        """Only a Demand makes a tenant. @private."""
        with refusing_arguments():
            _check_short_text("name", name)
        self._admin, self._name = admin, name

    @property
    def name(self) -> str:
        """The `tenant` of its jobs. It is empty for the jobs without one."""
        return self._name

    def _configure(
        self, weight: float | None, max_running: int | None, rate_limit: RateLimit | None
    ) -> Flow[bool]:
        settings = pb.TenantSettings()
        with refusing_arguments():
            if weight is not None:
                check_number("weight", weight, 0.01, 100)
                settings.weight = float(weight)
            if max_running is not None:
                check_whole("max_running", max_running, 1, _MAX_LIMIT)
                settings.max_running = max_running
            if rate_limit is not None:
                settings.rate_limit.CopyFrom(_encode_rate_limit(rate_limit))
        return self._change(pb.ChangeTenant(name=self._name, configure=settings))

    def _pause(self, reason: str | None, duration_seconds: float | None) -> Flow[bool]:
        pause = pb.PauseTenant()
        with refusing_arguments():
            if reason is not None:
                _check_short_text("reason", reason)
                pause.reason = reason
            if duration_seconds is not None:
                check_number("duration_seconds", duration_seconds, 0.001, _MAX_PAUSE_SECONDS)
                pause.duration_ms = round(duration_seconds * 1000)
        return self._change(pb.ChangeTenant(name=self._name, pause=pause))

    def _resume(self) -> Flow[bool]:
        return self._change(pb.ChangeTenant(name=self._name, resume=True))

    def _change(self, change: pb.ChangeTenant) -> Flow[bool]:
        return (yield from self._admin.ask(pb.Call(change_tenant=change))).has_changed

    def _status(self) -> Flow[TenantStatus]:
        return (yield from _read(self._admin, pb.ReadTenants(name=self._name))).tenants[0]

    def _erase(self, all: bool, on_progress: OnProgress | None) -> Flow[BulkResult]:
        job, admin, name = current_job.get(None), self._admin, self._name
        if job and job.tenant == name and not (yield from admin.has_ended(job.id)):
            raise SpillwayError(
                "INVALID_ARGUMENT",
                "A job cannot erase its own tenant, because it would vanish before its later "
                f"steps. Add such a job {'without a tenant' if name else 'to another Demand'}.",
            )
        return (yield from admin.change("erase", {"tenant": name, "all": all}, None, on_progress))


class Tenant(_Tenant):
    """One tenant of a Demand, from `Demand.tenant`. It need not have any job.

    Its settings and its pause last as long as the queue. At most 10,000 tenants of a Demand may
    have any from these calls. Each call raises `SpillwayError`: `INVALID_ARGUMENT` for a bad value
    or one tenant too many, which changes nothing, or else what `Demand.lookup` raises.

    ```python
    acme = mails.tenant("acme")
    acme.configure(weight=4, rate_limit=spillway.RateLimit(per_second=50, burst=5))
    acme.pause(reason="unpaid invoice")
    print(acme.status().held_back_by)
    acme.resume()
    ```
    """

    def configure(
        self,
        *,
        weight: float | None = None,
        max_running: int | None = None,
        rate_limit: RateLimit | None = None,
    ) -> bool:
        """Replaces all its settings, so a call without arguments removes them.

        They act at once, also on jobs that wait. Its pause stays as it is.

        Args:
            weight: With 4, it gets four times the slots of a tenant with the default of 1, while
                both have jobs. From 0.01 to 100.
            max_running: Instead of the Demand's `maxRunning.perTenant`. From 1 to 1,000,000.
            rate_limit: Instead of the Demand's `rateLimit.perTenant`.

        Returns:
            Whether that has changed anything.
        """
        return run(self._configure(weight, max_running, rate_limit))

    def pause(self, *, reason: str | None = None, duration_seconds: float | None = None) -> bool:
        """Lets none of its jobs start. Adds and running jobs go on. It replaces any earlier pause.

        Args:
            reason: `status` and `spillway explain` show it. One line of at most 256 characters.
            duration_seconds: From 0.001 s to 366 days. Default: only `resume` ends the pause.

        Returns:
            Whether that has changed anything.
        """
        return run(self._pause(reason, duration_seconds))

    def resume(self) -> bool:
        """Ends its pause, also that of a worker. After `erase`, it allows its adds again.

        Returns:
            Whether that has changed anything.
        """
        return run(self._resume())

    def status(self) -> TenantStatus:
        """Reads its counts, settings and pause, even if the queue has nothing of it."""
        return run(self._status())

    def erase(self, *, all: bool = False, on_progress: OnProgress | None = None) -> BulkResult:
        """Cancels its open jobs, and deletes all that this Demand has of it. That is final.

        That is its jobs in every state, their results and checkpoints, its keys, its settings and
        its pause. For 24 hours, or until `resume`, the adds of a named tenant are then refused with
        `TENANT_ERASED`. It works in slices, like `Demand.cancel_many`. If it is interrupted, the
        tenant stays paused until you repeat it. A job that it would delete cannot call it.

        Args:
            all: Only True lets it erase the jobs without a tenant.
            on_progress: Gets the number of deleted jobs after each slice. Raise in it to stop.

        Returns:
            The number of deleted jobs, as `changed`.
        """
        return run(self._erase(all, on_progress))


class AsyncTenant(_Tenant):
    """A `Tenant` for asyncio, from `AsyncDemand.tenant`."""

    async def configure(
        self,
        *,
        weight: float | None = None,
        max_running: int | None = None,
        rate_limit: RateLimit | None = None,
    ) -> bool:
        """Replaces all its settings like `Tenant.configure`."""
        return await run_async(self._configure(weight, max_running, rate_limit))

    async def pause(
        self, *, reason: str | None = None, duration_seconds: float | None = None
    ) -> bool:
        """Pauses it like `Tenant.pause`."""
        return await run_async(self._pause(reason, duration_seconds))

    async def resume(self) -> bool:
        """Ends its pause like `Tenant.resume`."""
        return await run_async(self._resume())

    async def status(self) -> TenantStatus:
        """Reads it like `Tenant.status`."""
        return await run_async(self._status())

    async def erase(
        self, *, all: bool = False, on_progress: OnProgress | None = None
    ) -> BulkResult:
        """Deletes all that this Demand has of it, like `Tenant.erase`."""
        return await run_async(self._erase(all, on_progress))


def list_tenants(admin: Admin, managed: bool, limit: int, cursor: str | None) -> Flow[TenantPage]:
    """The flow behind `Demand.tenants`."""
    with refusing_arguments():
        check_option("managed", managed, isinstance(managed, bool), "True or False")
        check_whole("limit", limit, 1, 100)
        check_text("cursor", "" if cursor is None else cursor)
    return _read(admin, pb.ReadTenants(managed=managed, limit=limit, cursor=cursor))


def _read(admin: Admin, query: pb.ReadTenants) -> Flow[TenantPage]:
    page = (yield from admin.ask(pb.Call(read_tenants=query))).tenants
    next = page.next if page.HasField("next") else None
    return TenantPage([_read_status(it) for it in page.tenants], next)


def _check_short_text(name: str, value: str) -> None:
    check_text(name, value)
    check_option(name, value, len(value) <= 256, "at most 256 characters")


def _encode_rate_limit(limit: RateLimit) -> pb.RateLimit:
    check_option("rate_limit", limit, isinstance(limit, RateLimit), "a spillway.RateLimit")
    check_number("per_second", limit.per_second, 0.001, _MAX_LIMIT)
    check_whole("burst", limit.burst, 1, _MAX_LIMIT)
    return pb.RateLimit(per_second=float(limit.per_second), burst=limit.burst)


def _read_status(sent: pb.TenantStatus) -> TenantStatus:
    counts, settings, rate = sent.counts, sent.settings, sent.settings.rate_limit
    rate_limit, pause = None, None
    if settings.HasField("rate_limit"):
        rate_limit = RateLimit(rate.per_second, rate.burst)
    if sent.HasField("pause"):
        since = datetime.fromtimestamp(sent.pause.since_epoch_ms / 1000, UTC)
        until = datetime.fromtimestamp(sent.pause.until_epoch_ms / 1000, UTC)
        has_end = sent.pause.HasField("until_epoch_ms")
        pause = TenantPause(sent.pause.reason, since, until if has_end else None)
    return TenantStatus(
        name=sent.name,
        counts=TenantCounts(counts.ready, counts.running, counts.delayed, counts.dead),
        oldest_ready_seconds=sent.oldest_ready_seconds,
        settings=TenantSettings(settings.weight or None, settings.max_running or None, rate_limit),
        pause=pause,
        held_back_by=list(sent.held_back_by),
    )
