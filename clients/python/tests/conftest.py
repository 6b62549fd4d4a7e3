"""Starts one producer's sidecar and one worker's sidecar with `spillway up`, for all tests."""

import json
import os
import subprocess
import tempfile
import threading
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
from rig import Rig, cli_command

# The mark `demand` of a test adds fields to this spec.
DEFAULT_SPEC: dict[str, Any] = {
    "store": "Memory",
    "retry": {"maxAttempts": 2, "backoff": {"initial": "100ms"}},
}


def manifests(name: str, spec: dict[str, Any]) -> Iterator[dict[str, Any]]:
    contract = spec.get("contract", {"json": name})
    for kind, app, rest in [
        ("Demand", "web", DEFAULT_SPEC | spec),
        ("Capability", "worker", {"concurrency": 8}),
    ]:
        yield {
            "apiVersion": "spillway.dev/v1alpha1",
            "kind": kind,
            "metadata": {"name": name},
            "spec": {"contract": contract, "selector": {"matchLabels": {"app": app}}, **rest},
        }


@pytest.fixture(scope="session", autouse=True)
def state_home() -> Iterator[None]:
    """Keeps what `spillway up` saves out of the user's home."""
    with tempfile.TemporaryDirectory(prefix="sw-") as name, pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_STATE_HOME", name)
        yield


@pytest.fixture(scope="session")
def folder(request: pytest.FixtureRequest) -> Iterator[tuple[Path, dict[str, str]]]:
    """The folder that runs, and the socket of each program. Each test has its own Demand."""
    resources: list[dict[str, Any]] = []
    for index, job in enumerate(request.session.items):
        if "rig" in getattr(job, "fixturenames", ()):
            mark = job.get_closest_marker("demand")
            resources += manifests(f"work-{index}", dict(mark.kwargs) if mark else {})
    with tempfile.TemporaryDirectory(prefix="sw-") as name:
        path = Path(name)
        apps = [
            {"name": app, "labels": {"app": app}, "command": ["sleep", "3600"]}
            for app in ("web", "worker")
        ]
        (path / "apps.yaml").write_text(json.dumps({"apps": apps}))
        (path / "resources.yaml").write_text("\n---\n".join(map(json.dumps, resources)))
        with subprocess.Popen(cli_command("up", name), stdout=subprocess.PIPE, text=True) as up:
            try:
                assert up.stdout is not None
                lines = []
                while (line := up.stdout.readline()) != "ready\n":
                    lines.append(line)
                    assert line, "".join(lines)
                sockets = {app: up.stdout.readline().split()[-1] for app in ("web", "worker")}
                threading.Thread(target=up.stdout.read, daemon=True).start()
                yield path, sockets
            finally:
                up.terminate()


@pytest.fixture
def rig(request: pytest.FixtureRequest, folder: tuple[Path, dict[str, str]]) -> Iterator[Rig]:
    path, sockets = folder
    name = f"work-{request.session.items.index(request.node)}"
    with ExitStack() as stack:
        yield Rig(name, path, sockets["web"], sockets["worker"], stack)


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Writes the record that `.ci/run` counts. test/ci/suite-record.ts has its fields."""
    if (file := os.environ.get("SUITE_RECORD")) is None:
        return
    reports = terminalreporter.getreports
    script = os.environ.get("npm_lifecycle_event", "test:python")  # noqa: SIM112
    failures = [
        {
            "title": f"clients/python/{report.nodeid}",
            "message": "\n".join(report.longreprtext.splitlines()[-16:]),
            "command": f"npm run {script} -- -k '{report.nodeid.split('::')[-1]}'",
        }
        for report in [*reports("failed"), *reports("error")]
    ]
    record = {
        "passed": len(reports("passed")),
        "skipped": [f"clients/python/{report.nodeid}" for report in reports("skipped")],
        "failures": failures,
        "files": [],
        "unfinished": [],
    }
    Path(file).write_text(json.dumps(record))
