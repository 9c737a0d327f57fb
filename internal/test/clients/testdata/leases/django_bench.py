"""Times hits beside Django's PyMemcacheCache, in turns: PYTHONPATH=client/django python django_bench.py HOST:PORT."""

import statistics
import sys
import timeit
from collections.abc import Callable
from functools import partial
from typing import Any

from django.conf import settings
from django.core.cache.backends.memcached import PyMemcacheCache

from leasecache_django import Leasecache

settings.configure()
backends = Leasecache(sys.argv[1], {"KEY_PREFIX": "bench"}), PyMemcacheCache(sys.argv[1], {"KEY_PREFIX": "bench"})
values = {f"product:{n}": {"name": "pencil", "cents": n} for n in range(100)}
backends[0].set_many(values)
reads: dict[str, Callable[[Any], Any]] = {
    "get_or_set": lambda cache: cache.get_or_set("product:7", lambda: 1 / 0),
    "get": lambda cache: cache.get("product:7")["cents"],
    "get_many of 100": lambda cache: cache.get_many(values)["product:99"],
}
for name, read in reads.items():
    turns = [[timeit.timeit(partial(read, cache), number=200) / 200 * 1e6 for cache in backends] for _ in range(25)]
    ours, theirs = (statistics.median(times) for times in zip(*turns, strict=True))
    print(f"{name}: {ours:.0f} µs, PyMemcacheCache {theirs:.0f} µs, ratio {ours / theirs:.2f}")
