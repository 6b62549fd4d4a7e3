"""A shop with a cart. There is no password, because there is nothing to protect."""

import os

import redis
from django.shortcuts import redirect, render
from django.urls import path
from django.views.decorators.http import require_POST

sidecar = redis.from_url(os.environ["SPILLWAY_REDIS_URL"], socket_timeout=15)


def home(request):
    return render(request, "page.html", {**request.session, "port": request.get_port()})


@require_POST
def sign_in(request):
    request.session.cycle_key()
    request.session["user"] = request.POST.get("name", "")[:40]
    return redirect("/")


@require_POST
def add(request):
    request.session["apples"] = request.session.get("apples", 0) + 1
    return redirect("/")


@require_POST
def sign_out(request):
    request.session.flush()
    return redirect("/")


@require_POST
def sign_out_everywhere(request):
    if user := request.session.get("user"):
        sidecar.execute_command("SPILLWAY.REVOKE", user)
    return redirect("/")


urlpatterns = [
    path("", home),
    path("sign-in", sign_in),
    path("add", add),
    path("sign-out", sign_out),
    path("sign-out-everywhere", sign_out_everywhere),
]
