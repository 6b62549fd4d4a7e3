"""The steps, sleeps and cursor of one attempt. _parent.py adds the batches.

Each attempt runs the function from its beginning, and finds the entries of the checkpoint by their
names.

One save is in flight at a time, and all changes that come meanwhile share the next. A call returns
only when the queue has its change.

An attempt is *over* once this module releases its job or marks it dead. From then on each call
raises `Interrupted`, and the function's result or error is ignored. The decision is stored, so
neither an `except` nor a middleware can undo it.

A programming error, a lost lease and a cancellation end the attempt at once. A call that releases
the job first waits until no other call is active, because its exception would make a `TaskGroup`
cancel the running steps. So concurrent branches get as far as they can, and the earliest wake-up
time applies.

A step that fails raises `StepError`. Its failure is *pending* in its scope, which is the function
or the step around it:

- If the error leaves the scope, the original error replaces it, and a retry runs the step again.
- A further call in the scope first waits one tick, in which the error can end the scope. Otherwise
  it saves the failure, which is then *final*: later attempts get the same error. If that ends the
  function, the job is dead, and `endedRun` lets a redrive forget it. A failure of an earlier `run`
  that ends the function is forgotten at once, and the function begins again.
- One tick is not enough for a thread pool, which holds the error back until its other branches have
  ended. A call meanwhile saves the failure with `wasPropagating`. The call may still be a reaction
  to the error, so the failure is forgotten only if its own error ends the scope or causes a snooze.
- A suspension saves the failure with `isProvisional`, and the calls that were already made in
  `putOff`. No call has reacted, so any error of the function and any snooze forgets the failure.

A failure with one of these two flags stays pending, also when it is replayed, and its error
overrides a sleep beside it. Only a *new* call makes it final: a `save`, or a name that neither has
an entry nor was put off.
"""

import asyncio
import hashlib
import inspect
import json
import math
import re
import sys
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass
from datetime import datetime
from functools import partial
from numbers import Real
from typing import Any, Literal, NoReturn, Protocol, TypeVar

from spillway._causes import explicit_causes, is_propagating
from spillway._checkpoint import FAILURE_FIELDS, Checkpoint, read_checkpoint, sort_of
from spillway._contract import encode_json
from spillway._errors import (
    SURROGATE,
    Interrupted,
    RejectError,
    SpillwayError,
    StepError,
    check_option,
    cut,
    deciding_error,
    stands_for,
    step_error_of,
)
from spillway._flows import Flow, Wait, invoke
from spillway._forks import leave_child
from spillway.app.v1 import work_pb2 as pb

STOPPED = "The work on the job was stopped."

_MAX_CHECKPOINT_BYTES = 65_536
_MAX_NAME_BYTES = 256
_DAY_MS = 86_400_000
_MAX_SLEEP_DAYS, _MAX_DELAY_DAYS = 366, 7
_HEADER_SAFE_NAME = re.compile("(?! )[ -~]{1,64}(?<! )")
_LINGER_SECONDS = 0.05
"""Another branch gets this long to start, or to raise its error. It is the turn of a thread."""
_TURN_ITERATIONS = 32
"""The turn of a task. An error needs up to 4 iterations of the loop to pass a `TaskGroup`."""
_FAILED = "The function has failed."
_REMEDY = (
    " (The function went on after this step had failed, so the failure was saved, and no retry "
    "could change it. To keep the retries, notify outside of steps, or only if `is_last_attempt`.)"
)

_T = TypeVar("_T")
_Flag = Literal["isProvisional", "wasPropagating"]
_FLAGS: tuple[_Flag, ...] = ("isProvisional", "wasPropagating")
_current_scope: ContextVar["Scope | None"] = ContextVar("spillway.scope", default=None)


class StepsHost(Protocol):
    """The stream of an attempt. Its lock also guards the steps."""

    lock: threading.Lock

    def is_inherited(self) -> bool: ...
    def is_closing(self) -> bool: ...
    def now_epoch_ms(self) -> int: ...
    def save(self, delivery: int, checkpoint: bytes) -> None:
        """Is called with the lock. The response goes to `Steps.take_saved`."""

    def heartbeat(self, delivery: int, **fields: str) -> None:
        """Is called with the lock."""


