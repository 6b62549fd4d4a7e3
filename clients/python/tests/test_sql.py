"""The statement of `add_in_transaction`. test/integration/postgres runs it on a server."""

from typing import Literal
from unittest.mock import MagicMock

import pytest

import spillway


@pytest.mark.parametrize(("given", "sent"), [("keep", "keep"), ("replace", None)])
def test_a_unique_key_reaches_the_database_with_its_options(
    given: Literal["keep", "replace"], sent: str | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SPILLWAY_SOCKET", "/nowhere")
    connection = MagicMock(["cursor"])
    mails = spillway.Demand("mails")
    mails.add_in_transaction(
        connection, "a", unique_key="u", if_exists=given, cost=2.5, delay_seconds=2
    )
    _, parameters = connection.cursor().__enter__().execute.call_args.args
    assert parameters[-4:] == ["u", sent, 2.5, 2_000]


def test_a_schedule_reaches_the_database_with_its_rule(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SPILLWAY_SOCKET", "/nowhere")
    connection = MagicMock(["cursor"])
    mails = spillway.Demand("mails")
    mails.add_in_transaction(connection, "a", unique_key="u", cron="@daily", time_zone="Asia/Tokyo")
    statement, parameters = connection.cursor().__enter__().execute.call_args.args
    sent = statement % tuple(parameters)
    assert "cron => @daily::" in sent
    assert "time_zone => Asia/Tokyo::" in sent
