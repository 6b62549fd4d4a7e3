"""Adds a job through the program's own connection to PostgreSQL. It depends on no driver."""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from google.protobuf.json_format import MessageToJson
from google.protobuf.message import Message

from spillway._connections import Connection, check_transaction, server_error_of
from spillway._errors import SpillwayError
from spillway.app.v1 import work_pb2 as pb

# Durations count from the database's clock. Source: sidecar/work/postgres/sql/adds.sql.
# Every name is qualified, because another role may be able to write to the search_path.
STATEMENT = """select spillway.add(
  %s::pg_catalog.text, %s::pg_catalog.text::pg_catalog.jsonb, %s::int,
  pg_catalog.to_timestamp(%s::float operator(pg_catalog./) 1000),
  pg_catalog.clock_timestamp() operator(pg_catalog.+)
    (%s::float operator(pg_catalog.*) interval '1 ms'),
  %s::pg_catalog.text, %s::pg_catalog.text, %s::pg_catalog.text, %s::pg_catalog.text,
  kind => %s::pg_catalog.text, max_attempts => %s::int,
  cron => %s::pg_catalog.text, time_zone => %s::pg_catalog.text,
  unique_key => %s::pg_catalog.text, if_exists => %s::pg_catalog.text, cost => %s::float,
  delay => %s::float operator(pg_catalog.*) interval '1 ms') as id"""

_FIELDS = (
    "priority",
    "run_at_epoch_ms",
    "deadline_ms",
    "tenant",
    "ordering_key",
    "idempotency_key",
    "traceparent",
    "kind",
    "max_attempts",
    "cron",
    "time_zone",
    "unique_key",
    "if_exists",
    "cost",
    "delay_ms",
)

# What a missing schema or grant needs, by SQLSTATE.
_REMEDIES = {
    "3F000": "The database lacks the schema spillway. Run `spillway postgres schema | psql` on it. "
    "On your own machine, the first `spillway up` creates it.",
    "42501": "This user may not call spillway.add. Run `spillway postgres schema "
    "--application-role USER | psql` as the owner of the schema.",
}


def parameters_of(connection: Connection, demand: str, request: object, add: pb.Add) -> list[Any]:
    """Refuses what it can without a statement, because one that fails aborts the transaction."""
    check_transaction(connection)
    if add.options.HasField("unique_key") and add.options.HasField("ordering_key"):
        message = "A job cannot have both unique_key and ordering_key. Leave out ordering_key."
        raise SpillwayError("INVALID_ARGUMENT", message)
    if add.options.HasField("delay_ms") and add.options.HasField("run_at_epoch_ms"):
        message = "A job cannot have both delay_seconds and run_at. Leave one out."
        raise SpillwayError("INVALID_ARGUMENT", message)
    given = {field.name: value for field, value in add.options.ListFields()}
    given["traceparent"] = add.options.traceparent or None
    given["if_exists"] = "keep" if given.get("keep_existing") else None
    if isinstance(request, Message):
        text = MessageToJson(request, ensure_ascii=False)
    else:
        text = add.request.decode()
    if re.search(r"\\u(0000|d[89a-f])", text.replace("\\\\", ""), re.IGNORECASE):
        message = "PostgreSQL cannot store a NUL or half a surrogate pair in JSON. Remove it."
        raise SpillwayError("INVALID_PAYLOAD", message)
    return [demand, text, *map(given.get, _FIELDS)]


@contextmanager
def raising_refusals() -> Iterator[None]:
    """Turns the database's refusal into a `SpillwayError`. Other errors stay the driver's."""
    try:
        yield
    except Exception as error:
        state, message = server_error_of(error)
        if remedy := _REMEDIES.get(state):
            raise SpillwayError("NOT_CONFIGURED", remedy) from error
        refusal = re.fullmatch(r"([A-Z_]+): (.*)", message, re.DOTALL)
        if state != "22023" or refusal is None:
            raise
        raise SpillwayError(*refusal.groups()) from error
