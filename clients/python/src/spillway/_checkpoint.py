"""The saved state of a job's steps. _steps.py decides what is saved, and when.

A checkpoint is JSON in UTF-8, which the TypeScript client writes too, and the console reads:
`{"cursor"?: JSON, "steps": [entry, ...], "putOff"?: [name, ...]}`. The entries are in the order of
their first save.
"""

import json
from dataclasses import dataclass, field
from typing import Any

from spillway._contract import encode_json

FAILURE_FIELDS = ("name", "code", "message")


@dataclass
class Checkpoint:
    """The entries and the cursor are JSON text, so that the program cannot change them."""

    cursor: bytes | None = None
    entries: dict[str, bytes] = field(default_factory=dict)
    put_off: set[str] = field(default_factory=set)
    """The calls that had been made, but had no entry, when a provisional failure was saved."""

    def encode(self) -> bytes:
        head = b"" if self.cursor is None else b'"cursor":%b,' % self.cursor
        put_off = sorted(self.put_off.difference(self.entries))
        tail = b',"putOff":%b' % encode_json(put_off) if put_off else b""
        return b'{%b"steps":[%b]%b}' % (head, b",".join(self.entries.values()), tail)

    def is_new(self, name: str) -> bool:
        return name not in self.entries and name not in self.put_off

    def failure_of(self, name: str) -> dict[str, Any]:
        """Is empty if no failure is saved."""
        failure: dict[str, Any] = json.loads(self.entries.get(name, "{}")).get("failure", {})
        return failure

    def failed_with(self, member: str) -> list[str]:
        """Returns the names whose failure has this member."""
        return [name for name in self.entries if self.failure_of(name).get(member)]

    def set_failure(self, name: str, failure: dict[str, Any], duration_ms: int = 0) -> None:
        """Only a new entry gets the duration."""
        saved = self.entries.get(name)
        entry = json.loads(saved) if saved else {"name": name, "durationMs": duration_ms}
        self.entries[name] = encode_json(entry | {"failure": failure})

    def forget_failure(self, name: str) -> None:
        """Removes the entry of a step. A batch keeps its pages."""
        entry = json.loads(self.entries[name])
        if "batch" in entry:
            del entry["failure"]
            self.entries[name] = encode_json(entry)
        else:
            del self.entries[name]


def read_checkpoint(encoded: bytes, run: int) -> Checkpoint:
    """Leaves out the failures that have ended another run. Bad input raises any exception."""
    saved = json.loads(encoded.decode())
    entries, put_off = saved["steps"], saved.get("putOff", [])
    if not isinstance(entries, list) or not all(map(_is_entry, entries)):
        raise ValueError
    if not isinstance(put_off, list) or not all(isinstance(it, str) for it in put_off):
        raise ValueError
    cursor = encode_json(saved["cursor"]) if "cursor" in saved else None
    checkpoint = Checkpoint(cursor, {it["name"]: encode_json(it) for it in entries}, set(put_off))
    for name in checkpoint.failed_with("endedRun"):
        if checkpoint.failure_of(name)["endedRun"] != run:
            checkpoint.forget_failure(name)
    return checkpoint


def sort_of(entry: dict[str, Any]) -> str:
    """Returns `step`, `sleep` or `batch`."""
    return "batch" if "batch" in entry else "sleep" if "untilEpochMs" in entry else "step"


def _is_entry(entry: Any) -> bool:
    fields: list[tuple[object, Any]] = [
        (entry["name"], str),
        (entry.get("untilEpochMs", 0), int | float),
    ]
    if "failure" in entry:
        fields += [(entry["failure"][name], str) for name in FAILURE_FIELDS]
    if "batch" in entry:
        types = {"demand": str, "id": str, "pages": int, "movedEpochMs": int | float}
        fields += [(entry["batch"][name], wanted) for name, wanted in types.items()]
    return all(isinstance(value, wanted) for value, wanted in fields)
