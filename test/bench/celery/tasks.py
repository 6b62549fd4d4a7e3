"""`python tasks.py COUNT` sends tasks. Each writes one byte to descriptor 1 when it has run."""

import os
import sys
import time

from celery import Celery

app = Celery("tasks")
app.config_from_object("settings", namespace="CELERY")
if os.environ["CELERY_BROKER_URL"].startswith("redis"):
    app.conf["CELERY_BROKER_TRANSPORT_OPTIONS"] = {}


@app.task
def work(text):
    time.sleep(0.01)
    os.write(1, b".")


if __name__ == "__main__":
    for _ in range(int(sys.argv[1])):
        work.delay("x" * 100)
