"""The errors that a producer gets, and those that a worker raises."""

import json
import re
import reprlib
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from numbers import Integral, Real
from typing import Any, cast

from spillway._causes import chain_of, code_of, leaves_of, own_code_of, stack_of
from spillway._contract import encode_json
from spillway.app.v1 import work_pb2 as pb

MAX_WAIT_DAYS = 366
"""The limit of a sleep, a snooze and a pause."""
_MAX_UINT32 = 2**32 - 1
_MAX_DETAILS_BYTES = 16_384
_MAX_STEP_MESSAGE_BYTES = 256
SURROGATE = re.compile("[\ud800-\udfff]")


class _CodedError(Exception):
    def __init__(self, code: str, message: str) -> None:
        super().__init__(code, message)
        self.code = code
        self.message = message

    def __str__(self) -> str:
        return f"{self.code}: {self.message}"


class SpillwayError(_CodedError):
    """A job was refused, or ended without a result.

    ```python
    try:
        mails.add({"to": "ann@example.com"})
    except spillway.SpillwayError as error:
        print(error.code, error.may_be_added)
    ```

    Attributes:
        code: A code of docs/reference/errors.md, such as `QUEUE_FULL` or `CANCELLED`. Compare this.
        message: What has happened and what to do, for a person.
        retry_after_seconds: How long to wait before adding again, if the sidecar can say.
        may_be_added: After a failed add, False means that the queue does not have the job. If it
            is True, adding the job again without an `idempotency_key` may do the work twice.
    """

    retry_after_seconds: float | None = None
    may_be_added: bool = False
    _is_early: bool = False


class WorkerError(SpillwayError):
    """The worker rejected the job, or its last attempt failed. `code` is the worker's own.

    ```python
    try:
        mails.add_and_wait({"to": "nobody"})
    except spillway.WorkerError as error:
        print(error.code, error.details)
    ```

    Attributes:
        retryable: False if the worker rejected the job.
        details: The JSON value that the worker attached, or None.
    """

    retryable: bool = False
    details: Any = None


@dataclass(frozen=True)
class AcceptedAdd:
    """A request of `add_many` that the queue has: its position from 0, and its handle."""

    index: int
    job: Any


@dataclass(frozen=True)
class FailedAdd:
    """A request of `add_many` without a handle: its position from 0, and what `add` would raise."""

    index: int
    request: Any
    error: SpillwayError


class AddManyError(SpillwayError):
    """`add_many` has stopped. Each request that it has read is in one of three ordered lists.

    `code` is that of the first request without a handle. If there is none, the iterable has raised
    the exception in `__cause__`, and the code is `ITERATION_FAILED`.

    Attributes:
        added: These jobs continue, so do not add them again.
        refused: The queue does not have these jobs.
        unknown: The queue may have these jobs, for example if its response was lost.
        read_count: How many requests were read. The others are still in the iterable.
    """

    added: list[AcceptedAdd]
    refused: list[FailedAdd]
    unknown: list[FailedAdd]
    read_count: int


class RejectError(_CodedError):
    """Raise this in a worker if the work can never succeed. The job is given up at once.

    ```python
    @worker.capability("mails")
    def send_mail(mail):
        if "@" not in mail["to"]:
            raise spillway.RejectError("BAD_ADDRESS", "The address has no @.")
        return send(mail)
    ```

    Args:
        code: Your own code, at most 64 characters, for example `NOT_AN_IMAGE`.
        message: A sentence for the producer, at most 4,096 characters.
        details: Any JSON value of at most 16 KiB.
    """

    def __init__(self, code: str, message: str, *, details: Any = None) -> None:
        super().__init__(code, message)
        self.details = details


