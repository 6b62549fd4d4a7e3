"""The options of an add, and the message that carries them."""

from collections.abc import Mapping
from contextlib import AbstractContextManager
from datetime import datetime
from typing import Literal, TypedDict

from spillway._contract import Contract
from spillway._errors import SpillwayError, check_cost, check_option, check_text, check_whole, to_ms
from spillway._stream import MAX_COMMAND_BYTES
from spillway._tracing import Span, span
from spillway.app.v1 import work_pb2 as pb

NO_RESULT = "A schedule never runs, so it has no result. Do not wait for one: its runs have them."

URGENT_PRIORITY = 10

_TEXT_OPTIONS = ("tenant", "kind", "cron", "time_zone", "traceparent")
_NOT_IN_SCHEDULE = ("delay_seconds", "run_at", "deadline_seconds", "idempotency_key")
# Source: runtime/pure/job-key.ts.
_MANIFEST_KEY_PREFIX = "spec.schedules/"


class AddOptions(TypedDict, total=False):
    """The keyword arguments of an add. None is the same as leaving one out."""

    kind: str | None
    """Says which sort of work the job is. A worker can have a function for each kind, and filters
    select by it. At most 64 characters: letters, digits and `_-.:/`."""
    max_attempts: int | None
    """Instead of the Demand's `retry.maxAttempts`. From 1 to 100."""
    idempotency_key: str | None
    """Adds with the same key, tenant, kind and request are one job. At most 256 characters."""
    ordering_key: str | None
    """Jobs with the same key and tenant run one at a time, in order. At most 256 characters."""
    tenant: str | None
    """A free slot goes to the tenant that runs fewest jobs. At most 256 characters."""
    unique_key: str | None
    """Replaces the request and delay of a job with this key, tenant and kind that waits, also for
    a retry, and gets its handle. If it runs, one more may wait. At most 256 characters."""
    if_exists: Literal["keep", "replace"] | None
    """With `keep`, an add gets the handle of the job with its `unique_key` that waits or runs, and
    changes nothing. Default: `replace`."""
    cron: str | None
    """With `unique_key`, the job is a schedule. It never runs and has no result, but adds a run at
    each time of this expression, such as `0 9 * * 1`. Another add with the key changes it. It takes
    no delay, `run_at`, deadline, `idempotency_key` or `watch`."""
    time_zone: str | None
    """The IANA time zone of `cron`, such as `Europe/Berlin`. Default: UTC."""
    priority: int | None
    """From 0 to 10, and a higher one goes first. 10 is urgent: it passes the jobs of other tenants
    too, and the children of its batches inherit it. Default: 4."""
    cost: float | None
    """The tokens that each attempt takes from the Demand's rate and from its tenant's, up to
    1,000,000,000. With 0, neither the Demand's rate nor `pause_demand_seconds` holds the job.
    Default: 1."""
    delay_seconds: float | None
    """The job does not start before this time has passed. At most 366 days."""
    run_at: datetime | None
    """Instead of a delay: when the job starts, with a time zone. A past time means at once."""
    deadline_seconds: float | None
    """The job ends with `DEADLINE_EXCEEDED` if it has no result by then. At most 7 days more
    than its delay."""
    traceparent: str | None
    """W3C trace context for the worker. Default: that of the current OpenTelemetry span."""
    watch: bool | None
    """Requests the outcome with the add, so it reaches the handle even if the queue does not retain
    it for long enough. The sidecars need memory for that until the job ends. Default: False."""


class OutcomeKey(str):
    """An idempotency key that this library has made up. It ends with the job's outcome."""


def check_add_options(options: Mapping[str, object]) -> None:
    """Refuses what protobuf would refuse without a name. The sidecar checks the rest."""
    if unknown := options.keys() - AddOptions.__optional_keys__:
        raise TypeError(f"An add has no option {unknown.pop()!r}")
    try:
        for name, value in options.items():
            if value is None:
                continue
            if name == "priority":
                check_whole(name, value, 0, URGENT_PRIORITY)
            elif name == "cost":
                check_cost(value)
            elif name == "max_attempts":
                check_whole(name, value, 1, 100)
            elif name.endswith("_key") or name in _TEXT_OPTIONS:
                check_text(name, value)
            elif name == "if_exists":
                check_option(name, value, value in ("keep", "replace"), "keep or replace")
            elif name == "watch":
                check_option(name, value, isinstance(value, bool), "True or False")
    except ValueError as cause:
        raise SpillwayError("INVALID_ARGUMENT", f"An option is not valid: {cause}.") from None


