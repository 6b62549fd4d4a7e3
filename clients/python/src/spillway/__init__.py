"""Producers and workers for Spillway.

A producer adds jobs to a `Demand` or an `AsyncDemand`. A `Worker` runs a function for each
job, and that function finds steps, sleeps and batches in its `Attempt`. Producers and workers talk
only to the sidecar of their program, whose socket is in `SPILLWAY_SOCKET`. Warnings go to the
logger "spillway". `spillway.testing` runs both without a sidecar.
"""

from spillway._add_options import AddOptions
from spillway._admin import JobFilter
from spillway._attempt import Attempt, current_attempt
from spillway._connections import Connection
from spillway._contract import Contract, JsonContract, ProtobufContract
from spillway._demand import (
    AsyncDemand,
    AsyncJobHandle,
    Demand,
    JobHandle,
)
from spillway._errors import (
    AcceptedAdd,
    AddManyError,
    FailedAdd,
    Interrupted,
    RejectError,
    RetryableError,
    SpillwayError,
    StepError,
    WorkerError,
)
from spillway._jobs import (
    BatchResult,
    BatchStatus,
    BulkResult,
    Failure,
    JobBatch,
    JobCounts,
    JobPage,
    JobStatus,
    Outcome,
    RedriveResult,
    Schedule,
)
from spillway._tenants import (
    AsyncTenant,
    RateLimit,
    Tenant,
    TenantCounts,
    TenantPage,
    TenantPause,
    TenantSettings,
    TenantStatus,
)
from spillway._worker import CapabilityDecorator, Worker

__all__ = [
    "AcceptedAdd",
    "AddManyError",
    "AddOptions",
    "AsyncDemand",
    "AsyncJobHandle",
    "AsyncTenant",
    "Attempt",
    "BatchResult",
    "BatchStatus",
    "BulkResult",
    "CapabilityDecorator",
    "Connection",
    "Contract",
    "Demand",
    "FailedAdd",
    "Failure",
    "Interrupted",
    "JobBatch",
    "JobCounts",
    "JobFilter",
    "JobHandle",
    "JobPage",
    "JobStatus",
    "JsonContract",
    "Outcome",
    "ProtobufContract",
    "RateLimit",
    "RedriveResult",
    "RejectError",
    "RetryableError",
    "Schedule",
    "SpillwayError",
    "StepError",
    "Tenant",
    "TenantCounts",
    "TenantPage",
    "TenantPause",
    "TenantSettings",
    "TenantStatus",
    "Worker",
    "WorkerError",
    "current_attempt",
]
