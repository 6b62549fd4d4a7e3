"""Computes the times of a schedule in a test environment. Source: runtime/calendar.ts."""

import re
from calendar import monthrange
from datetime import UTC, datetime, timedelta, tzinfo
from functools import cache
from zoneinfo import ZoneInfo, available_timezones

from spillway._errors import check_option

_NAMED = {
    "@HOURLY": "0 * * * *",
    "@DAILY": "0 0 * * *",
    "@MIDNIGHT": "0 0 * * *",
    "@WEEKLY": "0 0 * * 0",
    "@MONTHLY": "0 0 1 * *",
    "@YEARLY": "0 0 1 1 *",
    "@ANNUALLY": "0 0 1 1 *",
}
_MONTHS = "JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC"
_WEEKDAYS = "SUN MON TUE WED THU FRI SAT"
_MINUTE = timedelta(minutes=1)
_CYCLE_SECONDS = 28 * 366 * 86_400
"""The calendar repeats after this time."""


class Rule:
    """An expression and its zone. It raises `ValueError` for one that it cannot follow."""

    def __init__(self, cron: str, time_zone: str) -> None:
        self._cron, self._zone = cron, _zone_of(time_zone)
        fields = _NAMED.get(cron.strip().upper(), cron).upper().replace("?", "*").split()
        self._check(len(fields) == 5)
        minutes, hours = fields[:2]
        days, months, weekdays = ("*" if it == "*/1" else it for it in fields[2:])
        weekdays = re.sub(r"\b([1-6]|MON|TUE|WED|THU|FRI|SAT)-0\b", r"\1-7", weekdays)
        self._follows_clock = re.search("[*/]", minutes + hours) is not None
        self._needs_both_days = "*" in (days, weekdays) or weekdays.startswith("+")
        has_one_reading = self._needs_both_days or "*/" not in (days[:2], weekdays[:2])
        wanted = "a range in place of */ beside the other day field, or + before the weekdays"
        check_option("cron", cron, has_one_reading, wanted)
        self._minutes, self._hours = self._values(minutes, 0, 59), self._values(hours, 0, 23)
        self._months = self._values(months, 1, 12, _MONTHS)
        self._has_last_day = "L" in days.split(",")
        self._days = {d for it in days.split(",") if it != "L" for d in self._values(it, 1, 31)}
        # Each weekday has its number in the month, or L for the last, or nothing.
        self._weekdays: set[tuple[int, str]] = set()
        for it in weekdays.removeprefix("+").replace("-SUN", "-7").split(","):
            part, nth, last = re.findall(r"^(.*?)(?:#([1-5L])|(L))?$", it)[0]
            self._weekdays |= {(d % 7, nth or last) for d in self._values(part, 0, 7, _WEEKDAYS)}

    def next_epoch_ms(self, after_epoch_ms: int) -> int:
        """Returns the first time after this one."""
        at = first = (after_epoch_ms // 60_000 + 1) * 60
        while at < first + _CYCLE_SECONDS:
            local = datetime.fromtimestamp(at, self._zone)
            if self._matches(local) and (self._follows_clock or not local.fold):
                return at * 1000
            # A fixed time that daylight saving time skips comes at the change.
            skipped = datetime.fromtimestamp(at - 60, self._zone) + _MINUTE
            while skipped < local and not self._follows_clock:
                if self._matches(skipped):
                    return at * 1000
                skipped += _MINUTE
            at += 60 if self._matches_hour(local) else 60 * (60 - local.minute)
        raise ValueError(f"cron is {self._cron!r}, but that time never comes")

    def _matches(self, local: datetime) -> bool:
        return local.minute in self._minutes and self._matches_hour(local)

    def _matches_hour(self, local: datetime) -> bool:
        if local.hour not in self._hours or local.month not in self._months:
            return False
        days_left = monthrange(local.year, local.month)[1] - local.day
        is_day = local.day in self._days or (self._has_last_day and days_left == 0)
        places = ("", str((local.day + 6) // 7), "L" if days_left < 7 else "")
        is_weekday = any((local.isoweekday() % 7, it) in self._weekdays for it in places)
        return (is_day and is_weekday) if self._needs_both_days else (is_day or is_weekday)

    def _values(self, field: str, least: int, most: int, names: str = "") -> set[int]:
        for number, name in enumerate(names.split(), least):
            field = re.sub(rf"\b{name}\b", str(number), field)
        values: set[int] = set()
        for part in field.replace("*", f"{least}-{most}").split(","):
            found = re.findall(r"^(\d+)(?:-(\d+))?(?:/(\d+))?$", part, re.ASCII)
            self._check(bool(found))
            first, last, step = found[0]
            if step and not last:
                last = max(int(first), 6) if names == _WEEKDAYS else most
            first, last, step = int(first), int(last or first), int(step or 1)
            self._check(least <= first <= last <= most and 1 <= step <= most - least + 1)
            values.update(range(first, last + 1, step))
        return values

    def _check(self, is_valid: bool) -> None:
        wanted = "five valid fields, such as '30 2 * * *'. A test environment cannot imitate W"
        check_option("cron", self._cron, is_valid, wanted)


@cache
def _zone_of(name: str) -> tzinfo:
    """A sidecar ignores the case of the name."""
    if name.upper() == "UTC":
        return UTC
    known = next((it for it in available_timezones() if it.lower() == name.lower()), "")
    check_option("time_zone", name, bool(known), "an IANA name, such as Europe/Berlin")
    return ZoneInfo(known)
