import errno
import ssl
from urllib.error import URLError

import pytest
from rig import Rig

from spillway import RejectError, RetryableError
from spillway._errors import encode_error


def refused() -> OSError:
    return OSError(errno.ECONNREFUSED, "nobody listens")


def caused(error: Exception, cause: Exception, link: str = "__cause__") -> Exception:
    setattr(error, link, cause)
    return error


@pytest.mark.parametrize(
    ("error", "code"),
    [
        (caused(RuntimeError("outer"), refused()), "ECONNREFUSED"),
        (URLError(refused()), "ECONNREFUSED"),
        (ExceptionGroup("tasks", [ValueError("other"), refused()]), "ECONNREFUSED"),
        (ExceptionGroup("tasks", [caused(KeyError("PL"), refused(), "__context__")]), "KeyError"),
        (caused(RetryableError("CRM_DOWN", "later"), refused()), "CRM_DOWN"),
        (caused(ssl.SSLError(1, "handshake"), refused(), "__context__"), "SSLError"),
    ],
)
def test_an_error_names_its_causes_and_is_grouped_by_a_useful_code(
    error: BaseException, code: str
) -> None:
    sent = encode_error(error)
    assert sent.code == code
    assert "nobody listens" in sent.message
    assert "nobody listens" in sent.stack


def test_a_rejection_has_its_causes_only_in_the_stack() -> None:
    sent = encode_error(caused(RejectError("NO", "Never."), refused()))
    assert (sent.code, sent.message) == ("NO", "Never.")
    assert "nobody listens" in sent.stack


def test_cycles_long_chains_and_hostile_exceptions_stay_within_the_limits() -> None:
    class HostileError(Exception):
        def __str__(self) -> str:
            raise RuntimeError

    innermost = HostileError()
    error: Exception = innermost
    for _ in range(2000):
        error = caused(ValueError("🐍\ud800" * 3000), error)
    innermost.__cause__ = error
    for raised in (error, innermost):
        sent = encode_error(raised)
        assert len(sent.message.encode("utf-16-le")) <= 2 * 4096
        assert len(sent.stack) <= 4096


def test_explain_shows_the_traceback_and_the_producer_does_not_get_it(rig: Rig) -> None:
    def look_up_rate(country: str) -> float:
        return {"SE": 0.25}[country]

    rig.work(look_up_rate)
    handle = rig.demand().add("PL")
    assert "look_up_rate" not in str(handle.outcome().error)
    assert rig.explain(handle.id).count("in look_up_rate") == 1
