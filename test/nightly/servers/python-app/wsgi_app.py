"""A WSGI application. If it adds while it loads, a server forks with an open stream."""

import os

if "PATCH_FIRST" in os.environ:
    from gevent import monkey

    monkey.patch_all()

import spillway

doubles = spillway.Demand("doubles", spillway.JsonContract("doubles"))
if "ADD_WHILE_LOADING" in os.environ:
    doubles.add(0).result()


def app(environ, respond):
    result = doubles.add(int(environ["PATH_INFO"][1:] or 0)).result()
    respond("200 OK", [("content-type", "application/json")])
    return [f'{{"pid": {os.getpid()}, "result": {result}}}'.encode()]
