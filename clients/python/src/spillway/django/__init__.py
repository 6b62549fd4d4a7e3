"""A backend for `django.tasks`, whose worker is `manage.py spillway_worker`.

Each of Django's queues is a Demand, a Capability and a JSON contract of the same name.
docs/jobs/keep-your-framework.md shows the settings.
"""

import django

if django.VERSION < (6, 0):
    raise ImportError(
        f"spillway.django needs Django 6.0 or later, but this is {django.get_version()}. "
        "Upgrade Django, or use spillway.Demand and spillway.Worker."
    )

from spillway.django._backend import Backend
from spillway.django._worker import create_worker

__all__ = ["Backend", "create_worker"]
