"""The search calls of redis-py. clients.test.ts passes the URL and the version of RESP."""

import struct
import sys

import redis
from redis.commands.search import reducers
from redis.commands.search.aggregation import AggregateRequest, Desc
from redis.commands.search.field import NumericField, TagField, TextField, VectorField
from redis.commands.search.index_definition import IndexDefinition, IndexType
from redis.commands.search.query import Query

r = redis.Redis.from_url(sys.argv[1], protocol=int(sys.argv[2]), legacy_responses=False)
index = r.ft("hashes")


def error_of(call):
    try:
        call()
    except redis.ResponseError as error:
        return str(error)


def create():
    vector = {"TYPE": "FLOAT32", "DIM": 2, "DISTANCE_METRIC": "L2"}
    fields = [
        TagField("user"),
        TagField("tenant"),
        NumericField("seen", sortable=True),
        TextField("agent"),
        VectorField("taste", "HNSW", vector),
    ]
    index.create_index(fields, definition=IndexDefinition(["s:"], index_type=IndexType.HASH))


def users(query, parameters=None):
    return [found.user for found in index.search(query, parameters).docs]


assert error_of(index.info) == "Unknown index name"
create()
assert error_of(create) == "Index already exists"
for n, (user, tenant) in enumerate([("a@b.c", "north"), ("Bob", "north"), ("bob,eve", "south")]):
    fields = {"user": user, "tenant": tenant, "seen": 100 + n, "agent": f"Firefox/{n}"}
    r.hset(f"s:{n}", mapping={**fields, "taste": struct.pack("<2f", n, 0)})

assert users(Query(r"@user:{a\@b\.c} fire*")) == ["a@b.c"]
assert index.search(Query("@user:{$u}").no_content(), {"u": "bob"}).total == 2
recent = Query("@seen:[(100 +inf] -@tenant:{west}").sort_by("seen", asc=False)
assert users(recent.return_fields("user").paging(0, 5)) == ["bob,eve", "Bob"]
nearest = Query("(@tenant:{north})=>[KNN 1 @taste $v AS far]").sort_by("far")
assert users(nearest, {"v": struct.pack("<2f", 9, 0)}) == ["Bob"]
groups = AggregateRequest("*").group_by("@tenant", reducers.count().alias("n"))
rows = index.aggregate(groups.sort_by(Desc("@n"))).rows
assert rows == [[b"tenant", b"north", b"n", b"2"], [b"tenant", b"south", b"n", b"1"]], rows
assert int(index.info()["num_docs"]) == 3
index.dropindex()
assert error_of(index.dropindex) == "Unknown Index name"
print("passed")
