"""Asks for a welcome mail to each new user, then prints who sent it."""

import spillway

NEW_USERS = {
    "ann@example.com": "Ann",
    "bob@example.com": "Bob",
    "cleo@example.com": "Cleo",
    "dan@example.com": "Dan",
}

mails = spillway.Demand("welcome-mails", spillway.JsonContract("welcome-mail"))

# Adding a mail does not wait for a worker: it returns a ticket.
# Both replicas of this program add every mail. With the same key they get the same ticket.
tickets = {}
for to, name in NEW_USERS.items():
    tickets[to] = mails.add({"to": to, "name": name}, idempotency_key=to)

for to, ticket in tickets.items():
    try:
        print(f"{to}: sent by {ticket.result()['sentBy']}")
    except spillway.SpillwayError as error:
        print(f"{to}: not sent. {error}")
