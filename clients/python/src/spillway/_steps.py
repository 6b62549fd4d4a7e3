"""The steps, sleeps and cursor of one attempt. _parent.py adds the batches.

The checkpoint is JSON in UTF-8, which the TypeScript client writes too, and the console reads:
`{"cursor"?: JSON, "steps": [entry, ...]}`, with the entries in the order of their first save. Each
attempt runs the function from its beginning, and finds the entries by their names.

One save is in flight at a time, and all changes that come meanwhile share the next. A call returns
only when the queue has its change.

An attempt is *over* once it is given back or made dead here. From then on each call raises
`Interrupted`, and the function's result or error is ignored. The decision is stored, so neither an
`except` nor a middleware can undo it.

A mistake of the program, a refused save and a cancellation end the attempt at once. A call that
gives the item back first waits until no other call is active, because its exception would make a
`TaskGroup` cancel the running steps. So concurrent branches get as far as they can, and the
earliest of their times counts.

A sleep must not hide a step that fails beside it. So if a call has raised before the item was given
back, any error of the function but the interruption is still a failure.
"""

import asyncio
import inspect
import json
import math
import re
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from contextvars import ContextVar
from functools import partial
from typing import Any, Protocol, TypeVar, cast

from spillway._contract import encode_json
from spillway._errors import Interrupted, check_option, check_seconds, cut
from spillway._flows import Flow, Wait, invoke
from spillway._forks import leave_child
from spillway.app.v1 import work_pb2 as pb

STOPPED = "The work on the item was stopped."

_MAX_CHECKPOINT_BYTES = 65_536
_MAX_SLEEP_SECONDS = 366 * 86_400
_MAX_DELAY_MS = 7 * 86_400_000
_NAME = re.compile("[ -~]{1,64}")
_LINGER_SECONDS = 0.05
"""Before the item is given back, another branch gets this long to start, or to raise its error."""

_T = TypeVar("_T")
_enclosing: ContextVar["Steps | None"] = ContextVar("spillway.enclosing", default=None)
"""Has the steps whose function, or whose batch's source, is the caller."""


class StepsHost(Protocol):
    """The stream of an attempt. Its lock also guards the steps."""

    lock: threading.Lock

    def is_inherited(self) -> bool: ...
    def is_closing(self) -> bool: ...
    def now_epoch_ms(self) -> int: ...
    def save(self, delivery: int, checkpoint: bytes) -> None:
        """Is called with the lock. The response goes to `Steps.take_saved`."""


class WaitUntil(BaseException):
    """Ends the work of a call that gives the item back. The program never sees it."""

    def __init__(self, epoch_ms: float) -> None:
        self.epoch_ms = epoch_ms


