"""Producers and workers for Spillway.

A producer adds items to a `Demand` or an `AsyncDemand`. A `Worker` runs a function for each item.
Both talk only to the sidecar of their program, whose socket is in `SPILLWAY_SOCKET`. Warnings go
to the logger `spillway`.
"""

from spillway._add_options import AddOptions
from spillway._contract import Contract, JsonContract, ProtobufContract
from spillway._demand import (
    AsyncDemand,
    AsyncTicket,
    Demand,
    Ticket,
)
from spillway._errors import (
    AcceptedAdd,
    AddManyError,
    FailedAdd,
    RejectError,
    RetryableError,
    SpillwayError,
    WorkerError,
)
from spillway._items import Failure, ItemStatus, Outcome
from spillway._worker import Attempt, Worker, current_attempt

__all__ = [
    "AcceptedAdd",
    "AddManyError",
    "AddOptions",
    "AsyncDemand",
    "AsyncTicket",
    "Attempt",
    "Contract",
    "Demand",
    "FailedAdd",
    "Failure",
    "ItemStatus",
    "JsonContract",
    "Outcome",
    "ProtobufContract",
    "RejectError",
    "RetryableError",
    "SpillwayError",
    "Ticket",
    "Worker",
    "WorkerError",
    "current_attempt",
]
