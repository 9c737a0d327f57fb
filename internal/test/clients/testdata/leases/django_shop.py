"""The program of the page, for TestLeases. For each line of its input it prints the products, while threads keep reading."""

import asyncio
import json
import os
import ssl
import sys
import threading
import time
import unittest
from contextlib import suppress
from typing import Any
from unittest import mock

import django
from django.conf import settings
from django.core.cache import cache
from django.core.exceptions import ImproperlyConfigured
from django.db import connection, models, transaction

CACHES = {"default": {
    "BACKEND": "leasecache_django.Leasecache",
    "LOCATION": ["cache1:11211", "cache2:11211", "cache3:11211"],
    "KEY_PREFIX": "shop",
    "OPTIONS": {"username": "shop", "password": os.environ["SHOP_SECRET"],
                "tls_context": ssl.create_default_context(cafile="ca.crt")},
}}
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres"}}
settings.configure(CACHES=CACHES, DATABASES=DATABASES, INSTALLED_APPS=[__name__])
django.setup()
threading.excepthook = lambda failure: (print(repr(failure.exc_value), file=sys.stderr), os._exit(1))


class Product(models.Model):
    name = models.TextField()
    cents = models.IntegerField()
    objects: Any = models.Manager()

    class Meta:
        db_table = "shop_product"


def product(pk: int) -> Any:
    return cache.get_or_set(f"product:{pk}", lambda: Product.objects.filter(pk=pk).first())


def check_backend() -> None:
    cache.set("n", 1)
    assert (cache.incr("n", 5), cache.decr("n"), cache.add("n", 9), cache.touch("n", 40 * 86400)) == (6, 5, False, True)
    assert (cache.get_many(["n", "none"]), cache.delete("n"), cache.get_or_set("n", 7)) == ({"n": 5}, True, 7)
    cache.clear()
    assert cache.get("n") is None

    with suppress(ZeroDivisionError):
        cache.get_or_set("failed", lambda: 1 / 0)
    assert asyncio.run(cache.aget_or_set("failed", lambda: None)) is None and cache.has_key("failed")
    assert cache.get_or_set("raced", lambda: cache.delete("raced")) is False and not cache.has_key("raced")
    assert len(cache.get_or_set("large", lambda: "x" * (2 << 20))) == 2 << 20

    with unittest.TestCase().assertRaisesRegex(ImproperlyConfigured, "only for VERSION 1.*'shop:2:'"):
        cache.get_or_set("product:1", lambda: 1, version=2)
    assert cache.get_or_set("without a rule", lambda: 1, version=2) == cache.get("without a rule", version=2) == 1

    with transaction.atomic():
        product(1)
        Product.objects.filter(pk=2).update(cents=-1)
        product(2)
        transaction.set_rollback(True)
    with transaction.atomic(), connection.cursor() as cursor:
        cursor.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
        product(3)
    with mock.patch.object(type(connection.connection.info), "parameter_status", return_value="on"):  # as a standby reports it
        product(4)
        cache.get_or_set("without a query", lambda: 1)
    assert list(cache.get_many(["product:1", "product:2", "product:3", "product:4", "without a query"])) == ["product:1", "without a query"]


def read(pk: int) -> list[Any]:
    name = product(pk).name
    assert name.startswith(f"{pk} ")

    def cents() -> Any:
        return Product.objects.get(name=name).cents

    return [name, product(pk).cents, cache.get_or_set(f"name:{name}", cents), cache.get_or_set(f"page:{pk}", cents, tags=[name])]


def keep_reading(pk: int) -> None:
    while True:
        read(pk)
        time.sleep(0.01)


check_backend()
for reader in range(12):
    threading.Thread(target=keep_reading, args=[1 + reader % 4], daemon=True).start()
for _ in sys.stdin:
    print(json.dumps([read(pk) for pk in range(1, 5)]), flush=True)
