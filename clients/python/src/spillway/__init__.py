"""Producers and workers for Spillway.

A producer adds items to a `Demand` or an `AsyncDemand`. A `Worker` runs a function for each item.
Both talk only to the sidecar of their program, whose socket is in `SPILLWAY_SOCKET`. Warnings go
to the logger `spillway`.
"""

from spillway._contract import Contract, JsonContract, ProtobufContract
from spillway._demand import (
    AddOptions,
    AsyncDemand,
    AsyncTicket,
    Demand,
    ItemStatus,
    Outcome,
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
