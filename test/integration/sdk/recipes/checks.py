"""Runs beside the files of docs/jobs/recipes.md. The environment only records keys."""

import asyncio
import json
from contextlib import suppress

import django
import pytest
import spillway
from django.conf import settings
from django.core.management import call_command
from django.db import transaction
from django.test import RequestFactory

settings.configure(
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes"],
)
django.setup()


def test_a_client_polls_for_its_report(spillway_environment):
    import reports

    request = RequestFactory().post("/", {"year": 2030}, content_type="application/json")
    job_id = reports.start(request)["location"].split("/")[-1]
    assert json.loads(reports.poll(None, job_id).content) == {"state": "pending"}
    spillway_environment.workers.append(reports.worker)
    spillway_environment.run()
    assert json.loads(reports.poll(None, job_id).content)["url"] == "/files/report-2030.pdf"
    assert reports.poll(None, "nonsense").status_code == 404


@pytest.mark.parametrize(
    ("faults", "expected"),
    [
        ({"ship": [ConnectionError()]}, "charge reserve pack ship"),
        (
            {"reserve": [spillway.RejectError("NO", "No.")], "refund": [ConnectionError()]},
            "charge pack refund",
        ),
    ],
)
def test_a_saga_refunds_only_after_a_final_failure(
    spillway_environment, monkeypatch, faults, expected
):
    import saga

    async def call_shop(action, key):
        for _ in range(20 if action == "pack" else 1):
            await asyncio.sleep(0)
        if faults.get(action):
            raise faults[action].pop()
        done.append(action)

    done, orders = [], spillway.Demand("orders")
    monkeypatch.setattr(saga, "call_shop", call_shop)
    spillway_environment.workers.append(saga.worker)
    orders.add({})
    for _ in range(4):
        with suppress(ConnectionError):
            spillway_environment.run()
        orders.redrive_many(all=True)
    assert " ".join(done) == expected


def test_an_approval_wakes_its_expense_at_once(spillway_environment):
    import approvals

    spillway_environment.workers.append(approvals.worker)
    approvals.submit("train")
    spillway_environment.advance(60)
    approvals.decide("train", True)
    spillway_environment.run()
    assert approvals.paid == ["train"]


def test_only_a_commit_adds_the_mail(spillway_environment):
    import signup

    call_command("migrate", verbosity=0)
    with transaction.atomic():
        signup.sign_up("ann")
        transaction.set_rollback(True)
    assert spillway_environment.added(signup.mails) == []
    signup.sign_up("bob")
    assert len(spillway_environment.added(signup.mails)) == 1
