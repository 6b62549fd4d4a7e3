"""`manage.py spillway_worker`."""

from typing import Any

from django.core.exceptions import ImproperlyConfigured
from django.core.management.base import BaseCommand, CommandError, CommandParser

from spillway import SpillwayError
from spillway.django import create_worker


class Command(BaseCommand):
    """Runs the worker of `create_worker`."""

    help = "Runs tasks until SIGTERM or SIGINT, and then finishes those that have begun."

    def add_arguments(self, parser: CommandParser) -> None:
        """Declares the arguments of `create_worker`."""
        add = parser.add_argument
        add("--backend", default="default", help="A key of the setting TASKS.")
        add("--queue", action="append", help="A queue to serve. Repeatable. Default: all QUEUES.")
        add("--concurrency", type=int, help="Threads for each queue. Default: its Capability's.")
        add("--grace-seconds", type=float, default=25, help="Time to finish tasks. Default: 25.")

    def handle(self, *args: Any, **options: Any) -> None:
        """Reports wrong arguments and a missing sidecar without a traceback."""
        try:
            create_worker(
                options["backend"],
                queues=options["queue"],
                concurrency=options["concurrency"],
                grace_seconds=options["grace_seconds"],
            ).run()
        except (ImproperlyConfigured, SpillwayError, ValueError) as error:
            raise CommandError(str(error)) from error
