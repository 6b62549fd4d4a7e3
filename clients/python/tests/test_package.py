import importlib
import inspect
import json
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest
from rig import REPOSITORY

import spillway
import spillway.testing

CLIENT = REPOSITORY / "clients/python"


@pytest.mark.parametrize("tool", ["mypy", "ruff check", "ruff format --check"])
def test_a_checker_finds_nothing(tool: str) -> None:
    command = [sys.executable, "-m", *tool.split()]
    run = subprocess.run(command, cwd=CLIENT, capture_output=True, text=True)
    assert run.returncode == 0, run.stdout + run.stderr


def test_the_generated_code_is_fresh(tmp_path: Path) -> None:
    def contents(folder: Path) -> dict[Path, str]:
        files = [*folder.glob("spillway/app/**/*.py"), *folder.glob("spillway/app/**/*.pyi")]
        return {file.relative_to(folder): file.read_text() for file in files}

    subprocess.run([sys.executable, CLIENT / "generate.py", tmp_path], check=True)
    assert contents(CLIENT / "src") == contents(tmp_path), "run npm run generate:proto"


def test_the_version_is_that_of_the_npm_package() -> None:
    project = tomllib.loads((CLIENT / "pyproject.toml").read_text())["project"]
    assert project["version"] == json.loads((REPOSITORY / "package.json").read_text())["version"]


def test_every_public_signature_can_be_read() -> None:
    """Annotations are evaluated late, when a method such as `list` already hides the builtin."""
    for module in (spillway, spillway.testing):
        for name in module.__all__:
            for _, method in inspect.getmembers(getattr(module, name), inspect.isfunction):
                inspect.signature(method)


def test_the_client_does_not_import_django() -> None:
    program = "import sys, spillway, spillway.testing; assert 'django' not in sys.modules"
    subprocess.run([sys.executable, "-c", program], check=True)


def test_the_backend_refuses_a_django_without_tasks(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("django.VERSION", (5, 2, 0, "final", 0))
    with pytest.raises(ImportError, match=r"needs Django 6\.0 or later, but this is 5"):
        importlib.import_module("spillway.django")
