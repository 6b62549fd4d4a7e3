"""The parent of a batch. sidecar/work/jobs/batches.ts explains the record in the children's queue.

The parent is an ordinary job. Each of its attempts does this:

1. If its entry in the checkpoint has the final counts, it returns them.
2. It reads the record. If that has no page yet, it saves its entry, so that a parent with children
   always has a checkpoint, and only a live attempt can use that read's fencing token. A record with
   fewer pages than the entry was lost.
3. Until the record is sealed, it reads the page at the *record's* cursor, sends it with the
   record's number, and saves how many pages the queue has acknowledged. It always goes on from the
   record in the response, so a page that a crashed or frozen attempt has added is not repeated.
   Once it has saved a page, it unpins the record.
4. If no child is open, it saves the counts, and lets the queue forget the record.

The cursor of a list is `INDEX:DIGEST`. The digest covers all its requests, so an attempt with
another list notices that the index means nothing there.

Whenever it cannot continue, because children are open or their queue is full or unavailable, it
sleeps for a tenth of the time since its last page.
"""

import hashlib
import json
import re
from collections.abc import Callable, Iterable, Mapping, MutableSequence, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from spillway._add_options import (
    URGENT_PRIORITY,
    AddOptions,
    check_add_options,
    encode_add,
    encode_request,
    pop_traceparent,
)
from spillway._contract import encode_json
from spillway._demand import _Demand
from spillway._errors import RejectError, SpillwayError, check_option
from spillway._flows import Flow
from spillway._jobs import BatchResult
from spillway._producer import Call
from spillway._steps import Steps, WaitUntil
from spillway._tracing import span
from spillway.app.v1 import work_pb2 as pb

_MAX_LEVEL = 4
_MAX_PAGE_JOBS = 1_000
_LIST_PAGE_BYTES = 4 * 2**20
_LIST_CURSOR = re.compile("([0-9]+):([0-9a-f]{16})")
_LEAST_WAIT_MS, _MOST_WAIT_MS = 100, 60_000
_STALLED_MS = 10_000
"""A batch that has not moved for this long tries smaller pages of its list in a full queue."""
_COUNTS = ("added", "done", "dead", "cancelled", "expired")
_PASSING_REFUSALS = (
    "QUEUE_FULL",
    "STORAGE_FULL",
    "QUEUE_AWAY",
    "DRAINING",
    "TOO_MANY_WAITERS",
    "SIDECAR_UNREACHABLE",
    "DEMAND_CLOSED",
)
"""The parent sleeps after these."""
_FINAL_REFUSALS = ("PAYLOAD_TOO_LARGE", "INVALID_ARGUMENT", "INVALID_PAYLOAD")
"""Every retry would get these again, so the parent is dead."""


