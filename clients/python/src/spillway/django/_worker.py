"""Runs tasks.

Every task runs in a thread of the worker. Django gives an `async` one an event loop, and runs its
queries back in that thread, so the same middleware manages the connections of both sorts.
"""

import os
import socket
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from contextvars import Context
from functools import partial
from typing import Any

from django.core.cache import close_caches
from django.core.exceptions import ImproperlyConfigured
from django.db import connections
from django.tasks import Task, TaskContext, task_backends
from django.tasks.signals import task_finished, task_started
from django.utils.json import normalize_json

from spillway import Attempt, Interrupted, RejectError, RetryableError, Worker, current_attempt
from spillway._causes import stack_of
from spillway._contract import encode_json
from spillway._errors import (
    _MAX_DETAILS_BYTES,
    cut,
    deciding_error,
    encode_error,
    pause_ms_of,
    stands_for,
)
from spillway._stream import log
from spillway.django._backend import Backend
from spillway.django._records import Call, Run, is_call, result_of, task_of


def create_worker(
    backend: str = "default",
    *,
    queues: Iterable[str] | None = None,
    concurrency: int | None = None,
    grace_seconds: float = 25,
) -> Worker:
    """Returns the worker of `manage.py spillway_worker`. A test passes it to an `Environment`.

    Args:
        backend: A key of the setting `TASKS`.
        queues: The queues to serve. Default: all `QUEUES` of the backend.
        concurrency: The threads for each queue. Default: the `concurrency` of its Capability.
        grace_seconds: How long running tasks may take at a shutdown.
    """
    if backend not in task_backends or not isinstance(own := task_backends[backend], Backend):
        raise ImproperlyConfigured(
            f"TASKS[{backend!r}] is not a backend of Spillway. "
            'Set its BACKEND to "spillway.django.Backend", or choose another key.'
        )
    worker = Worker(grace_seconds=grace_seconds, middleware=_managing_connections)
    for queue in sorted(set(queues or own.queues)):
        if queue not in own.queues:
            raise ImproperlyConfigured(
                f"TASKS[{backend!r}] has no queue {queue!r}. "
                f"Add it to QUEUES, or choose from {sorted(own.queues)}."
            )
        # The caller's context has Django's cache clients, which threads must not share.
        Context().run(worker.capability(queue, concurrency=concurrency), partial(_run, own))
    return worker


def _run(backend: Backend, call: object) -> Any:
    attempt, sender = current_attempt(), type(backend)
    if not is_call(call):
        raise RejectError("INVALID_PAYLOAD", "The job is not a task. Add it with Task.enqueue().")
    task = _load(call, backend, attempt)
    worker = f"{socket.gethostname()[-55:]}:{os.getpid()}"
    run = Run(attempts=attempt.attempt, worker=worker, started_at=time.time())
    snapshot = partial(result_of, task, call, run, id=attempt.id, created_at=attempt.created_at)
    running = snapshot(status="RUNNING")
    # A receiver that raises must neither fail a task nor repeat it.
    task_started.send_robust(sender, task_result=running)
    context = [TaskContext(task_result=running)] if task.takes_context else []
    try:
        value = normalize_json(task.call(*context, *running.args, **running.kwargs))
        encode_json(value)  # Django accepts NaN, but JSON does not.
    except BaseException as error:
        if not _is_final(deciding_error(error), attempt):
            raise
        path = f"{type(error).__module__}.{type(error).__qualname__}"
        run.update({"finished_at": time.time(), "exception": path, "traceback": stack_of(error)})
        if len(encode_json(run)) > _MAX_DETAILS_BYTES:
            run["traceback"] = run["traceback"][-2500:]  # A character takes up to 6 bytes in JSON.
        # Django's own receiver logs the exception that is being handled.
        task_finished.send_robust(sender, task_result=snapshot(status="FAILED"))
        sent = encode_error(error)
        raise RejectError(sent.code, sent.message, details=run) from error
    run.update({"finished_at": time.time(), "value": value})
    task_finished.send_robust(sender, task_result=snapshot(status="SUCCESSFUL"))
    return {**call, **run}


def _load(call: Call, backend: Backend, attempt: Attempt) -> "Task[..., Any]":
    """A missing task is retried, because a producer may roll out before its workers."""
    try:
        return task_of(call, backend.alias, attempt.capability)
    except Exception as cause:
        path = cut(call["task"], 256)
        message = f"This worker cannot import the task {path!r}. Deploy a worker that has it."
        log.warning("An attempt at job %s failed. %s", attempt.id, message, exc_info=True)
        raise RetryableError("UNKNOWN_TASK", message) from cause


def _is_final(error: BaseException, attempt: Attempt) -> bool:
    """Returns whether the task has failed for good. Otherwise the client handles the exception."""
    if attempt._stream.is_inherited() or attempt.cancelled.is_set():
        return False
    if stands_for(error, RetryableError):
        return attempt.is_last_attempt and not pause_ms_of(error)
    return not isinstance(error, Interrupted | KeyboardInterrupt)


@contextmanager
def _managing_connections(request: object, attempt: Attempt) -> Iterator[None]:
    _close_old_connections()
    try:
        yield
    finally:
        _close_old_connections()
        close_caches()


def _close_old_connections() -> None:
    """Unlike Django's function of this name, it spares the transaction of a `TestCase`."""
    for connection in connections.all(initialized_only=True):
        if not connection.in_atomic_block:
            connection.close_if_unusable_or_obsolete()
            # Without this check, a restart of the database would fail one task in each thread.
            connection.health_check_enabled = True
