"""A site with Django's sessions in the cache, and its visitors. They browse until the input ends, and must stay logged in."""

import os
import sys
import threading
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import django
from django.conf import settings
from django.contrib.sessions.backends.base import SessionBase
from django.core.cache import cache
from django.core.servers.basehttp import ThreadedWSGIServer, WSGIRequestHandler
from django.core.wsgi import get_wsgi_application
from django.http import HttpRequest, HttpResponse
from django.urls import path

settings.configure(
    SECRET_KEY="test",
    ALLOWED_HOSTS=["127.0.0.1"],
    ROOT_URLCONF=__name__,
    LOGGING_CONFIG=None,
    MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware"],
    SESSION_ENGINE="django.contrib.sessions.backends.cache",
    CACHES={"default": {"BACKEND": "leasecache_django.Leasecache", "LOCATION": os.environ["CLUSTER"]}},
)
django.setup()


class Visit(HttpRequest):
    session: SessionBase


def log_in(request: Visit, user: str) -> HttpResponse:
    request.session.cycle_key()
    request.session["user"] = user
    cache.set(f"pages:{user}", 0)
    return HttpResponse()


def page(request: Visit) -> HttpResponse:
    if "user" not in request.session:
        return HttpResponse("logged out")
    request.session["pages"] = cache.incr(f"pages:{request.session['user']}")
    return HttpResponse(request.session["pages"])


urlpatterns = [path("login/<user>", log_in), path("", page)]
site = ThreadedWSGIServer(("127.0.0.1", 0), WSGIRequestHandler)
site.set_app(get_wsgi_application())
threading.Thread(target=site.serve_forever, daemon=True).start()
address = f"http://127.0.0.1:{site.server_port}/"
over = threading.Event()


def browse(browser: urllib.request.OpenerDirector) -> tuple[int, int]:
    """Return how many pages were shown, and how many failed because a change was under way in a node that died."""
    shown = failed = 0
    while not over.wait(0.1):
        try:
            text = browser.open(address).read().decode()
        except urllib.error.HTTPError:
            failed += 1
            continue
        shown += 1
        assert text.isdigit() and shown <= int(text) <= shown + failed, f"{text}, after {shown} pages and {failed} failures"
    return shown, failed


browsers = [urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor()) for _ in range(30)]
for number, browser in enumerate(browsers):
    browser.open(f"{address}login/{number}").close()
with ThreadPoolExecutor(len(browsers)) as visitors:
    visits = visitors.map(browse, browsers)
    print("browsing", flush=True)
    faults = len(sys.stdin.readlines())
    over.set()
    shown, failed = zip(*visits, strict=True)
print(f"{len(browsers)} visitors stayed logged in; {sum(shown)} pages were shown, and {sum(failed)} failed")
assert min(shown) > 0 and max(failed) <= faults
