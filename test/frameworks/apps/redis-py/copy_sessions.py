import sys
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import redis

old, new = (redis.from_url(url, socket_timeout=15) for url in sys.argv[1:3])


def copy(key):
    read = old.pipeline().type(key).pttl(key).get(key).hgetall(key)
    kind, ttl_ms, text, fields = read.execute(raise_on_error=False)
    if kind not in (b"string", b"hash"):
        return "skipped"
    write = new.pipeline().delete(key)
    write.set(key, text) if kind == b"string" else write.hset(key, mapping=fields)
    if ttl_ms >= 0:
        write.pexpire(key, ttl_ms)
    try:
        write.execute()
    except redis.ResponseError as error:
        return f"refused: {error}"
    return "copied"


with ThreadPoolExecutor(32) as pool:
    print(dict(Counter(pool.map(copy, old.scan_iter(sys.argv[3], count=1000)))))
