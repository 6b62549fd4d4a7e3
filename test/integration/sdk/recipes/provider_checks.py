"""Runs beside the files of docs/jobs/providers.md. Its provider counts a token for each character."""

import json
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest
import spillway


@pytest.fixture
def ai(spillway_environment):
    import ai

    spillway_environment.workers.append(ai.worker)
    return ai


@pytest.fixture
def calls(monkeypatch):
    """The first character of each page that has arrived. The provider refuses the first."""
    seen = []

    class Provider(BaseHTTPRequestHandler):
        def do_POST(self):
            page = self.rfile.read(int(self.headers["content-length"])).decode()
            seen.append(page[0])
            self.send_response(429 if len(seen) == 1 else 200)
            self.send_header("retry-after", "30")
            self.end_headers()
            self.wfile.write(json.dumps({"summary": "", "tokens": len(page)}).encode())

    with HTTPServer(("127.0.0.1", 0), Provider) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        monkeypatch.setenv("PROVIDER_URL", f"http://127.0.0.1:{server.server_port}")
        yield seen
        server.shutdown()


def test_a_429_pauses_all_and_then_the_urgent_pages_go_first(ai, calls, spillway_environment):
    ai.upload("a", "bulk\fbulk", False)
    with pytest.raises(spillway.RetryableError):
        spillway_environment.advance(0)
    ai.upload("b", "Urgent\fUrgent", True)
    spillway_environment.advance(29)
    assert calls == ["b"]
    spillway_environment.advance(2)
    assert "".join(calls) == "bUUbb"


def test_a_trial_keeps_to_its_plan(ai, calls, spillway_environment):
    ai.start_trial("trial")
    ai.upload("trial", "\f".join(["t" * 10_000] * 20), False)
    with pytest.raises(spillway.RetryableError):
        spillway_environment.advance(0)
    spillway_environment.advance(60)
    assert len(calls) == 1 + 3
