"""Checks of the Django backend, for TestPackages."""

import asyncio
import hashlib
import importlib
import os
import pickle
import select
import signal
import socket
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock

import django
from django.conf import settings
from django.contrib.sessions.backends.cache import SessionStore
from django.core.cache import cache
from django.core.cache.backends.base import InvalidCacheKey
from django.core.cache.backends.memcached import PyMemcacheCache
from django.core.exceptions import ImproperlyConfigured
from django.db import connections, models, transaction
from django.test import override_settings

from leasecache_django import CacheError, Connection, Leasecache, warned

ADDRESS = os.environ["ADDRESS"]
PARAMS = {"KEY_PREFIX": "shop", "OPTIONS": {"timeout": 60}}  # a busy machine must not turn reads into misses
DATABASES: dict[str, dict[str, Any]] = {
    alias: {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"} for alias in ("default", "replica")
}
SERVERS = [alias for alias in ("mariadb", "mysql") if f"{alias.upper()}_PORT" in os.environ]
for alias in SERVERS:
    importlib.import_module("pymysql").install_as_MySQLdb()
    port = os.environ[f"{alias.upper()}_PORT"]
    DATABASES[alias] = {"ENGINE": "django.db.backends.mysql", "NAME": "mysql", "USER": "root", "HOST": "127.0.0.1", "PORT": port}
settings.configure(
    CACHES={"default": {"BACKEND": "leasecache_django.Leasecache", "LOCATION": ADDRESS, **PARAMS}},
    DATABASES=DATABASES,
    INSTALLED_APPS=[__name__],
    SECRET_KEY="test",
)
django.setup()


def backend(location: str = ADDRESS, **params: Any) -> Leasecache:
    return Leasecache(location, {**PARAMS, **params})


def raw(line: str, data: bytes | None = None) -> str:
    """Send a request as another program would, and return the first line of the reply."""
    host, _, port = ADDRESS.rpartition(":")
    with socket.create_connection((host, int(port)), 60) as connection, connection.makefile("rb") as replies:
        connection.sendall(line.encode() + b"\r\n" + (b"" if data is None else data + b"\r\n"))
        return replies.readline().decode().strip()


class Check(unittest.TestCase):
    def setUp(self) -> None:
        warned.clear()


class AHungNode(Check):
    """It is first in the alphabet, because the node loses its shards after 30 s."""

    def test_healthy_nodes_stay_in_use_and_a_delete_waits_for_the_owner(self) -> None:
        cluster = backend(os.environ["CLUSTER"], OPTIONS={})
        hung, healthy = os.environ["HUNG_KEYS"].split(","), os.environ["HEALTHY_KEYS"].split(",")
        loads: list[str] = []

        def read(key: str) -> None:
            cluster.get_or_set(key, lambda: loads.append(key))

        rounds, end = 0, time.monotonic() + 20
        with ThreadPoolExecutor(24) as pool:
            while rounds < 3:
                self.assertLess(time.monotonic(), end, f"the keys of healthy nodes are loaded: {loads}")
                loads.clear()
                list(pool.map(read, hung + healthy))
                rounds = rounds + 1 if set(loads) <= set(hung) else 0
        threading.Timer(4, os.kill, [int(os.environ["HUNG_PID"]), signal.SIGCONT]).start()
        cluster.delete(hung[0])

    def test_new_worker_takes_no_silence_for_a_missing_session(self) -> None:
        session = SessionStore.cache_key_prefix + "visitor"
        cache.set(session, "logged in")
        with socket.create_server(("127.0.0.1", 0)) as silent:
            hung = f"127.0.0.1:{silent.getsockname()[1]}"
            for nodes in f"{hung},{ADDRESS}", f"{ADDRESS},{hung}":
                self.assertEqual(backend(nodes, OPTIONS={}).get(session), "logged in")
            alone = backend(hung, OPTIONS={})
            self.assertIsNone(alone.get("row"))
            self.assertRaises(CacheError, alone.get, session)

    def test_full_node_is_passed_over(self) -> None:
        cluster = backend(os.environ["FULL"] + "," + ADDRESS)
        for n in range(6):
            cluster.set("n", n)
            self.assertEqual(cluster.get("n"), n)

    def test_unreachable_cache(self) -> None:
        gone = backend("unix:/nonexistent")
        self.assertEqual((gone.get_or_set("k", lambda: 1), gone.get_or_set("k", 2), gone.get("k"), gone.get_many(["k"])), (1, 2, None, {}))
        for change in lambda: gone.set("k", 1), lambda: gone.delete("k"), gone.clear:
            with mock.patch("time.sleep", side_effect=AssertionError("it waits for nothing")):
                self.assertRaises(CacheError, change)


class Settings(Check):
    def test_key_function_keeps_tenants_apart(self) -> None:
        tenant = "acme"
        site = backend(KEY_FUNCTION=lambda key, prefix, version: f"{tenant}:{prefix}:{version}:{key}")
        site.get_or_set("in voices", lambda: tenant, tags="all")
        site.set("old", 1, version=7)
        self.assertEqual(raw("mg acme:shop:1:in%20voices"), "HD")
        tenant = "globex"
        self.assertEqual(site.get_or_set("in voices", lambda: tenant, tags="all"), "globex")
        raw("lt globex:shop:1:all")
        self.assertIsNone(site.get("in voices"))
        site.set("kept", 1)
        tenant = "acme"
        self.assertEqual(site.get("in voices"), "acme")
        site.clear()
        self.assertEqual((site.get("in voices"), site.get("old", version=7), raw("mg globex:shop:1:kept")), (None, None, "HD"))
        tenant = "a\r\nflush_all"
        self.assertRaises(InvalidCacheKey, site.get, "k")
        self.assertRaises(InvalidCacheKey, site.clear)

    def test_clear_with_hashed_keys(self) -> None:
        for head, other in ("hashed:", "HD"), ("", "EN"):
            site = backend(KEY_FUNCTION=lambda key, prefix, version, head=head: head + hashlib.sha256(key.encode()).hexdigest())
            site.set_many({str(n): n for n in range(50)})
            raw("ms other 1", b"1")
            site.clear()
            self.assertEqual((site.get_many(map(str, range(50))), raw("mg other")), ({}, other))

    def test_long_keys_under_a_long_prefix(self) -> None:
        site = backend(KEY_PREFIX="p" * 100)
        values = {"k" * n + ":ż" * 20: n for n in range(1, 300, 7)}
        self.assertEqual((site.set_many(values), site.get_many(values)), ([], values))

    def test_no_setting_is_ignored_in_silence(self) -> None:
        with self.assertLogs("leasecache") as logs:
            backend(OPTIONS={"MAX_ENTRIES": 5, "serde": object()}, KEYPREFIX="x")
        self.assertEqual([line.split()[2] for line in logs.output], ["KEYPREFIX", "MAX_ENTRIES", "serde"])
        for options in {"key_prefix": "x"}, {"username": "x"}, {"timeout": "1"}, {"timeout": 0}:
            self.assertRaises(ImproperlyConfigured, backend, OPTIONS=options)
        for location in "", "memcached://host:1", "host:99999":
            self.assertRaises(ImproperlyConfigured, backend, location)
        for location in ("memcached://ann:secret@host:1", "ann:secret,secret@host", "secret@host:1"):
            self.assertRaisesRegex(ImproperlyConfigured, "^(?!.*secret).*OPTIONS", backend, location)
        backend(TIMEOUT=None, VERSION=3).set("forever", 1)
        self.assertEqual(raw("mg shop:3:forever t"), "HD t-1")


class Values(Check):
    def test_both_backends_read_each_other(self) -> None:
        own = PyMemcacheCache(ADDRESS, {"KEY_PREFIX": "shop"})
        self.addCleanup(own.close)
        for value in "004711", "żółw", "", b"\x89PNG", b"", 7, -7, 1 << 70, True, 1.5, None, {"a": [1]}:
            for writer, reader in (own, cache), (cache, own):
                writer.set("shared", value)
                self.assertEqual(repr(reader.get("shared", "missing")), repr(value))
        for value in b"4711", pickle.dumps(1):
            cache.set("shared", value)
            self.assertEqual((cache.get("shared"), own.get("shared")), (value, value))
        own.set("n", 10)
        self.assertEqual((cache.decr("n"), own.incr("n", 2), cache.get("n")), (9, 11, 11))

    def test_undecodable_value_is_loaded_again(self) -> None:
        moved = b"\x80\x04cshop.gone\nProduct\n."
        for flags, data in (1, moved), (1, b""), (2, b"x"), (16, b"\xff"), (9, b"x"), (0, b"4711"), (0, pickle.dumps("of an earlier file")):
            for default in lambda: "new", "new":
                raw(f"ms shop:1:bad {len(data)} F{flags}", data)
                self.assertEqual((cache.get("bad"), cache.get_many(["bad"])), (None, {}))
                self.assertEqual((cache.get_or_set("bad", default), cache.get("bad")), ("new", "new"))

    def test_durable_key_is_read_wherever_it_is_asked_for(self) -> None:
        def count() -> tuple[Any, ...]:
            cache.set("quota:calls", cache.get("quota:calls", 0) + 1)
            return (
                cache.get_many(["quota:calls", "plain"]),
                cache.has_key("quota:calls"),
                cache.get_or_set("quota:calls", 0),
                cache.get_or_set("quota:calls", lambda: 0),
            )

        cache.set_many({"quota:calls": 41, "plain": 1})
        self.assertEqual(cache.get_or_set("rates", count), ({"quota:calls": 42}, True, 42, 42))
        self.assertEqual(cache.get_or_set("quota:calls", lambda: 0), 42)
        self.assertEqual(cache.get_or_set("quota:new", lambda: 7), 7)
        self.assertEqual(cache.incr("quota:new"), 8)

    def test_row_does_not_become_durable(self) -> None:
        def query() -> Any:
            with connections["default"].cursor() as cursor:
                return cursor.execute("SELECT 5").fetchone()[0]

        self.assertEqual(cache.get_or_set("quota:row", query), 5)
        self.assertIsNone(cache.get("quota:row"))

    def test_bypassed_read_does_not_become_durable(self) -> None:
        cache.set("source", 7)
        cache.get_or_set("quota:derived", lambda: cache.get("source", 0))
        self.assertIsNone(cache.get("quota:derived"))

    def test_durable_value_that_is_too_large_is_returned(self) -> None:
        value = os.urandom(2 << 20)
        self.assertEqual(cache.get_or_set("quota:large", lambda: value), value)

    def test_sessions_of_an_earlier_file_are_kept(self) -> None:
        data = pickle.dumps({"user": 7})
        raw(f"ms shop:1:django.contrib.sessions.cacheabcdefgh {len(data)}", data)
        self.assertEqual(SessionStore("abcdefgh")["user"], 7)

    def test_many_keys_take_one_round_trip(self) -> None:
        values = {f"many:{n}": n for n in range(100)}
        # The backend also asks for the shard map every few seconds. While the clock stands still, only the first request can do so.
        with (
            mock.patch("time.monotonic", return_value=time.monotonic()),
            mock.patch.object(Connection, "exchange", autospec=True, side_effect=Connection.exchange) as sent,
        ):
            cache.get("first")
            sent.reset_mock()
            self.assertEqual(cache.set_many({**values, "large": "x" * (2 << 20)}), ["large"])
            self.assertEqual(cache.get_many([*values, "large"]), values)
            self.assertEqual(asyncio.run(cache.aget_many(values)), values)
            cache.delete_many(values)
            self.assertEqual(cache.get_many(values), {})
        self.assertEqual(sent.call_count, 5)
        large = {"k" * 200 + str(n): "v" * 10_000 for n in range(1000)}
        self.assertEqual((cache.set_many(large), cache.get_many(large)), ([], large))

    def test_tags(self) -> None:
        cache.get_or_set("tagged", lambda: 1, tags="user:7")
        raw("lt shop:1:u")
        self.assertEqual(cache.get("tagged"), 1)
        raw("lt shop:1:user:7")
        with self.assertLogs("leasecache"):
            self.assertEqual(cache.get_or_set("tagged", lambda: 2, tags=list("123456789")), 2)
        self.assertRegex(raw("lg shop:1:tagged"), "^LE ")

    def test_forked_process_has_its_own_connections(self) -> None:
        cache.set_many({"parent": 1, "child": 2})
        if (child := os.fork()) == 0:
            os._exit(any(cache.get("child") != 2 for _ in range(500)))
        self.assertEqual({cache.get("parent") for _ in range(500)}, {1})
        self.assertEqual(os.waitpid(child, 0)[1], 0)


class Price(models.Model):
    cents = models.IntegerField()
    objects: Any = models.Manager()


class ReadRouter:
    def db_for_read(self, model: Any, **hints: Any) -> str:
        return "replica"


class ReplicaRouter(ReadRouter):
    def db_for_write(self, model: Any, **hints: Any) -> str:
        return "default"


class Functions(Check):
    def test_slow_function_keeps_its_lease(self) -> None:
        def report() -> str:
            time.sleep(11)
            return raw("lg shop:1:report")

        self.assertRegex(cache.get_or_set("report", report), "^WT ")
        self.assertTrue(cache.has_key("report"))

    def test_reads_inside_a_function_bypass_the_cache(self) -> None:
        cache.get_or_set("part", lambda: "old")
        session = SessionStore()
        session["user"] = 7
        session.save()

        def page() -> list[Any]:
            return [
                backend().get_or_set("part", lambda: "new"), cache.get_or_set("part", "new"), cache.get("part"), cache.get_many(["part"]),
                asyncio.run(cache.aget("part")), SessionStore(session.session_key)["user"],
                cache.get_or_set("count", 0) + cache.incr("count"),
            ]

        self.assertEqual(cache.get_or_set("page", page), ["new", "new", None, {}, None, 7, 1])
        self.assertEqual((cache.has_key("page"), cache.get("part")), (True, "old"))

    def test_router_to_a_replica(self) -> None:
        for alias, cents in ("default", 130), ("replica", 100):
            with connections[alias].schema_editor() as editor:
                editor.create_model(Price)
            Price.objects.using(alias).create(cents=cents)
        with override_settings(DATABASE_ROUTERS=[ReplicaRouter()]):
            self.assertEqual(cache.get_or_set("price", lambda: Price.objects.get().cents), 130)
            self.assertEqual(cache.get_or_set("prices", Price.objects.all)[0].cents, 130)
            self.assertEqual(backend("unix:/nonexistent").get_or_set("prices", Price.objects.all)[0].cents, 130)
            self.assertEqual((cache.get("price"), Price.objects.get().cents), (130, 100))
        with override_settings(DATABASE_ROUTERS=[ReadRouter()]):  # it may be a database with other rows
            with self.assertLogs("leasecache") as logs:
                self.assertEqual((cache.get_or_set("there", lambda: Price.objects.get().cents), cache.has_key("there")), (100, False))
            self.assertIn("replica", logs.output[0])
            with mock.patch.dict(connections["replica"].settings_dict["TEST"], MIRROR="default"):
                self.assertEqual((cache.get_or_set("there", lambda: Price.objects.get().cents), cache.has_key("there")), (130, True))

    @unittest.skipUnless("mariadb" in DATABASES, "MariaDB is not installed")
    def test_read_only_server_of_mysql(self) -> None:
        def run(statement: str) -> int:
            with connections["mariadb"].cursor() as cursor:
                return int(cursor.execute(statement))

        self.assertEqual((cache.get_or_set("primary", lambda: run("SELECT 1")), cache.has_key("primary")), (1, True))
        run("SET GLOBAL read_only = ON")
        self.addCleanup(run, "SET GLOBAL read_only = OFF")
        with self.assertLogs("leasecache") as logs:
            self.assertEqual((cache.get_or_set("demoted", lambda: run("SELECT 1")), cache.has_key("demoted")), (1, False))
        self.assertIn("replica", logs.output[0])


class Transactions(Check):
    def caches(self, alias: str, *statements: str) -> bool:
        """Tell whether a value is cached that a transaction reads after some statements."""
        cache.delete("atomic")
        with transaction.atomic(alias), connections[alias].cursor() as cursor:
            for statement in statements:
                cursor.execute(statement)
            for _ in range(2):
                cache.get_or_set("atomic", lambda: bool(cursor.execute("SELECT 1")))
        return "atomic" in cache

    def test_sqlite_warns(self) -> None:
        with self.assertLogs("leasecache") as logs:
            self.assertFalse(self.caches("default"))
        self.assertIn("non_atomic_requests", logs.output[0])

    @unittest.skipUnless(SERVERS, "neither MariaDB nor MySQL is installed")
    def test_mysql_caches_what_has_only_read(self) -> None:
        for alias in SERVERS:
            db = connections[alias]
            with db.cursor() as cursor:
                cursor.execute("CREATE DATABASE d")
                cursor.execute("CREATE TABLE d.t (id int PRIMARY KEY, n int) SELECT 1 AS id, 0 AS n")
                cursor.execute("CREATE FUNCTION d.writes() RETURNS int DETERMINISTIC BEGIN UPDATE d.t SET n = n + 1; RETURN 1; END")
            db.close()
            self.assertTrue(self.caches(alias, "SELECT * FROM d.t"), "on a new connection")
            for statement in [
                "UPDATE d.t SET n = 5", "SELECT d.writes()", "REPLACE INTO d.t SELECT 2, 2", "DELETE a FROM d.t a, d.t b WHERE a.id > b.id",
                "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ",
            ]:
                warned.clear()
                with self.assertLogs("leasecache"):
                    self.assertFalse(self.caches(alias, statement, "SAVEPOINT p", "ROLLBACK TO p"), (alias, statement))
                self.assertTrue(self.caches(alias), (alias, "the transaction after", statement))
            db.execute_wrappers.clear()  # as if the connection were older than the import of the backend
            self.assertEqual([self.caches(alias), self.caches(alias)], [False, True])
            with mock.patch.dict(db.settings_dict["OPTIONS"], isolation_level="repeatable read"):
                db.close()
                self.assertFalse(self.caches(alias))
            db.close()


class Windows(Check):
    def test_without_poll(self) -> None:
        with mock.patch.dict(vars(select)):
            del vars(select)["poll"]
            cache.set("no poll", 1)
            self.assertEqual(cache.get("no poll"), 1)


unittest.main()
