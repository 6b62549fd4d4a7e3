import os
import secrets
from urllib.request import urlopen

import redis
from flask import Flask, request, session
from flask_session import Session

app = Flask(__name__)
app.config.update(
    SESSION_TYPE="redis",
    SESSION_REDIS=redis.from_url(os.environ["SPILLWAY_REDIS_URL"], socket_timeout=15),
    SESSION_SERIALIZATION_FORMAT="json",
)
Session(app)


@app.get("/form")
def form():
    return session.setdefault("token", secrets.token_hex())


@app.get("/sign-in")
def sign_in():
    if request.args["token"] != session.get("token"):
        return "", 403
    app.session_interface.regenerate(session)
    session["user"] = request.args["user"]
    return "ok"


@app.get("/me")
def me():
    return f"{session.get('user', 'nobody')} {session.get('cart', '')}"


@app.get("/add")
def add():
    if "wait" in request.args:
        urlopen(request.args["wait"]).close()
    session["cart"] = session.get("cart", "") + request.args["item"]
    return "ok"


@app.get("/sign-out")
def sign_out():
    session.clear()
    return "ok"
