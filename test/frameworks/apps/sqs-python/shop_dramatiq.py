import os
import sys
from urllib.request import urlopen

import dramatiq
from dramatiq_sqs import SQSBroker

dramatiq.set_broker(SQSBroker(visibility_timeout=None))


@dramatiq.actor(queue_name="jobs", min_backoff=1000, max_backoff=2000)
def mail(name):
    urlopen(os.environ["WITNESS"] + name).close()


if __name__ == "__main__":
    for name in sys.argv[1:]:
        mail.broker.tags = {"team": "shop"} if name == "tags" else None
        mail.broker.dead_letter = name == "dead_letter"
        mail.send_with_options(args=(name,), delay={"delayed": 20_000, "late": 901_000}.get(name))