class WaitUntil(BaseException):
    """Ends the work of a call that gives the job back. The program never sees it."""

    def __init__(self, epoch_ms: float) -> None:
        self.epoch_ms = epoch_ms


class _Snooze(WaitUntil):
    """Saves no failure, so that a failed step is tried again after it."""

    def __init__(self, epoch_ms: float, handled: BaseException | None) -> None:
        super().__init__(epoch_ms)
        self.causes = [] if handled is None else _step_errors_in(handled)


@dataclass(eq=False)
class Scope:
    """Surrounds a middleware, a worker's function, a step's function or a batch's source."""

    job: pb.Job
    on_error: Callable[["Scope", BaseException], BaseException]
    """Returns the exception that leaves the scope."""
    is_step: bool = False
    has_failed: bool = False
    thread_id: int = 0

    def is_own_thread(self) -> bool:
        return self.thread_id == threading.get_ident()

    def __enter__(self) -> None:
        self._outer, self.thread_id = _current_scope.get(), threading.get_ident()
        _current_scope.set(self)

    def __exit__(self, _: object, error: BaseException | None, __: object) -> None:
        _current_scope.set(self._outer)
        self.has_failed = error is not None
        if error is not None and (original := self.on_error(self, error)) is not error:
            context = original.__context__
            try:
                raise original
            finally:
                original.__context__ = context  # The `raise` has replaced it.


@dataclass
class _PendingFailure:
    original: Exception
    """For a replayed failure, this is the `StepError` itself."""
    scope: Scope
    duration_ms: int = 0
    flag: _Flag | None = None
    """Is None until the failure is saved."""
    has_had_turn: bool = False


