"""Runs a statement in the transaction of a driver or an ORM.

We import none of them, so each is recognized by its members. test/nightly/drivers tries the real
libraries.
"""

from collections.abc import Mapping
from inspect import iscoroutinefunction
from typing import Any, Protocol


class Connection(Protocol):
    """A connection of psycopg, asyncpg, Django or SQLAlchemy, or a session of SQLAlchemy."""

    def close(self) -> Any:
        """Is the one method that they all have. Spillway never calls it."""


def check_transaction(connection: Any) -> None:
    """Refuses a pool, an engine, and a connection that is known to have no transaction."""
    if not any(hasattr(connection, name) for name in ("cursor", "get_bind", "exec_driver_sql")):
        kind = type(connection).__name__
        raise TypeError(f"connection is a {kind}. Pass the connection that has the transaction")
    if _autocommits(connection):
        raise _no_transaction("Add within `connection.transaction()`, or Django's `atomic()`")


def select_id(connection: Any, statement: str, parameters: list[Any]) -> str:
    """Returns the column `id` of a statement whose parameters are `%s`."""
    if _is_async(connection):
        raise TypeError("connection is asynchronous. Use an AsyncDemand")
    if hasattr(connection, "get_bind"):
        connection = connection.connection()
    # SQLAlchemy must run the statement itself, because only then it sends `begin` to asyncpg.
    if hasattr(connection, "exec_driver_sql"):
        if connection.connection.autocommit:
            raise _no_transaction("Use another isolation_level than AUTOCOMMIT")
        if connection.dialect.paramstyle == "numeric_dollar":
            statement = _numbered(statement)
        return str(connection.exec_driver_sql(statement, tuple(parameters)).scalar_one())
    with connection.cursor() as cursor:
        # With autocommit, psycopg2 begins the transaction of a `with` only at its first statement.
        if hasattr(connection, "get_transaction_status") and connection.autocommit is True:
            cursor.execute("select")
            if not connection.get_transaction_status():
                raise _no_transaction("Add within `with connection:`")
        cursor.execute(statement, parameters)
        return _id_of(cursor.fetchone())


async def select_id_async(connection: Any, statement: str, parameters: list[Any]) -> str:
    """Does the same as `select_id`, on an asynchronous connection."""
    if not _is_async(connection):
        raise TypeError("connection is not asynchronous. Pass one that is, or use a Demand")
    if hasattr(connection, "get_bind"):
        connection = await connection.connection()
    if hasattr(connection, "run_sync"):
        return str(await connection.run_sync(select_id, statement, parameters))
    if hasattr(connection, "fetchval"):
        return str(await connection.fetchval(_numbered(statement), *parameters))
    async with connection.cursor() as cursor:
        await cursor.execute(statement, parameters)
        return _id_of(await cursor.fetchone())


def server_error_of(error: Any) -> tuple[str, str]:
    """Returns the SQLSTATE and the message of the server's error, or empty strings."""
    # Django wraps the driver's error once, and SQLAlchemy wraps that of asyncpg twice.
    for _ in range(3):
        if hasattr(error, "diag"):
            return error.diag.sqlstate or "", error.diag.message_primary or ""
        if hasattr(error, "sqlstate") and hasattr(error, "message"):
            return error.sqlstate or "", error.message or ""
        error = getattr(error, "__cause__", None)
    return "", ""


def _autocommits(connection: Any) -> bool:
    """Does no I/O and accepts a mock, because the test mode calls it too."""
    if hasattr(connection, "is_in_transaction"):  # asyncpg
        return connection.is_in_transaction() is False
    if hasattr(connection, "in_atomic_block"):  # Django, which connects at the first statement
        if connection.connection is None:
            return connection.settings_dict["AUTOCOMMIT"] is True
        return connection.autocommit is True
    if hasattr(connection, "pgconn"):  # psycopg 3
        return connection.autocommit is True and connection.info.transaction_status.name == "IDLE"
    return False


def _no_transaction(remedy: str) -> ValueError:
    problem = "connection has no transaction, so it would commit the job at once"
    return ValueError(f"{problem}. {remedy}")


def _is_async(connection: Any) -> bool:
    commit = getattr(connection, "commit", None)
    return hasattr(connection, "fetchval") or iscoroutinefunction(commit)


def _numbered(statement: str) -> str:
    return statement % tuple(f"${index + 1}" for index in range(statement.count("%s")))


def _id_of(row: Any) -> str:
    """Reads the statement's row, whichever row factory has made it."""
    if isinstance(row, Mapping):
        return str(row["id"])
    return row if isinstance(row, str) else str(row[0])