@dataclass
class Parent:
    """One attempt's work on one batch. The fields are the arguments of `Attempt.batch`."""

    steps: Steps
    name: str
    demand: _Demand[Any, Any]
    source: Sequence[Any] | Callable[[Any], Any]
    each: Callable[[Any], AddOptions] | None
    options: AddOptions
    _digest: str | None = None

    def run(self) -> Flow[BatchResult]:
        if isinstance(self.source, MutableSequence):
            self.source = list(self.source)  # Another branch may change it between two pages.
        self.name, entry = yield from self.steps.open(self.name, "batch")
        if entry and "result" in entry:
            return self._read_result(entry["result"])
        self._check_arguments()
        return (yield from self.steps.guard(self.name, self._advance(entry)))

    def _advance(self, entry: dict[str, Any] | None) -> Flow[BatchResult]:
        self._traceparent = pop_traceparent(self.options)
        # It is halved whenever `_needs_smaller_page` says so.
        self._list_page_jobs = _MAX_PAGE_JOBS
        record = yield from (self._begin() if entry is None else self._look(entry["batch"]))
        while not record.is_sealed:
            record = yield from self._add_page(record)
        yield from self._save_pause(record)
        if record.open > 0:
            raise self._wait()
        id, counts = self._saved["id"], {name: getattr(record, name) for name in _COUNTS}
        result = {"id": id, **counts, "wasCancelled": record.was_cancelled}
        yield from self.steps.put({"name": self.name, "batch": self._saved, "result": result})
        self._notify(pb.BatchCall(id=id, is_saved=True))
        return self._read_result(result)

    def _save_pause(self, record: pb.Batch) -> Flow[None]:
        """Lets the queue start a schedule's next run while this one waits for paused tenants."""
        tenant = record.paused_tenant if record.HasField("paused_tenant") else None
        if tenant != self._saved.get("pausedTenant"):
            yield from self._update(pausedTenant=tenant)

    def _notify(self, call: pb.BatchCall) -> None:
        with suppress(SpillwayError):  # Without this, the queue only retains the record for longer.
            self.demand._producer().call(Call(pb.Call(batch=call)))

    def _unpin(self, record: pb.Batch) -> None:
        if record.is_pinned and record.pages > 0:
            self._notify(pb.BatchCall(id=self._saved["id"], unpins=True))

    def _check_arguments(self) -> None:
        is_list = isinstance(self.source, Sequence) and not isinstance(self.source, str | bytes)
        if not isinstance(self.demand, _Demand) or not (is_list or callable(self.source)):
            raise self._reject("needs a Demand, and a list or a function that returns a page")
        check_option("each", self.each, self.each is None or callable(self.each), "a function")
        try:
            check_add_options(self.options)
        except SpillwayError as error:
            raise self._error_of(error) from None

    def _begin(self) -> Flow[pb.Batch]:
        if (level := int(self.steps.job.batch[:1] or 0) + 1) > _MAX_LEVEL:
            raise self._reject(
                f"would have the level {level}, but batches nest at most {_MAX_LEVEL} deep. Let a "
                "job further up add these jobs"
            )
        self.steps.begin_work()
        id = f"{level}.{self.steps.key_of(self.name)}"
        self._saved: dict[str, Any] = {"demand": self.demand.name, "id": id}
        response = yield from self._send(None, [])
        # The entry's time makes the sleeps longer, so it is saved even if the look was refused.
        yield from self._update(pages=0, movedEpochMs=self.steps.host.now_epoch_ms())
        return self._record_of(response)

    def _look(self, saved: dict[str, Any]) -> Flow[pb.Batch]:
        self._saved = saved
        if saved["demand"] != self.demand.name:
            raise self._reject(
                f"was begun in the Demand {saved['demand']}, and cannot go on in "
                f"{self.demand.name}. Use another name"
            )
        finds_pause = self.steps.job.has_unique_key or None
        record = self._record_of((yield from self._send(None, [], finds_pause)))
        if record.pages > saved["pages"] or record.HasField("fence"):
            yield from self._update(pages=record.pages)
        self._unpin(record)
        return record

    def _add_page(self, before: pb.Batch) -> Flow[pb.Batch]:
        """Returns the record after the page, or `before` if a smaller page must be tried."""
        self.steps.begin_work()
        page, requests = pb.BatchPage(number=before.pages), None
        if callable(self.source):
            requests = yield from self._read_source(self.source, before, page)
        with span("send", self.demand.name, self._traceparent, self.options.get("kind")) as traced:
            if requests is None:
                options = self._fill_from_list(page, before.cursor, traced.traceparent)
            else:
                options = [self._append(page, it, traced.traceparent) for it in requests]
            traced.batch_size = len(page.jobs)
            response = yield from self._send_page(before, page, options)
        if self._needs_smaller_page(response) and requests is None and len(page.jobs) > 1:
            self._list_page_jobs = len(page.jobs) // 2
            return before
        record = self._record_of(response)
        yield from self._update(pages=record.pages, movedEpochMs=self.steps.host.now_epoch_ms())
        self._unpin(record)
        return record

    def _send_page(
        self, before: pb.Batch, page: pb.BatchPage, options: list[AddOptions]
    ) -> Flow[pb.Called | SpillwayError]:
        """A fenced page is not read again, or a slow source might never be in time."""
        while before.HasField("fence"):
            page.fence = before.fence
            response = yield from self._send(page, options)
            if isinstance(response, SpillwayError) or response.batch.is_known:
                return response
            before = response.batch
            yield from self._update()
        return (yield from self._send(page, options))

    def _needs_smaller_page(self, response: pb.Called | SpillwayError) -> bool:
        """A page as large as its level's share would wait for the slowest child of the level."""
        code = response.code if isinstance(response, SpillwayError) else None
        is_stalled = self.steps.host.now_epoch_ms() - self._saved["movedEpochMs"] >= _STALLED_MS
        return code == "PAYLOAD_TOO_LARGE" or (code == "QUEUE_FULL" and is_stalled)

    def _read_source(
        self, source: Callable[[Any], Any], before: pb.Batch, page: pb.BatchPage
    ) -> Flow[Iterable[Any]]:
        """Returns the requests, and sets the `next` of the page."""
        text = before.cursor or "null"
        if _LIST_CURSOR.fullmatch(text):
            raise self._reject("was begun with a list as its source. Use another name")
        returned = yield from self.steps.enclose(source, json.loads(text))
        is_pair = isinstance(returned, tuple) and len(returned) == 2
        requests, after = returned if is_pair else (None, None)
        if not isinstance(requests, Iterable) or isinstance(requests, str | bytes | Mapping):
            raise self._reject("has a source that must return a tuple: the requests, and next")
        if after is not None:
            page.next = self.steps.encode(f'A next of the batch "{self.name}"', after).decode()
            if page.next == encode_json(json.loads(text)).decode():
                raise self._reject(
                    "would never end, because its source has returned the cursor as next. Return "
                    "None with the last page"
                )
        return requests

    def _fill_from_list(
        self, page: pb.BatchPage, cursor: str, traceparent: str | None
    ) -> list[AddOptions]:
        assert isinstance(self.source, Sequence)
        first, size_bytes, options = self._index_of(cursor) if cursor else 0, 0, []
        for index in range(first, min(first + self._list_page_jobs, len(self.source))):
            own = self._append(page, self.source[index], traceparent)
            size_bytes += page.jobs[-1].ByteSize()
            if size_bytes > _LIST_PAGE_BYTES and index > first:
                del page.jobs[-1]
                break
            options.append(own)
        if (end := first + len(page.jobs)) < len(self.source):
            page.next = f"{end}:{self._list_digest()}"
        return options

    def _index_of(self, cursor: str) -> int:
        if (match := _LIST_CURSOR.fullmatch(cursor)) is None:
            raise self._reject("was begun with a function as its source. Use another name")
        if match[2] != self._list_digest():
            raise self._reject(
                f"has another list than when it added its first {match[1]} jobs, so it would skip "
                "or repeat some. Pass a function that returns the page after a cursor, or a list "
                "that is the same in every attempt"
            )
        return int(match[1])

    def _list_digest(self) -> str:
        if self._digest is not None:
            return self._digest
        assert isinstance(self.source, Sequence)
        digest = hashlib.sha256()
        for request in self.source:
            try:
                payload = encode_request(self.demand._contract, request)
            except SpillwayError as error:
                raise self._error_of(error) from None
            digest.update(len(payload).to_bytes(4) + payload)
        self._digest = digest.hexdigest()[:16]
        return self._digest

    def _append(self, page: pb.BatchPage, request: object, traceparent: str | None) -> AddOptions:
        own = self.options if self.each is None else self.options | self.each(request)
        if own.get("tenant") is None and self.steps.job.tenant:
            own = own | {"tenant": self.steps.job.tenant}
        if own.get("priority") is None and self.steps.job.is_urgent:
            own = own | {"priority": URGENT_PRIORITY}
        try:
            add = encode_add(
                self.demand._contract, request, own, own.get("traceparent") or traceparent
            )
        except SpillwayError as error:
            raise self._error_of(error) from None
        page.jobs.append(add)
        return own

    def _send(
        self, page: pb.BatchPage | None, options: list[AddOptions], finds_pause: bool | None = None
    ) -> Flow[pb.Called | SpillwayError]:
        # The source may have taken long, and a parent that was erased meanwhile must add nothing.
        self.steps.raise_if_over()
        call = pb.Call(batch=pb.BatchCall(id=self._saved["id"], page=page, finds_pause=finds_pause))
        try:
            return (yield from self.demand._call(call, options))
        except SpillwayError as error:  # The Demand is closed.
            return error

    def _record_of(self, response: pb.Called | SpillwayError) -> pb.Batch:
        if isinstance(response, SpillwayError):
            raise self._error_of(response)
        if response.batch.pages < self._saved["pages"]:
            raise RejectError(
                "BATCH_LOST",
                f"The Demand {self.demand.name} has {response.batch.pages} of the "
                f'{self._saved["pages"]} pages that it had accepted for the batch "{self.name}", '
                "so nobody knows which of its jobs have run. Redrive the parent with restart to "
                "add all of them again.",
            )
        return response.batch

    def _error_of(self, refusal: SpillwayError) -> BaseException:
        if refusal.code in _PASSING_REFUSALS:
            return self._wait()
        message = f'The batch "{self.name}" was refused. {refusal.message}'
        if refusal.code in _FINAL_REFUSALS:
            return self.steps.reject(message, refusal.code)
        return SpillwayError(refusal.code, message)

    def _read_result(self, saved: Any) -> BatchResult:
        try:
            counts = {name: saved[name] for name in _COUNTS}
            return BatchResult(id=saved["id"], was_cancelled=saved["wasCancelled"], **counts)
        except KeyError, TypeError:
            raise self._reject("has saved no valid counts. Redrive the job with restart") from None

    def _update(self, **change: int | str | None) -> Flow[None]:
        self._saved |= change
        return self.steps.put({"name": self.name, "batch": self._saved})

    def _wait(self) -> WaitUntil:
        now_epoch_ms = self.steps.host.now_epoch_ms()
        tenth_ms = (now_epoch_ms - self._saved["movedEpochMs"]) / 10
        return WaitUntil(now_epoch_ms + min(max(tenth_ms, _LEAST_WAIT_MS), _MOST_WAIT_MS))

    def _reject(self, predicate: str) -> BaseException:
        return self.steps.reject(f'The batch "{self.name}" {predicate}.')
