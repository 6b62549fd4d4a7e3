import os

from django.db import connection
from django.tasks import task

QUERY = os.environ.get("QUERY")

# A worker imports this module for its first task.
print("working", flush=True)


@task
def work(text):
    if QUERY:
        with connection.cursor() as cursor:
            cursor.execute(QUERY)
