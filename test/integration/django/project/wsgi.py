import django

django.setup()

from tasks import echo

echo.enqueue("before the fork")


def application(environ, start_response):
    start_response("200 OK", [])
    return [echo.enqueue("after the fork").id.encode()]