class Steps:
    """The checkpoint of one attempt, and how the attempt ends.

    The stream makes it, and calls `take_saved`, `stop` and `finish`, while it holds the lock.
    """

    def __init__(self, host: StepsHost, job: pb.Job) -> None:
        self.host, self.job = host, job
        self.is_saving = False
        self.mistake: SpillwayError | None = None
        self._checkpoint, self._run = Checkpoint(), job.run or 1
        self._used_names: set[str] = set()
        self._unsent: bytes | None = None
        self._last_change = self._sent_change = self._answered_change = self._failure_change = 0
        # When the job comes back, once the queue has had no room for a save.
        self._retry_epoch_ms: int | None = None
        self._running_names: list[str] = []
        self._pending: dict[StepError, _PendingFailure] = {}
        self._final: set[StepError] = set()
        self._of_earlier_runs: set[StepError] = set()
        # The errors of steps that have ended the function or its middleware.
        self._escaped: list[StepError] = []
        self._active_count = 0
        self._waits: list[WaitUntil] = []
        self._has_worked = self._is_stopped = False
        self._changed: Future[None] | None = None
        # The reason why no call goes on, and the settlement or the time at which the job wakes.
        self._reason: str | None = None
        self._ending: pb.Settle | float | None = None
        if job.HasField("checkpoint"):
            try:
                self._checkpoint = read_checkpoint(job.checkpoint, self._run)
            except Exception:
                self._reject("The checkpoint was not written by steps. Redrive it with restart.")
        self._continues_last_attempt = self._has_saved_last_attempt()
        self.is_last_attempt = job.is_last_attempt or self._continues_last_attempt

    def is_over(self) -> bool:
        """Returns whether the function's result or error is ignored."""
        return self._ending is not None

    def fail(self, error: BaseException) -> bool:
        """The function has raised this. Returns whether that counts."""
        is_group = isinstance(error, BaseExceptionGroup) and error.subgroup(Exception) is not None
        is_error = is_group or isinstance(error, Exception)
        with self.host.lock:
            self._end(_FAILED, None)
            overrides_sleep = is_error and not self._final.issuperset(self._escaped)
            if overrides_sleep and not isinstance(self._ending, pb.Settle):
                self._ending = None
            return self._ending is None

    def leave(self, scope: Scope, error: BaseException) -> BaseException:
        """A scope ends with this error. Returns it with the originals of its pending failures."""
        if self.host.is_inherited():
            return error
        causes = _step_errors_in(error)
        with self.host.lock:
            original = self._original_of(error)
            if scope.is_step:
                # If a redrive runs this step again, it must not find the failure that ended it.
                self._mark_ended(self._final.intersection(causes))
            else:
                self._escaped += causes
            escaped = [it for it in causes if it in self._pending]
            if escaped or self._ending is None:
                self._drop_failures(scope, escaped)
            return original

    def amend(self, error: BaseException, settle: pb.Settle) -> pb.Settle:
        """Returns what the saved failures make of the settlement of a failed function."""
        sent = settle.reject if settle.HasField("reject") else settle.fail.error
        causes = _step_errors_in(error)
        with self.host.lock:
            if earlier := self._of_earlier_runs.intersection(causes):
                self._forget(it.step for it in earlier)
                return pb.Settle(sleep=pb.Sleep(delay_ms=0))
            if step := next((it.step for it in self._escaped if it.step in self._used_names), None):
                sent.step = step
            if not causes or not self._final.issuperset(causes):
                is_last = self._continues_last_attempt or self._has_saved_last_attempt()
                if is_last and not settle.fail.HasField("hold_key_ms"):
                    sent.retryable = False
                return settle
            self._mark_ended(set(causes))
            self._send_change("the failure of a step")
            was_last = all(
                self._checkpoint.failure_of(it.step).get("wasLastAttempt") for it in causes
            )
        if not (was_last or stands_for(deciding_error(error), RejectError)):
            sent.message = cut(sent.message, 4096 - len(_REMEDY)) + _REMEDY
        sent.retryable = False
        return pb.Settle(reject=sent)

    def cursor(self) -> Any:
        if isinstance(self._ending, pb.Settle) and self._ending.HasField("reject"):
            raise Interrupted(self._reason)
        return None if self._checkpoint.cursor is None else json.loads(self._checkpoint.cursor)

    def save(self, cursor: object) -> Flow[None]:
        text = None if cursor is None else self.encode("The cursor", cursor)
        yield from self._save_failures(is_new_call=True)
        with self.host.lock:
            self._raise_if_over()
            self._checkpoint.cursor = text
        yield from self._commit("the cursor")
        self.begin_work()

    def step(self, name: str, function: Callable[[str], object]) -> Flow[Any]:
        name, entry = yield from self.open(name, "step")
        if entry is None:
            check_option("function", function, callable(function), "callable, and take the key")
            self.begin_work()
            self._has_worked, began_epoch_ms = True, self.host.now_epoch_ms()
            with self._running(name):
                result = yield from self.guard(name, self.enclose(function, self.key_of(name)))
            entry = {"name": name, "durationMs": self._ms_since(began_epoch_ms)}
            yield from self.put(entry | ({} if result is None else {"result": result}))
            entry = json.loads(self._checkpoint.entries[name])
        return entry.get("result")

    def sleep(self, name: str, when: float | datetime) -> Flow[None]:
        name, entry = yield from self.open(name, "sleep")
        if entry is None:
            until_epoch_ms = self._end_of(f'The sleep "{name}"', when, _MAX_SLEEP_DAYS)
            yield from self.put(entry := {"name": name, "untilEpochMs": until_epoch_ms})
        if entry["untilEpochMs"] > self.host.now_epoch_ms():
            raise WaitUntil(entry["untilEpochMs"])

    def snooze(self, when: float | datetime) -> Flow[NoReturn]:
        if self._scope().is_step:
            raise self.reject("A snooze is inside a step or a source. Move it outside.")
        until_epoch_ms = self._end_of("A snooze", when, _MAX_DELAY_DAYS)
        self._has_worked = True
        if self._pending:
            yield _turn()
        raise _Snooze(until_epoch_ms, sys.exception())

    def call(self, flow: Flow[_T]) -> Flow[_T]:
        """Runs one call of the program. If that raises `WaitUntil`, it gives the job back."""
        with self._active():
            try:
                return (yield from flow)
            except WaitUntil as raised:
                self._waits.append(wait := raised)
        try:
            while True:
                yield from self._until(lambda: self._active_count == 0)
                yield self._pause()
                with self.host.lock:
                    pending = self._pending_in(self._scope())
                yield from self._give_turn(pending.values())
                with self.host.lock:
                    self._raise_if_abandoned()
                    pending = self._pending_in(self._scope())
                    if self._active_count == 0 and all(it.has_had_turn for it in pending.values()):
                        raise self._suspend()
        finally:
            with self.host.lock:
                self._waits.remove(wait)  # The program may have cancelled this task.

    def open(self, given: str, sort: str) -> Flow[tuple[str, dict[str, Any] | None]]:
        """Takes a name for this attempt. Returns it and its entry, or raises its saved failure."""
        name = SURROGATE.sub("\ufffd", given) if isinstance(given, str) else ""
        if not 0 < len(name.encode()) <= _MAX_NAME_BYTES:
            rule = f"Use a string of 1 to {_MAX_NAME_BYTES} bytes in UTF-8"
            raise self.reject(f"The name of a {sort} is {cut(repr(given), 80)}. {rule}.")
        if sort != "step" and self._scope().is_step:
            raise self.reject(f'The {sort} "{name}" is inside a step or a source. Move it outside.')
        yield from self._save_failures(is_new_call=self._checkpoint.is_new(name))
        with self.host.lock:
            self._raise_if_over()
            if name in self._used_names:
                raise self._reject(f'The name "{name}" is used twice. Give each step its own.')
            self._used_names.add(name)
            if name not in self._checkpoint.entries:
                return name, None
            entry: dict[str, Any] = json.loads(self._checkpoint.entries[name])
            if (saved := sort_of(entry)) != sort:
                raise self._reject(f'The {sort} "{name}" was saved as a {saved}. Use another name.')
            if failure := entry.get("failure"):
                raise self._replay(name, failure)
            return name, entry

    def key_of(self, name: str) -> str:
        """Identifies a step or a batch in all attempts, until a redrive restarts the job."""
        if not _HEADER_SAFE_NAME.fullmatch(name):
            name = f"sha256-{hashlib.sha256(name.encode()).hexdigest()}"
        return f"{self.job.id}.{self.job.generation}.{name}"

    def begin_work(self) -> None:
        """Comes before a step or a page. A closing worker lets only a step that has begun go on."""
        self._raise_if_over()
        self._wait_if_full()
        if self.host.is_closing() and not self._scope().is_step:
            raise WaitUntil(0)

    def guard(self, name: str, work: Flow[_T]) -> Flow[_T]:
        """Does the work of a step or a batch, and makes its error a pending failure."""
        began_epoch_ms = self.host.now_epoch_ms()
        try:
            return (yield from work)
        except Exception as cause:
            original = cause
        duration_ms, error = self._ms_since(began_epoch_ms), step_error_of(name, original)
        with self.host.lock:
            self._raise_if_abandoned()
            self._pending[error] = _PendingFailure(original, self._scope(), duration_ms)
        raise error

    def enclose(self, function: Callable[[Any], Any], argument: object) -> Flow[Any]:
        """Calls a function of the program that may not sleep, because sleeps wait for it."""
        raised = None
        try:
            with Scope(self.job, self.leave, is_step=True):
                returned = yield invoke(function, argument)
        except BaseException as error:
            raised = error
            raise
        finally:
            if self.host.is_inherited():
                leave_child(raised)
        if inspect.iscoroutine(returned):
            returned.close()
            raise self.reject("An async function needs `step_async` or `batch_async`.")
        return returned

    def put(self, entry: dict[str, Any]) -> Flow[None]:
        """Adds or replaces an entry, and returns when the queue has it."""
        subject = f'the {sort_of(entry)} "{entry["name"]}"'
        text = self.encode(f"The result of {subject}", entry)
        with self.host.lock:
            self._raise_if_over()
            self._checkpoint.entries[entry["name"]] = text
        yield from self._commit(subject)

    def encode(self, subject: str, value: object) -> bytes:
        """Makes the job dead unless the value is JSON."""
        try:
            return encode_json(value)
        except (TypeError, ValueError, RecursionError) as cause:
            raise self.reject(f"{subject} is not JSON: {cause}.") from None

    def reject(self, message: str, code: str = "INVALID_STEP") -> Interrupted:
        """Makes the job dead, and returns the exception to raise."""
        with self.host.lock:
            return self._reject(message, code)

    def take_saved(self, saved: pb.Saved) -> None:
        self.is_saving, refusal = False, saved.refusal
        if not saved.HasField("refusal"):
            self._has_worked = True
        elif refusal.code == "QUEUE_FULL":
            self._retry_epoch_ms = self.host.now_epoch_ms() + refusal.retry_after_ms
        else:
            self._unsent = None
            if refusal.code == "PAYLOAD_TOO_LARGE":
                self._reject(refusal.message, refusal.code)
            self.stop()
        self._answered_change = self._sent_change
        self._send_unsent()
        self._notify()

    def stop(self) -> None:
        """Ends the attempt, because its lease has ended or its result is of no use."""
        self._is_stopped = True
        self._end(STOPPED, pb.Settle(release=STOPPED))

    def finish(self) -> pb.Settle | None:
        """The function has ended. Returns the settlement, or None if the function's own counts."""
        self._is_stopped = True
        self._end("The function has returned.", None)
        if self._ending is None or isinstance(self._ending, pb.Settle):
            return self._ending
        left_ms = math.ceil(self._ending - self.host.now_epoch_ms())
        delay_ms = min(max(0, left_ms), _MAX_DELAY_DAYS * _DAY_MS)
        return pb.Settle(sleep=pb.Sleep(delay_ms=delay_ms, has_only_looked=not self._has_worked))

    def _end_of(self, subject: str, when: object, max_days: int) -> int:
        """Returns when a wait ends, in ms since 1970. A time in the past is now."""
        now_epoch_ms, left_ms = self.host.now_epoch_ms(), math.nan
        if isinstance(when, datetime) and when.utcoffset() is not None:
            left_ms = round(when.timestamp() * 1000, 3) - now_epoch_ms
        elif isinstance(when, Real) and not isinstance(when, bool):
            with suppress(OverflowError):
                left_ms = float(when) * 1000
        if not left_ms <= max_days * _DAY_MS:
            raise self.reject(
                f"{subject} has the time {cut(repr(when), 120)}. Use a number of seconds or a "
                f"datetime with tzinfo, at most {max_days} days from now."
            )
        return now_epoch_ms + math.ceil(max(0, left_ms))

    def _ms_since(self, epoch_ms: int) -> int:
        return max(0, self.host.now_epoch_ms() - epoch_ms)

    def _scope(self) -> Scope:
        """Returns the caller's scope. A thread without the context belongs to the function."""
        scope = _current_scope.get()
        return scope if scope and scope.job is self.job else Scope(self.job, self.leave)

    def _pending_in(self, scope: Scope) -> dict[StepError, _PendingFailure]:
        """The function and its middleware share their failures."""
        return {
            error: it
            for error, it in self._pending.items()
            if it.scope is scope or not (it.scope.is_step or scope.is_step)
        }

    def _replay(self, name: str, failure: dict[str, Any]) -> StepError:
        error = StepError(name, *(failure[it] for it in FAILURE_FIELDS))
        if flag := next((it for it in _FLAGS if failure.get(it)), None):
            self._pending[error] = _PendingFailure(error, self._scope(), flag=flag)
        else:
            self._final.add(error)
        if failure.get("run", 1) != self._run:
            self._of_earlier_runs.add(error)
        return error

    def _give_turn(self, failures: Iterable[_PendingFailure]) -> Flow[None]:
        """Gives the errors the time to end their scope."""
        if waiting := [it for it in failures if not it.has_had_turn]:
            # A scope cannot end while its own thread waits here.
            yield _turn(0 if self._scope().is_own_thread() else _LINGER_SECONDS)
            for it in waiting:
                it.has_had_turn = True

    def _save_failures(self, *, is_new_call: bool) -> Flow[None]:
        """Comes before a call goes on. Returns when the queue has its scope's failures."""
        scope = self._scope()
        while True:
            with self.host.lock:
                self._raise_if_abandoned()
                pending = self._pending_in(scope)
                due = {error: it for error, it in pending.items() if is_new_call or not it.flag}
                if all(it.has_had_turn for it in due.values()):
                    self._record_before_call(due)
                    break
            yield from self._give_turn(due.values())
        yield from self._until_saved(self._failure_change)
        self._raise_if_abandoned()

    def _record_before_call(self, failures: dict[StepError, _PendingFailure]) -> None:
        has_changed = False
        for error, it in failures.items():
            is_final = not is_propagating(error, self._scope().is_own_thread())
            if is_final or it.flag != "wasPropagating":
                self._record(error, None if is_final else "wasPropagating")
                has_changed = True
        if has_changed:
            self._failure_change = self._send_change("the failure of a step")

    def _suspend(self) -> Interrupted:
        """Ends the attempt. Its settlement waits for the save, without which a step runs again."""
        if snoozes := [it for it in self._waits if isinstance(it, _Snooze)]:
            self._drop_failures(self._scope(), [error for it in snoozes for error in it.causes])
        elif pending := self._pending_in(self._scope()):
            before = self._checkpoint.encode()
            for error, it in pending.items():
                if it.flag is None:
                    self._record(error, "isProvisional")
            if self._checkpoint.failed_with("isProvisional"):
                self._checkpoint.put_off |= self._used_names.difference(self._checkpoint.entries)
            if self._checkpoint.encode() != before:
                self._has_worked = True
                self._send_change("the failure of a step")
        return self._end("The job sleeps.", min(it.epoch_ms for it in self._waits))

    def _record(self, error: StepError, flag: _Flag | None) -> None:
        """Writes a pending failure into the checkpoint. Without a flag it is final."""
        pending = self._pending[error]
        failure = {it: getattr(error, it) for it in FAILURE_FIELDS}
        if pending.flag:
            failure = self._checkpoint.failure_of(error.step)
            del failure[pending.flag]
        elif self._run > 1:
            failure["run"] = self._run
        if self.is_last_attempt:
            failure["wasLastAttempt"] = True
        if flag:
            failure[flag], pending.flag = True, flag
        else:
            del self._pending[error]
            self._final.add(error)
        self._checkpoint.set_failure(error.step, failure, pending.duration_ms)

    def _mark_ended(self, errors: set[StepError]) -> None:
        for error in errors:
            failure = self._checkpoint.failure_of(error.step)
            self._checkpoint.set_failure(error.step, failure | {"endedRun": self._run})

    def _drop_failures(self, scope: Scope, causes: list[StepError]) -> None:
        """A scope fails or snoozes because of these errors. Lets its failed steps run again."""
        names = {it.step for it in causes if self._pending.pop(it, None)}
        for error in self._pending_in(scope):
            del self._pending[error]
        if not scope.is_step:
            names.update(self._checkpoint.failed_with("isProvisional"))
            self._checkpoint.put_off.clear()
        self._forget(names)

    def _forget(self, names: Iterable[str]) -> None:
        if saved := [it for it in names if self._checkpoint.failure_of(it)]:
            for name in saved:
                self._checkpoint.forget_failure(name)
            self._send_change("the steps")

    def _original_of(self, error: BaseException) -> BaseException:
        if isinstance(error, StepError) and error in self._pending:
            return self._pending[error].original
        if isinstance(error, BaseExceptionGroup):
            members = tuple(map(self._original_of, error.exceptions))
            if members != error.exceptions:
                return error.derive(members).with_traceback(error.__traceback__)
        return error

    def _has_saved_last_attempt(self) -> bool:
        """Such a save is no progress that could renew the attempts."""
        return bool(self._checkpoint.failed_with("wasLastAttempt"))

    def _commit(self, subject: str) -> Flow[None]:
        with self.host.lock:
            self._raise_if_over()
            change = self._send_change(subject)
        yield from self._until_saved(change)

    def _until_saved(self, change: int) -> Flow[None]:
        yield from self._until(lambda: self._answered_change >= change)
        self._wait_if_full()

    def _wait_if_full(self) -> None:
        """A step that has begun goes on, and its own save carries what was refused inside it."""
        if self._retry_epoch_ms is not None and not self._scope().is_step:
            raise WaitUntil(self._retry_epoch_ms)

    def _send_change(self, subject: str) -> int:
        """Begins to save the checkpoint, and returns the number of this change."""
        checkpoint = self._checkpoint.encode()
        self._last_change += 1
        if len(checkpoint) > _MAX_CHECKPOINT_BYTES:
            self._reject(
                f"With {subject} the checkpoint has {len(checkpoint)} bytes, but at most "
                f"{_MAX_CHECKPOINT_BYTES} are allowed. Store large data elsewhere, and save a "
                "reference to it.",
                "PAYLOAD_TOO_LARGE",
            )
        elif not self._is_stopped:
            self._unsent = checkpoint
            self._send_unsent()
        return self._last_change

    def _send_unsent(self) -> None:
        if self._unsent is not None and not self.is_saving:
            checkpoint, self._unsent = self._unsent, None
            self.is_saving, self._sent_change = True, self._last_change
            self.host.save(self.job.delivery, checkpoint)

    @contextmanager
    def _active(self) -> Iterator[None]:
        with self.host.lock:
            self._active_count += 1
        try:
            yield
        finally:
            with self.host.lock:
                self._active_count -= 1
                if self._active_count == 0:
                    self._notify()

    @contextmanager
    def _running(self, name: str) -> Iterator[None]:
        """Reports the oldest running step whenever that changes."""

        def apply(change: Callable[[str], None]) -> None:
            with self.host.lock:
                before = next(iter(self._running_names), "")
                change(name)
                oldest = next(iter(self._running_names), "")
                if oldest != before and self._reason is None:
                    self.host.heartbeat(self.job.delivery, step=oldest)

        apply(self._running_names.append)
        try:
            yield
        finally:
            apply(self._running_names.remove)

    def _pause(self) -> Wait:
        """A saved entry that this attempt has not reached shows that there is another branch."""
        with self.host.lock:
            lingers = self._pending or not self._used_names.issuperset(self._checkpoint.entries)
        seconds = _LINGER_SECONDS if lingers else 0
        return Wait(lambda: time.sleep(seconds), lambda: asyncio.sleep(seconds))

    def _until(self, condition: Callable[[], bool]) -> Flow[None]:
        while True:
            with self.host.lock:
                self._raise_if_over()
                if condition():
                    return
                if self._changed is None:
                    self._changed = Future()
                    # A task that is cancelled cannot cancel a running future for the others.
                    self._changed.set_running_or_notify_cancel()
                wait = Wait(self._changed.result, partial(asyncio.wrap_future, self._changed))
            yield wait

    def _notify(self) -> None:
        if self._changed is not None:
            changed, self._changed = self._changed, None
            changed.set_result(None)

    def _raise_if_over(self) -> None:
        if self._reason is not None:
            raise Interrupted(self._reason)

    def _raise_if_abandoned(self) -> None:
        """`gather` leaves its other branches running when it raises."""
        self._raise_if_over()
        if self._scope().has_failed:
            raise Interrupted(_FAILED)

    def _reject(self, message: str, code: str = "INVALID_STEP") -> Interrupted:
        if self._reason is None:
            self.mistake = SpillwayError(code, message)
        error = pb.ApplicationError(code=code, message=cut(message, 4096))
        return self._end(message, pb.Settle(reject=error))

    def _end(self, reason: str, ending: pb.Settle | float | None) -> Interrupted:
        """Only the first end counts."""
        if self._reason is None:
            self._reason, self._ending = reason, ending
            self._notify()
        return Interrupted(self._reason)


def _turn(thread_seconds: float = 0) -> Wait:
    async def iterate() -> None:
        for _ in range(_TURN_ITERATIONS):
            await asyncio.sleep(0)

    return Wait(lambda: time.sleep(thread_seconds), iterate)


def _step_errors_in(error: BaseException) -> list[StepError]:
    return [it for it in explicit_causes(error) if isinstance(it, StepError)]