def pop_traceparent(options: AddOptions) -> str | None:
    """Takes out the parent of the add's span."""
    if (traceparent := options.pop("traceparent", None)) is not None:
        check_add_options({"traceparent": traceparent})
    return traceparent


def send_span(demand: str, options: AddOptions) -> AbstractContextManager[Span]:
    """Returns the span of an add, and takes its parent out of the options."""
    return span("send", demand, pop_traceparent(options), options.get("kind"))


def encode_request[Request](contract: Contract[Request], request: Request) -> bytes:
    """Raises `SpillwayError` if the request does not fit the contract."""
    try:
        return contract.encode_request(request)
    except Exception as cause:
        raise SpillwayError("INVALID_PAYLOAD", f"The job is not valid: {cause}.") from cause


def encode_add[Request](
    contract: Contract[Request], request: Request, options: AddOptions, traceparent: str | None
) -> pb.Add:
    """Raises `SpillwayError` if no queue would accept the job."""
    check_add_options(options)
    payload = encode_request(contract, request)
    if options.get("watch") and options.get("cron") is not None:
        raise SpillwayError("INVALID_ARGUMENT", NO_RESULT)
    try:
        _check_schedule(options)
        if options.get("if_exists") and options.get("unique_key") is None:
            raise ValueError("if_exists needs a unique_key, by which the existing job is found")
        delay, deadline = options.get("delay_seconds"), options.get("deadline_seconds")
        message = pb.AddOptions(
            idempotency_key=options.get("idempotency_key"),
            ordering_key=options.get("ordering_key"),
            tenant=options.get("tenant"),
            unique_key=options.get("unique_key"),
            cron=options.get("cron"),
            time_zone=options.get("time_zone"),
            kind=options.get("kind"),
            max_attempts=options.get("max_attempts"),
            priority=options.get("priority"),
            cost=options.get("cost"),
            delay_ms=None if delay is None else to_ms("delay_seconds", delay, 366),
            run_at_epoch_ms=_epoch_ms(options.get("run_at")),
            deadline_ms=None if deadline is None else to_ms("deadline_seconds", deadline, 373),
            traceparent=traceparent,
        )
    except (TypeError, ValueError) as cause:
        raise SpillwayError("INVALID_ARGUMENT", f"An option is not valid: {cause}.") from cause
    if options.get("if_exists") == "keep":
        message.keep_existing = True
    if isinstance(options.get("idempotency_key"), OutcomeKey):
        message.key_lifetime = "outcome"
    add = pb.Add(
        request=payload,
        without_outcome=not options.get("watch"),
        options=message if message.ByteSize() else None,
    )
    if (size_bytes := add.ByteSize()) > MAX_COMMAND_BYTES:
        raise SpillwayError(
            "PAYLOAD_TOO_LARGE",
            f"The job has {size_bytes} bytes, but no Demand takes more than "
            f"{MAX_COMMAND_BYTES}. Send less, for example a link to the data.",
        )
    return add


def _check_schedule(options: AddOptions) -> None:
    """It does not parse the expression or the time zone."""
    if options.get("cron") is None:
        if options.get("time_zone") is not None:
            raise ValueError("time_zone is that of cron. Give both, or neither")
    elif (key := options.get("unique_key")) is None:
        raise ValueError("cron needs a unique_key, by which the schedule is changed and cancelled")
    elif key.startswith(_MANIFEST_KEY_PREFIX):
        raise ValueError(f"only a manifest's schedule has a key with {_MANIFEST_KEY_PREFIX} first")
    elif name := next((it for it in _NOT_IN_SCHEDULE if options.get(it) is not None), None):
        raise ValueError(f"a schedule takes no {name}. Leave it out")


def _epoch_ms(run_at: datetime | None) -> int | None:
    if run_at is None:
        return None
    if not isinstance(run_at, datetime) or run_at.utcoffset() is None or run_at.timestamp() < 0:
        raise ValueError(f"run_at is {run_at!r}. It must be a datetime with tzinfo, from 1970 on")
    return round(run_at.timestamp() * 1000)
