import os
import signal
import sys
from urllib.request import urlopen

from celery import Celery

app = Celery("shop_celery")
app.config_from_object("settings", namespace="CELERY")


@app.task(autoretry_for=[OSError], default_retry_delay=1)
def mail(name):
    try:
        run = urlopen(os.environ["WITNESS"] + name).read()
    except OSError as error:
        raise OSError(str(error)) from None  # Celery cannot pickle an HTTPError.
    if (name, run) == ("crashing", b"1"):
        signal.raise_signal(signal.SIGKILL)


if __name__ == "__main__":
    for name in sys.argv[1:]:
        if name == "inspect":
            app.control.inspect().ping()
            continue
        delay = {"delayed": 20, "revoked": 5, "late": 3600}.get(name)
        result = mail.apply_async([name], countdown=delay, queue="a.b" if name == "dot" else None)
        if name == "revoked":
            result.revoke()
