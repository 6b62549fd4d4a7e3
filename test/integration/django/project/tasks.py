import os
import signal
import sys
import time

from asgiref.sync import sync_to_async
from django.db import connections
from django.dispatch import receiver
from django.tasks import signals, task

import spillway


def plain(*args):
    print("a plain function was called")


@task
def echo(*args, **kwargs):
    return args, kwargs


@task
def grüße_with_a_name_that_is_far_longer_than_the_sixty_four_characters_of_a_kind():
    return spillway.current_attempt().kind


@task
def now():
    return time.time()


@task
def query(sql, alias="default"):
    with connections[alias].cursor() as cursor:
        cursor.execute(sql)
        return cursor.fetchone()[0]


@task
async def query_async(sql):
    return await sync_to_async(query.call)(sql)


@task
def fail(how, secret=None):
    match how:
        case "exit":
            sys.exit(3)
        case "object":
            return object()
        case "nan":
            return float("nan")
        case "nul":
            raise ValueError("a\0b\ud800")
        case "long":
            raise ValueError("😀\1\1" * 100_000)
        case "reject":
            raise spillway.RejectError("OWN_CODE", "It cannot work.")
    raise KeyError("missing")


@task(takes_context=True)
def retry_until(context, attempt):
    if context.attempt < attempt:
        raise spillway.RetryableError("LATER", "Not yet.")
    return context.task_result.id, context.task_result.status


@task(takes_context=True, queue_name="manual")
def crash_once(context):
    if context.attempt == 1:
        os.kill(os.getpid(), signal.SIGKILL)


@task(queue_name="manual")
def read_line():
    print("reading")
    return input()


@task(queue_name="manual")
def outlast_sigterm():
    os.kill(os.getpid(), signal.SIGTERM)
    return spillway.current_attempt()._stream._stopping.wait(60)


if "OLD_RELEASE" not in os.environ:

    @task(queue_name="manual")
    def new():
        pass


@receiver([signals.task_enqueued, signals.task_started, signals.task_finished])
def report(sender, task_result, **kwargs):
    sys.stderr.write(f"signal {task_result.id} {sender.__name__} {task_result.status}\n")
    if task_result.args == ["break the receiver"] and task_result.status != "READY":
        raise RuntimeError("The receiver is broken.")
