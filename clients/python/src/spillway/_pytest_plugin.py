"""The fixture, which pytest finds by the entry point in pyproject.toml."""

from collections.abc import Iterator

import pytest

from spillway.testing import Environment


@pytest.fixture
def spillway_environment() -> Iterator[Environment]:
    """An empty `spillway.testing.Environment`, which records the adds of this test."""
    with Environment() as environment:
        yield environment
