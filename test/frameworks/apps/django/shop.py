import secrets
from urllib.request import urlopen

from django.contrib import auth
from django.http import HttpResponse
from django.urls import path

# The users are in no database.
auth.user_logged_in.disconnect(dispatch_uid="update_last_login")


class Everybody:
    def get_user(self, user_id):
        return auth.get_user_model()(pk=user_id)


def form(request):
    return HttpResponse(request.session.setdefault("token", secrets.token_hex()))


def sign_in(request):
    if request.GET["token"] != request.session.get("token"):
        return HttpResponse(status=403)
    auth.login(request, Everybody().get_user(int(request.GET["user"])))
    return HttpResponse("ok")


def me(request):
    return HttpResponse(f"{request.user.pk or 'nobody'} {request.session.get('cart', '')}")


def add(request):
    cart = request.session.get("cart", "")
    if "wait" in request.GET:
        urlopen(request.GET["wait"]).close()
    request.session["cart"] = cart + request.GET["item"]
    return HttpResponse("ok")


def sign_out(request):
    auth.logout(request)
    return HttpResponse("ok")


urlpatterns = [path(it.__name__.replace("_", "-"), it) for it in (form, sign_in, me, add, sign_out)]
