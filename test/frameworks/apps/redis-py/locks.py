"""Uses redis-py's Lock through two addresses, and prints what it has seen."""

import sys
from concurrent.futures import ThreadPoolExecutor

import redis

clients = [redis.from_url(url, socket_timeout=15) for url in sys.argv[1:]]
mine, yours = (client.lock("lock", timeout=100) for client in clients)
print(mine.acquire(), yours.acquire(blocking=False))
print(mine.extend(100), round(clients[1].ttl("lock"), -2))
print(mine.reacquire(), round(clients[1].ttl("lock"), -2))
token = mine.local.token
mine.release()
print(yours.acquire(blocking=False))
try:
    mine.do_release(token)
except redis.exceptions.LockNotOwnedError:
    print("not owned")


def add(client):
    with client.lock("guard", sleep=0.005):
        client.set("sum", int(client.get("sum") or 0) + 1)


with ThreadPoolExecutor(4) as pool:
    list(pool.map(add, clients * 20))
print(int(clients[0].get("sum")))
