"""Validates calls in a test environment, with the checks that the client leaves to the queue.

The rules are those of sidecar/work/queue/job-validation.ts, sidecar/work/jobs/job-filter.ts, and
job-changes.ts, tenant-changes.ts and tenant-views.ts in sidecar/work/queue. test/scenarios checks
that they agree. Each raises `ValueError`.
"""

import re

from spillway._add_options import AddOptions
from spillway._errors import check_option
from spillway.app.v1 import work_pb2 as pb

_DAY_SECONDS = 86_400
_KEY = r"[^\x00-\x1f\x7f]{1,256}", "1 to 256 characters, and no control characters"
_FORMS = {
    "kind": (r"[-\w.:/]{1,64}", "1 to 64 characters: letters, digits and _-.:/"),
    "batch": (r"[1-4]\.[-\w]+\.\d+\.[ -~]+", "the id of a batch"),
    "code": _KEY,
    "reason": _KEY,
    "cron": (r"[^\x00-\x08\n-\x1f\x7f]{1,256}", _KEY[1]),
    "time_zone": _KEY,
}
_STATES = {
    "count": tuple(pb.JobCounts.DESCRIPTOR.fields_by_name),
    "cancel": ("ready", "delayed", "running"),
    "redrive": ("dead", "delayed"),
    "discard": ("dead",),
    "erase": (),
}


def check_add(options: AddOptions, delay_seconds: float) -> None:
    """The options have no None. `delay_seconds` may also be the time until `run_at`."""
    for name, value in options.items():
        _check_form(name, value)
    for one, other in (("delay_seconds", "run_at"), ("unique_key", "ordering_key")):
        if one in options and other in options:
            raise ValueError(f"a job cannot have both {one} and {other}. Leave one out")
    is_near = delay_seconds <= 366 * _DAY_SECONDS
    check_option("run_at", str(options.get("run_at")), is_near, "at most 366 days from now")
    if (deadline := options.get("deadline_seconds")) is not None:
        is_valid = delay_seconds < deadline <= delay_seconds + 7 * _DAY_SECONDS
        wanted = f"longer than the delay of {delay_seconds} s, by at most 7 days"
        check_option("deadline_seconds", deadline, is_valid, wanted)


def check_list(query: pb.ListJobs) -> None:
    """A cursor of the test environment is an index."""
    check_bulk(pb.Bulk(action="count", filter=query.filter))
    check_option("cursor", query.cursor, (query.cursor or "0").isdecimal(), "the next of a page")


def check_bulk(bulk: pb.Bulk) -> None:
    """A filter that a variable without a value can produce changes jobs only with `all`."""
    action, states = bulk.action, _STATES[bulk.action]
    fields = {it.name: value for it, value in bulk.filter.ListFields()}
    is_confirmed = bulk.all or action == "count"
    if not (fields or is_confirmed):
        raise ValueError(f"the filter is empty. Name what to {action}, or confirm it with all")
    for name, value in fields.items():
        if name == "state":
            check_option(name, value, value in states, f"one of these: {', '.join(states)}")
        elif name in ("kind", "tenant") and value == "":
            wanted = f"confirmed with all, because it would {action} the jobs without one"
            check_option(name, value, is_confirmed, wanted)
        else:
            _check_form(name, value)
    if bulk.restart and bulk.filter.state == "delayed":
        raise ValueError("restart is only for the redrive of dead jobs. Leave it out")


def check_tenant(name: str, reason: str = "") -> None:
    """The name of a tenant and the reason of its pause may both be empty."""
    for field, value in (("tenant", name), ("reason", reason)):
        if value:
            _check_form(field, value)


def check_tenant_query(query: pb.ReadTenants) -> None:
    """A cursor of the test environment is `>` and the last name of its page."""
    check_tenant(query.name)
    if query.HasField("cursor"):
        is_valid = query.managed and query.cursor.startswith(">")
        check_option("cursor", query.cursor, is_valid, "the next of a page, and needs managed")


def _check_form(name: str, value: object) -> None:
    if form := _KEY if name.endswith("_key") or name == "tenant" else _FORMS.get(name):
        pattern, wanted = form
        check_option(name, value, re.fullmatch(pattern, str(value), re.ASCII) is not None, wanted)
