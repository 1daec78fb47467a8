"""Django with its own Redis backend: `python django_cache.py URL URL`, the Redis ports of two nodes of one cluster."""

import asyncio
import sys
import unittest
from datetime import date
from itertools import count

import django
import redis
from django.conf import settings
from django.core.cache import cache, caches
from django.http import HttpResponse
from django.test import Client
from django.urls import path
from django.views.decorators.cache import cache_page

FIRST, SECOND = sys.argv[1:]
BACKEND = "django.core.cache.backends.redis.RedisCache"
settings.configure(
    SECRET_KEY="secret",
    ALLOWED_HOSTS=["testserver"],
    ROOT_URLCONF=__name__,
    MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware"],
    SESSION_ENGINE="django.contrib.sessions.backends.cache",
    SESSION_CACHE_ALIAS="sessions",
    CACHES={
        # Django writes to the first address, and reads from the others.
        "default": {"BACKEND": BACKEND, "LOCATION": [FIRST, SECOND]},
        "sessions": {"BACKEND": BACKEND, "LOCATION": f"{SECOND}/1", "OPTIONS": {"protocol": 3}},
    },
)
django.setup()

renderings = count(1)


@cache_page(1000)
def page(request):
    return HttpResponse(f"rendering {next(renderings)}")


def visit(request):
    request.session["visits"] = request.session.get("visits", 0) + 1
    return HttpResponse(str(request.session["visits"]))


urlpatterns = [path("page", page), path("visit", visit)]


def ttl(key):
    with redis.from_url(FIRST) as client:
        return client.ttl(cache.make_key(key))


class DjangoCache(unittest.TestCase):
    def test_objects_come_back(self):
        value = {"born": date(1815, 12, 10), "bytes": bytes(range(256)), "text": "grüß dich"}
        cache.set("object", value)
        self.assertEqual(cache.get("object"), value)
        self.assertEqual([cache.delete("object"), cache.delete("object"), cache.get("object")], [True, False, None])

    def test_the_first_writer_wins(self):
        self.assertEqual([cache.add("lock", "me"), cache.add("lock", "you")], [True, False])
        self.assertEqual(cache.get_or_set("lock", "them"), "me")

    def test_counters_count(self):
        cache.set("counter", 40)
        self.assertEqual([cache.incr("counter", 5), cache.decr("counter", 3), cache.get("counter")], [45, 42, 42])
        self.assertRaises(ValueError, cache.incr, "missing")

    def test_touch_changes_the_timeout(self):
        cache.set("touched", "value", 100)
        self.assertTrue(cache.touch("touched", 1000))
        self.assertGreater(ttl("touched"), 900)
        self.assertTrue(cache.touch("touched", None))
        self.assertEqual(ttl("touched"), -1)
        self.assertTrue(cache.touch("touched", 0))
        self.assertFalse(cache.has_key("touched"))

    def test_batches_span_all_nodes(self):
        values = {f"many:{index}": [index] for index in range(500)}
        cache.set_many(values, 1000)
        self.assertEqual(cache.get_many([*values, "missing"]), values)
        self.assertGreater(ttl("many:499"), 900)
        cache.delete_many(values)
        self.assertEqual(cache.get_many(values), {})

    def test_clear_leaves_other_databases_alone(self):
        cache.set("key", "page")
        caches["sessions"].set("key", "session")
        cache.clear()
        self.assertEqual([cache.get("key"), caches["sessions"].get("key")], [None, "session"])

    def test_async_calls_work(self):
        asyncio.run(cache.aset("async", "value"))
        self.assertEqual(asyncio.run(cache.aget("async")), "value")

    def test_a_page_is_rendered_once(self):
        self.assertEqual([Client().get("/page").content for _ in range(3)], [b"rendering 1"] * 3)

    def test_each_visitor_has_a_session(self):
        ada, bob = Client(), Client()
        self.assertEqual([visitor.get("/visit").content for visitor in (ada, ada, bob)], [b"1", b"2", b"1"])


class RedisPy(unittest.TestCase):
    def test_a_pipeline_may_exceed_the_buffers_of_its_socket(self):
        # redis-py writes all commands before it reads a reply.
        value = b"x" * 50_000
        with redis.from_url(FIRST, socket_timeout=30) as client:
            pipeline = client.pipeline(transaction=False)
            for index in range(400):
                pipeline.set(f"large:{index % 5}", value).get(f"large:{index % 5}")
            self.assertTrue(pipeline.execute() == [True, value] * 400)


unittest.main(argv=sys.argv[:1])
