"""The examples in the docstrings run, in the test environment."""

import re
import textwrap
from typing import Any

import pytest
from rig import REPOSITORY

import spillway
from spillway.testing import Environment

EXAMPLES = {
    f"{file.name}:{text.count(chr(10), 0, match.start()) + 1}": textwrap.dedent(match[1])
    for file in sorted((REPOSITORY / "clients/python/src/spillway").glob("*.py"))
    for text in [file.read_text()]
    for match in re.finditer(r"```python\n(.*?) *```", text, re.DOTALL)
}


def test_the_examples_are_found() -> None:
    assert len(EXAMPLES) > 10


@pytest.mark.parametrize("place", EXAMPLES)
def test_an_example_runs(place: str) -> None:
    code = EXAMPLES[place]
    # An example may use these names without defining them.
    given: dict[str, Any] = {"spillway": spillway, "send": lambda mail: "sent"}
    if "Environment(" in code:
        exec(code, given)
        return
    mailer, worker = spillway.Worker(), spillway.Worker()
    queues = re.findall(r'@worker\.capability\("(\w+)"', code)
    if "mails" not in queues:
        mailer.capability("mails")(given["send"])
    with Environment(mailer, worker) as environment:
        mails: spillway.Demand = spillway.Demand("mails")
        handle = mails.add({"to": "ann@example.com"})
        exec(code, given | {"mails": mails, "worker": worker, "handle": handle})
        for name in queues:
            spillway.Demand(name).add({"to": "ann@example.com"})
        environment.advance(2 * 86_400)
        assert all(it.state == "done" for name in queues for it in environment.added(name))
