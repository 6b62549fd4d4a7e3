"""Runs each line of its input, which is Python in a JSON string, and prints its last expression.

One process serves all tests, because Django takes long to start. They use the names of this module.
"""

import ast
# The code that tests send uses these imports.
# ruff: noqa: F401, F403, F405
import asyncio
import json
import sys
import textwrap
import time
import traceback
from datetime import datetime, timedelta

import django

django.setup()

from django.conf import settings
from django.core.management import call_command
from django.db import transaction
from django.tasks import default_task_backend as backend
from django.test import TestCase, override_settings
from django.utils import timezone
from tasks import *

from spillway.django import create_worker
from spillway.testing import Environment


def finished(result):
    deadline = time.monotonic() + 60
    while not result.is_finished:
        assert time.monotonic() < deadline, f"The task is still {result.status}."
        time.sleep(0.01)
        result.refresh()
    return result


def job_of(result):
    with spillway.Demand(result.task.queue_name) as demand:
        return demand.lookup(result.id)


def configured(**params):
    return override_settings(TASKS={"default": settings.TASKS["default"] | params})


for line in sys.stdin:
    try:
        module = ast.parse(textwrap.dedent(json.loads(line)))
        last = module.body.pop() if isinstance(module.body[-1], ast.Expr) else None
        exec(ast.unparse(module))
        print(json.dumps({"value": last and eval(ast.unparse(last))}))
    except Exception:
        print(json.dumps({"error": traceback.format_exc()}))
