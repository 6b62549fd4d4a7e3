"""libpq finds the database in the environment."""

import os

SECRET_KEY = "only for the benchmark"
INSTALLED_APPS = ["spillway.django", "django_tasks_db"]
DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": "shop",
        "CONN_MAX_AGE": int(os.environ.get("CONN_MAX_AGE", 0)),
    }
}
TASKS = {"default": {"BACKEND": os.environ["BACKEND"]}}
