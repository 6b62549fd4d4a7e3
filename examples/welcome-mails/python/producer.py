"""Asks for a welcome mail to each new user, then prints the results."""

import spillway

NEW_USERS = [
    {"to": "ann@example.com", "name": "Ann"},
    {"to": "bob@example.com", "name": "Bob"},
    {"to": "cleo@example.com", "name": "Cleo"},
]

mails = spillway.Demand("welcome-mails")

# Adding a mail does not wait for a worker: it returns a handle.
# Both replicas of this program add every mail. With the same key they get the same job.
jobs = [mails.add(user, idempotency_key=user["to"]) for user in NEW_USERS]

for job in jobs:
    try:
        print("sent:", job.result()["subject"])
    except spillway.SpillwayError as error:
        print("not sent:", error)
