"""Runs beside the files of docs/jobs/tenants.md. The environment only records settings."""

from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread

import pytest
import spillway

imports, mails = spillway.Demand("imports"), spillway.Demand("mails")


def test_a_plan_replaces_the_settings_of_the_last(spillway_environment):
    import plans

    plans.set_plan("ann", "trial")
    trial = mails.tenant("ann").status().settings
    assert (trial.max_running, trial.rate_limit.per_second) == (1, 0.5)
    plans.set_plan("ann", "premium")
    premium = mails.tenant("ann").status().settings
    assert (premium.weight, premium.max_running, premium.rate_limit) == (3, None, None)
    plans.set_plan("ann", "standard")
    assert list(mails.tenants(managed=True).tenants) == []


def test_an_endpoint_has_its_own_rate(spillway_environment):
    import webhooks

    webhooks.set_rate("ann", 10)
    assert webhooks.webhooks.tenant("ann").status().settings.rate_limit.per_second == 10


def test_a_429_pauses_only_its_endpoint(spillway_environment):
    import webhooks

    class Endpoint(BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers["content-length"]))
            calls.append(self.path)
            self.send_response(429 if len(calls) == 1 else 200)
            self.send_header("retry-after", "60")
            self.end_headers()

    calls = []
    spillway_environment.workers.append(webhooks.worker)
    with HTTPServer(("127.0.0.1", 0), Endpoint) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        for endpoint in ["ann", "ann", "bob"]:
            url = f"http://127.0.0.1:{server.server_port}/{endpoint}"
            webhooks.notify(endpoint, {"url": url, "event": {}})
        with pytest.raises(spillway.RetryableError):
            spillway_environment.run()
        spillway_environment.advance(55)
        assert calls == ["/ann", "/bob"]
        spillway_environment.advance(10)
        assert calls == ["/ann", "/bob", "/ann", "/ann"]
        server.shutdown()


def test_only_the_jobs_of_a_suspended_customer_wait(spillway_environment):
    import suspension

    begun, worker = [], spillway.Worker()
    for name in ["imports", "mails"]:
        worker.capability(name)(lambda request: begun.append(spillway.current_attempt().tenant))
    spillway_environment.workers.append(worker)
    suspension.suspend("ann", "unpaid invoice")
    for tenant in ["ann", "bob"]:
        for demand in [imports, mails]:
            demand.add({}, tenant=tenant)
    spillway_environment.advance(3600)
    assert begun == ["bob", "bob"]
    assert mails.tenant("ann").status().pause.reason == "unpaid invoice"
    suspension.reinstate("ann")
    spillway_environment.run()
    assert begun == ["bob", "bob", "ann", "ann"]


def test_a_deleted_customer_has_no_job_left(spillway_environment, monkeypatch):
    import deletion

    worker = spillway.Worker()

    @worker.capability("imports")
    def run_import(request):
        spillway.current_attempt().batch("mail", mails, [{}] * 3)

    def erase_and_interfere(tenant):
        """After each erasure, the customer tries another import, and the waiting parents run."""
        erase(tenant)
        with pytest.raises(spillway.SpillwayError, match="erased"):
            imports.add({"file": "late.csv"}, tenant="ann")
        spillway_environment.run()

    spillway_environment.workers.append(worker)
    for customer in ["ann", "bob"]:
        imports.add({"file": "first.csv"}, tenant=customer)
    spillway_environment.run()
    imports.add({"file": "second.csv"}, tenant="ann")
    tenant_class = type(mails.tenant("ann"))
    erase = tenant_class.erase
    monkeypatch.setattr(tenant_class, "erase", erase_and_interfere)
    deletion.delete_customer("ann")
    spillway_environment.advance(120)
    assert [job.tenant for job in imports.list().jobs] == ["bob"]
    assert [job.tenant for job in mails.list().jobs] == ["bob"] * 3
