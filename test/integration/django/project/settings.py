"""libpq finds the database in the environment."""

SECRET_KEY = "only for tests"
INSTALLED_APPS = ["spillway.django"]
shop = {"ENGINE": "django.db.backends.postgresql", "NAME": "shop"}
DATABASES = {
    "default": shop | {"CONN_MAX_AGE": None},
    "brief": shop,
    "pooled": shop | {"CONN_HEALTH_CHECKS": True, "OPTIONS": {"pool": {"min_size": 1}}},
    "lite": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"},
}
TASKS = {
    "default": {"BACKEND": "spillway.django.Backend", "QUEUES": ["default", "memory", "manual"]}
}
LOGGING = {
    "version": 1,
    "disable_existing_loggers": False,
    "handlers": {"console": {"class": "logging.StreamHandler"}},
    "loggers": {
        it: {"handlers": ["console"], "level": "DEBUG"} for it in ("django.tasks", "spillway")
    },
}
