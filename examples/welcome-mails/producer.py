"""Asks for a welcome mail to each new user, then prints who sent it."""

import http.client
import json
import os
import socket

NEW_USERS = {
    "ann@example.com": "Ann",
    "bob@example.com": "Bob",
    "cleo@example.com": "Cleo",
    "dan@example.com": "Dan",
}


class Sidecar(http.client.HTTPConnection):
    """A connection to this program's sidecar, which listens on a unix socket."""

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.connect(os.environ["SPILLWAY_SOCKET"])


def call(method, path, message=None):
    sidecar = Sidecar("localhost")
    body = json.dumps(message) if message else None
    sidecar.request(method, path, body, {"Content-Type": "application/json"})
    response = sidecar.getresponse()
    answer = json.load(response)
    if response.status >= 400:
        raise SystemExit(f"{method} {path}: {answer}")
    return answer


# Adding a mail does not wait for a worker: the answer is a ticket.
tickets = {}
for to, name in NEW_USERS.items():
    item = call("POST", "/v1/demands/welcome-mails/items", {"to": to, "name": name})
    tickets[to] = item["ticket"]

for to, ticket in tickets.items():
    item = call("GET", f"/v1/items/{ticket}?wait=60s")
    if item["state"] == "done":
        print(f"{to}: sent by {item['outcome']['result']['sentBy']}")
    else:
        print(f"{to}: not sent, the item is {item['state']}")