class Steps:
    """The checkpoint of one attempt, and how the attempt ends.

    The stream makes it, and calls `take_saved`, `stop` and `finish`, while it holds the lock.
    """

    def __init__(self, host: StepsHost, item: pb.Item) -> None:
        self.host, self.item = host, item
        self.is_saving = False
        # The entries and the cursor are JSON text, so that the program cannot change them.
        self._entries: dict[str, bytes] = {}
        self._cursor: bytes | None = None
        self._used_names: set[str] = set()
        self._unsent: bytes | None = None
        self._last_change = self._sent_change = self._saved_change = 0
        self._active_count = 0
        self._wakes_epoch_ms: list[float] = []
        self._has_worked = self._has_failed_call = False
        self._changed: Future[None] | None = None
        # The reason why no call goes on, and the settlement or the time at which the item wakes.
        self._reason: str | None = None
        self._ending: pb.Settle | float | None = None
        if item.HasField("checkpoint"):
            try:
                self._cursor, self._entries = _read_checkpoint(item.checkpoint)
            except Exception:
                self._reject("The checkpoint was not written by steps. Redrive it with restart.")

    def is_over(self) -> bool:
        """Returns whether the function's result or error is ignored."""
        return self._ending is not None

    def fail(self, error: BaseException) -> bool:
        """The function has raised this. Returns whether that counts."""
        is_group = isinstance(error, BaseExceptionGroup) and error.subgroup(Exception) is not None
        is_error = is_group or isinstance(error, Exception)
        with self.host.lock:
            self._end("The function has failed.", None)
            if is_error and self._has_failed_call and not isinstance(self._ending, pb.Settle):
                self._ending = None
            return self._ending is None

    def cursor(self) -> Any:
        if isinstance(self._ending, pb.Settle) and self._ending.HasField("reject"):
            raise Interrupted(self._reason)
        return None if self._cursor is None else json.loads(self._cursor)

    def save(self, cursor: object) -> Flow[None]:
        text = None if cursor is None else self.encode("The cursor", cursor)
        with self.host.lock:
            self._raise_if_over()
            self._cursor = text
        yield from self._commit("the cursor")
        self.begin_work()

    def step(self, name: str, function: Callable[[str], _T]) -> Flow[_T]:
        if (entry := self.open(name, "step")) is None:
            check_option("function", function, callable(function), "callable, and take the key")
            self.begin_work()
            self._has_worked = True
            result = yield from self.enclose(function, self.key_of(name))
            yield from self.put({"name": name} | ({} if result is None else {"result": result}))
            entry = json.loads(self._entries[name])
        return cast(_T, entry.get("result"))

    def sleep(self, name: str, seconds: float) -> Flow[None]:
        entry = self.open(name, "sleep")
        try:
            check_seconds("Its time", seconds)
            check_option("Its time", seconds, seconds <= _MAX_SLEEP_SECONDS, "at most 366 days")
        except (ValueError, OverflowError) as cause:
            raise self.reject(f'The sleep "{name}" is not valid. {cause}.') from None
        if entry is None:
            until_epoch_ms = self.host.now_epoch_ms() + math.ceil(seconds * 1000)
            yield from self.put(entry := {"name": name, "untilEpochMs": until_epoch_ms})
        if entry["untilEpochMs"] > self.host.now_epoch_ms():
            raise WaitUntil(entry["untilEpochMs"])

    def call(self, flow: Flow[_T]) -> Flow[_T]:
        """Runs one call of the program. If that raises `WaitUntil`, it gives the item back."""
        with self._active():
            try:
                return (yield from flow)
            except WaitUntil as wait:
                self._wakes_epoch_ms.append(epoch_ms := wait.epoch_ms)
            except Exception:
                self._has_failed_call |= self._reason is None
                raise
        try:
            while True:
                yield from self._until(lambda: self._active_count == 0)
                yield self._pause()
                with self.host.lock:
                    if self._active_count == 0:
                        raise self._end("The item sleeps.", min(self._wakes_epoch_ms))
        finally:
            self._wakes_epoch_ms.remove(epoch_ms)  # The program may have cancelled this task.

    def open(self, name: str, sort: str) -> dict[str, Any] | None:
        """Takes a name for this attempt, and returns its saved entry."""
        if not isinstance(name, str) or not _NAME.fullmatch(name):
            rule = "Use 1 to 64 printable ASCII characters"
            raise self.reject(f"The name of a {sort} is {cut(repr(name), 80)}. {rule}.")
        if sort != "step" and _enclosing.get() is self:
            raise self.reject(f'The {sort} "{name}" is inside a step or a source. Move it outside.')
        with self.host.lock:
            self._raise_if_over()
            if name in self._used_names:
                raise self._reject(f'The name "{name}" is used twice. Give each step its own.')
            self._used_names.add(name)
            if name not in self._entries:
                return None
            entry: dict[str, Any] = json.loads(self._entries[name])
            if (saved := sort_of(entry)) != sort:
                raise self._reject(f'The {sort} "{name}" was saved as a {saved}. Use another name.')
            return entry

    def key_of(self, name: str) -> str:
        """Identifies a step or a batch in all attempts, until a redrive restarts the item."""
        return f"{self.item.ticket}.{self.item.generation}.{name}"

    def begin_work(self) -> None:
        """Comes before a step or a page. A closing worker lets only a step that has begun go on."""
        self._raise_if_over()
        if self.host.is_closing() and _enclosing.get() is not self:
            raise WaitUntil(0)

    def enclose(self, function: Callable[[Any], Any], argument: object) -> Flow[Any]:
        """Calls a function of the program that may not sleep, because sleeps wait for it."""
        outer, raised = _enclosing.get(), None
        _enclosing.set(self)
        try:
            returned = yield invoke(function, argument)
        except BaseException as error:
            raised = error
            raise
        finally:
            _enclosing.set(outer)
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
            self._entries[entry["name"]] = text
        yield from self._commit(subject)

    def encode(self, subject: str, value: object) -> bytes:
        """Makes the item dead unless the value is JSON."""
        try:
            return encode_json(value)
        except (TypeError, ValueError, RecursionError) as cause:
            raise self.reject(f"{subject} is not JSON: {cause}.") from None

    def reject(self, message: str, code: str = "INVALID_STEP") -> Interrupted:
        """Makes the item dead, and returns the exception to raise."""
        with self.host.lock:
            return self._reject(message, code)

    def take_saved(self, saved: pb.Saved) -> None:
        self.is_saving = False
        if not saved.HasField("refusal"):
            self._saved_change, self._has_worked = self._sent_change, True
            self._send_unsent()
            self._notify()
            return
        self._unsent, refusal = None, saved.refusal
        if refusal.code == "QUEUE_FULL":
            self._end(refusal.message, self.host.now_epoch_ms() + refusal.retry_after_ms)
        elif refusal.code == "PAYLOAD_TOO_LARGE":
            self._reject(refusal.message, refusal.code)
        else:
            self.stop()

    def stop(self) -> None:
        """Ends the attempt, because its lease has ended or its result is of no use."""
        self._end(STOPPED, pb.Settle(release=STOPPED))

    def finish(self) -> pb.Settle | None:
        """The function has ended. Returns the settlement, or None if the function's own counts."""
        self._end("The function has returned.", None)
        if self._ending is None or isinstance(self._ending, pb.Settle):
            return self._ending
        delay_ms = min(max(0, math.ceil(self._ending - self.host.now_epoch_ms())), _MAX_DELAY_MS)
        return pb.Settle(sleep=pb.Sleep(delay_ms=delay_ms, has_only_looked=not self._has_worked))

    def _commit(self, subject: str) -> Flow[None]:
        with self.host.lock:
            self._raise_if_over()
            head = b"" if self._cursor is None else b'"cursor":%b,' % self._cursor
            checkpoint = b'{%b"steps":[%b]}' % (head, b",".join(self._entries.values()))
            if len(checkpoint) > _MAX_CHECKPOINT_BYTES:
                raise self._reject(
                    f"With {subject} the checkpoint has {len(checkpoint)} bytes, but at most "
                    f"{_MAX_CHECKPOINT_BYTES} are allowed. Store large data elsewhere, and save a "
                    "reference to it.",
                    "PAYLOAD_TOO_LARGE",
                )
            self._unsent = checkpoint
            self._last_change = change = self._last_change + 1
            self._send_unsent()
        yield from self._until(lambda: self._saved_change >= change)

    def _send_unsent(self) -> None:
        if self._unsent is not None and not self.is_saving:
            checkpoint, self._unsent = self._unsent, None
            self.is_saving, self._sent_change = True, self._last_change
            self.host.save(self.item.delivery, checkpoint)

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

    def _pause(self) -> Wait:
        """A saved entry that this attempt has not reached shows that there is another branch."""
        with self.host.lock:
            lingers = self._has_failed_call or not self._used_names.issuperset(self._entries)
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

    def _reject(self, message: str, code: str = "INVALID_STEP") -> Interrupted:
        error = pb.ApplicationError(code=code, message=cut(message, 4096))
        return self._end(message, pb.Settle(reject=error))

    def _end(self, reason: str, ending: pb.Settle | float | None) -> Interrupted:
        """Only the first end counts."""
        if self._reason is None:
            self._reason, self._ending = reason, ending
            self._notify()
        return Interrupted(self._reason)


def sort_of(entry: dict[str, Any]) -> str:
    """Returns `step`, `sleep` or `batch`."""
    return "batch" if "batch" in entry else "sleep" if "untilEpochMs" in entry else "step"


def _read_checkpoint(checkpoint: bytes) -> tuple[bytes | None, dict[str, bytes]]:
    """Returns the cursor and the entries, or raises any exception."""
    saved = json.loads(checkpoint.decode())
    if not isinstance(saved["steps"], list) or not all(map(_is_entry, saved["steps"])):
        raise ValueError
    cursor = encode_json(saved["cursor"]) if "cursor" in saved else None
    return cursor, {entry["name"]: encode_json(entry) for entry in saved["steps"]}


def _is_entry(entry: Any) -> bool:
    fields: list[tuple[object, Any]] = [
        (entry["name"], str),
        (entry.get("untilEpochMs", 0), int | float),
    ]
    if "batch" in entry:
        types = {"demand": str, "id": str, "pages": int, "movedEpochMs": int | float}
        fields += [(entry["batch"][name], wanted) for name, wanted in types.items()]
    return all(isinstance(value, wanted) for value, wanted in fields)