class RetryableError(_CodedError):
    """Raise this in a worker if the work may succeed later. It takes what `RejectError` takes.

    ```python
    @worker.capability("mails")
    def send_mail(mail):
        try:
            return send(mail)
        except ConnectionError as error:
            raise spillway.RetryableError("DOWN", "No mail server.", delay_seconds=5) from error
    ```

    Args:
        delay_seconds: The time until the next attempt. Default: `retry.backoff` of the Demand.
        pause_tenant_seconds: Pauses the job's tenant for this long, with this error as the reason,
            unless it has a longer pause. The attempt is not counted. Use it for a 429 of another
            API. Jobs without a tenant share one. Beyond 366 days it raises `ValueError`.
        pause_demand_seconds: Pauses all jobs of the Demand whose cost is above 0, unless they have
            a longer pause. The attempt is not counted, and the job keeps its place. Use it for a
            429 of an API that all tenants share. Beyond 7 days it raises `ValueError`.
    """

    def __init__(
        self,
        code: str,
        message: str,
        *,
        details: Any = None,
        delay_seconds: float | None = None,
        pause_tenant_seconds: float | None = None,
        pause_demand_seconds: float | None = None,
    ) -> None:
        super().__init__(code, message)
        self.details = details
        self.delay_ms = None if delay_seconds is None else to_ms("delay_seconds", delay_seconds)
        self.pause_tenant_ms = (
            None
            if pause_tenant_seconds is None
            else to_ms("pause_tenant_seconds", pause_tenant_seconds, MAX_WAIT_DAYS)
        )
        self.pause_demand_ms = (
            None
            if pause_demand_seconds is None
            else to_ms("pause_demand_seconds", pause_demand_seconds, 7)
        )


def pause_ms_of(error: BaseException) -> int:
    """Returns the longest pause that an exception asks for, or 0."""
    if not isinstance(error, RetryableError):
        return 0
    return max(error.pause_tenant_ms or 0, error.pause_demand_ms or 0)


class StepError(_CodedError):
    """A step or a batch has failed for good: it has raised `RejectError`, or used up its attempts.

    The error is the same in every replay, so it has no cause. If it ends the function, the job is
    dead.

    ```python
    @worker.capability("welcome")
    def welcome(mail):
        job = spillway.current_attempt()
        try:
            job.step("send", lambda key: send(mail))
        except spillway.StepError as error:
            if error.code != "BAD_ADDRESS":
                raise
            job.step("tell support", lambda key: send({"to": "support@example.com"}))
    ```

    Attributes:
        step: The name of the step or batch.
        name: The class of the original exception, such as `TimeoutError`.
        code: Its own string or integer `code` as text, or else the code that the queue would get.
        message: The first 256 bytes of its message.
    """

    def __init__(self, step: str, name: str, code: str, message: str) -> None:
        super().__init__(code, message)
        self.step, self.name = step, name
        self.args = (step, name, code, message)  # Pickle passes these to the constructor.


class Interrupted(BaseException):
    """The attempt is over: its job sleeps, has gone back to its queue, or is dead.

    Steps, sleeps, snoozes and batches raise it. Let it pass. Catching it changes nothing: later
    steps raise it again, and the function's result or error is ignored.
    """


@contextmanager
def refusing_arguments() -> Iterator[None]:
    """Makes the checks in the block raise what the sidecar would."""
    try:
        yield
    except ValueError as cause:
        raise SpillwayError("INVALID_ARGUMENT", f"An argument is not valid: {cause}.") from None


def check_option(name: str, value: object, is_valid: bool, wanted: str) -> None:
    """Refuses a wrong option by its name."""
    if not is_valid:
        raise ValueError(f"{name} is {reprlib.repr(value)}. It must be {wanted}")


def check_cost(cost: object) -> None:
    """Raises `ValueError` unless a rate can count it."""
    is_valid = isinstance(cost, int | float) and not isinstance(cost, bool) and 0 <= cost <= 1e9
    check_option("cost", cost, is_valid, "a number from 0 to 1000000000")


def check_whole(name: str, value: object, least: int, most: int) -> None:
    """Refuses what is not a whole number in a range."""
    is_valid = type(value) is not bool and isinstance(value, Integral)
    wanted = f"an int from {least} to {most}"
    check_option(name, value, is_valid and least <= int(cast(int, value)) <= most, wanted)


def check_number(name: str, value: object, least: float, most: float) -> None:
    """Refuses what is not a number in a range, such as NaN."""
    is_valid = type(value) is not bool and isinstance(value, Real)
    wanted = f"a number from {least} to {most}"
    check_option(name, value, is_valid and least <= cast(float, value) <= most, wanted)


def check_text(name: str, value: object) -> None:
    """Refuses what protobuf cannot send as a string."""
    is_valid = isinstance(value, str) and not SURROGATE.search(value)
    check_option(name, value, is_valid, "a string of valid Unicode")


def check_seconds(name: str, value: object) -> None:
    """Refuses what is not a duration, for example a string from the environment."""
    is_valid = type(value) is not bool and isinstance(value, Real) and 0 <= float(value) < 2**32
    check_option(name, value, is_valid, "a number of seconds, from 0")


