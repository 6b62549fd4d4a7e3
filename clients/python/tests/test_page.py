"""Runs the programs in docs/clients/python.md unchanged, and checks their documented output."""

import re
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest
from rig import REPOSITORY, cli_command

# A block whose last words before it are "`NAME`:" is that file.
BLOCK = re.compile(r"(?:`([\w.]+)`:\n\n)?```(\w+)\n(.*?)```", re.DOTALL)


# It starts the sidecars once for each example.
@pytest.mark.timeout(180)
def test_the_page_does_what_it_shows() -> None:
    blocks = BLOCK.findall((REPOSITORY / "docs/clients/python.md").read_text())
    assert blocks[-1][1] == "text"
    with tempfile.TemporaryDirectory(prefix="sw-") as folder:
        Path(folder, ".venv").symlink_to(sys.prefix)
        command: list[str] = []
        for name, language, text in blocks:
            if text.startswith("npx --no -- spillway "):
                command = cli_command(*text.removeprefix("npx --no -- spillway ").split())
            elif language == "sh":
                subprocess.run(["sh", "-ec", text], cwd=folder, check=True)
            elif language == "text":
                assert producer_lines(command, folder) == text.splitlines()
            else:
                Path(folder, name).write_text(text)


def producer_lines(command: list[str], folder: str) -> list[str]:
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, text=True) as up:
        try:
            lines = []
            for line in up.stdout or ():
                if "producer-0 ended" in line:
                    break
                lines.append(" ".join(line.split()))
        finally:
            up.terminate()
            up.communicate()
    print(*lines, sep="\n")
    return [line for line in lines if line.startswith("producer-0 │")]