def to_ms(name: str, seconds: float, max_days: int = 7) -> int:
    """Converts a duration for the wire. The sidecar checks the limit of each option."""
    check_seconds(name, seconds)
    if not 0 <= seconds * 1000 < max(_MAX_UINT32, max_days * 86_400_000 + 1):
        raise ValueError(f"{name} is {seconds}. It must be from 0 to {max_days} days, in seconds")
    return round(seconds * 1000)


def split_wait(duration_ms: int | None) -> tuple[int | None, int | None]:
    """Returns the values of a field with 32 bits, and of the long one that replaces it."""
    is_long = duration_ms is not None and duration_ms > _MAX_UINT32
    return (_MAX_UINT32, duration_ms) if is_long else (duration_ms, None)


def cut(value: object, max_length: int) -> str:
    """Returns valid Unicode within a limit, which the sidecar counts in UTF-16 code units."""
    try:
        units = str(value)[:max_length].encode("utf-16-le", "replace")
    except Exception:
        return "(no text)"
    return units[: 2 * max_length].decode("utf-16-le", "ignore")


def stands_for(error: BaseException, *classes: type[Exception]) -> bool:
    """Returns whether an exception, or the original of a `StepError`, has one of these classes."""
    if isinstance(error, StepError):
        return any(error.name == it.__name__ for it in classes)
    return isinstance(error, classes)


def deciding_error(error: BaseException) -> BaseException:
    """Returns the member that speaks for a whole group, or else the exception itself."""
    leaves = [it for it in leaves_of(error) if not isinstance(it, Interrupted)] or [error]
    if len(leaves) == 1 or all(stands_for(it, RejectError) for it in leaves):
        return leaves[0]
    retryable = [it for it in leaves if isinstance(it, RetryableError)]
    if len(retryable) == len(leaves):
        return max(retryable, key=lambda it: (pause_ms_of(it), it.delay_ms or 0))
    return error


def step_error_of(step: str, original: Exception) -> StepError:
    """Keeps what a checkpoint can store. A note has the original traceback, for logs."""
    code, message = _code_and_message(original)
    start = message.encode()[:_MAX_STEP_MESSAGE_BYTES].decode(errors="ignore")
    name = original.name if isinstance(original, StepError) else cut(type(original).__name__, 64)
    error = StepError(step, name, cut(own_code_of(original), 64) or code, start)
    error.add_note(stack_of(original))
    return error


def _code_and_message(error: BaseException) -> tuple[str, str]:
    explicit = chain_of(error, with_context=False)
    coded = next((it for it in explicit if isinstance(it, _CodedError)), None)
    code = code_of(explicit) if coded is None else coded.code
    return cut(code, 64), cut(error.message if isinstance(error, _CodedError) else error, 4096)


def encode_error(error: BaseException) -> pb.ApplicationError:
    """Converts what a worker raised.

    Only the stack has the causes of a `RejectError`, because programs show its message to users.
    """
    code, message = _code_and_message(error)
    chain = [] if isinstance(error, RejectError) else chain_of(error, with_context=True)
    causes = "".join(
        "; caused by " + cut(f"{type(it).__name__}: {cut(it, 300)}", 300) for it in chain[1:]
    )
    details, note = b"", ""
    if isinstance(error, RejectError | RetryableError) and error.details is not None:
        try:
            details = encode_json(error.details)
        except TypeError, ValueError, RecursionError:
            note = " (The details were left out: they are not valid JSON.)"
        if len(details) > _MAX_DETAILS_BYTES:
            note = (
                f" (The details were left out: they have {len(details)} bytes, but at most "
                f"{_MAX_DETAILS_BYTES} are allowed.)"
            )
    return pb.ApplicationError(
        code=code,
        message=cut(message, 4096 - len((causes + note).encode("utf-16-le")) // 2) + note + causes,
        retryable=not stands_for(error, RejectError),
        details="" if note else details.decode(),
        stack=stack_of(error),
    )


def decode_error(sent: pb.ApplicationError) -> WorkerError:
    """Converts a worker's error for the producer."""
    error = WorkerError(sent.code, sent.message)
    error.retryable = sent.retryable
    try:
        error.details = json.loads(sent.details or "null")
    except ValueError, RecursionError:
        error.details = sent.details
    return error
