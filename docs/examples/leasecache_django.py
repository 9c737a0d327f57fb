"""A Django cache backend whose get_or_set reads with leases. See docs/client/django-and-node.md."""

import hashlib
import logging
import math
import os
import pickle
import random
import re
import select
import socket
import ssl
import time
from collections import deque
from collections.abc import Iterable
from contextlib import suppress
from typing import Any, NamedTuple

from asgiref.sync import sync_to_async
from django.core.cache.backends.base import DEFAULT_TIMEOUT, BaseCache
from django.db import DatabaseError, connections

log = logging.getLogger("leasecache")

WAIT = 2  # seconds for the load of another reader
AVOID = 5  # seconds for which a node that has failed gets no reads
MONTH = 30 * 24 * 3600  # the server takes a longer time to live for a date


class CacheError(OSError):
    """No node has executed a request."""


class Reply(NamedTuple):
    code: str
    words: list[str]
    data: bytes


class Connection:
    def __init__(self, address: str, options: dict[str, Any]) -> None:
        host, _, port = address.rpartition(":")
        self.timeout: float = options.get("timeout", 1)
        self.socket = socket.create_connection((host.strip("[]"), int(port)), self.timeout)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        tls: ssl.SSLContext | None = options.get("tls_context")
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=host.strip("[]"))
        self.replies = self.socket.makefile("rb")
        if "username" in options:
            login = f"{options['username']} {options['password']}".encode()
            if self.exchange(f"set auth 0 0 {len(login)}", login).code != "STORED":
                self.close()
                raise CacheError("the login has failed")

    def exchange(self, line: str, data: bytes | None, wait: float = 0) -> Reply:
        try:
            self.socket.settimeout(self.timeout + wait)
            self.socket.sendall(line.encode() + b"\r\n" + (b"" if data is None else data + b"\r\n"))
            head = self.replies.readline(4096)
            if head.endswith(b"\r\n"):
                code, *words = head[:-2].decode(errors="replace").split(" ")
                size = int(words[0]) + 2 if code == "VA" else 0
                if len(block := self.replies.read(size)) == size:
                    return Reply(code, words, block[:-2])
            raise CacheError("the node has closed the connection")
        except BaseException:
            self.close()  # or the next request would get this reply
            raise

    def ended(self) -> bool:
        """Tell whether the node has closed this idle connection."""
        poll = select.poll()
        poll.register(self.socket, select.POLLIN)
        return bool(poll.poll(0))

    def close(self) -> None:
        self.replies.close()
        self.socket.close()


class Node:
    """The connections to one address. A request has one to itself."""

    def __init__(self, address: str, options: dict[str, Any]) -> None:
        self.address, self.options = address, options
        self.idle: deque[Connection] = deque()
        self.failed = -math.inf

    def avoided(self) -> bool:
        return time.monotonic() < self.failed + AVOID

    def take(self) -> Connection:
        with suppress(IndexError):
            while (connection := self.idle.pop()).ended():
                connection.close()
            return connection
        return Connection(self.address, self.options)

    def give_back(self, connection: Connection) -> None:
        if len(self.idle) < self.options.get("pool_size", 16):
            self.idle.append(connection)
        else:
            connection.close()


# Django makes a backend for each thread or task, so the pools are kept here. A forked process needs its own.
nodes: dict[tuple[int, str, str], Node] = {}
warned: dict[str, float] = {}


def warn(address: str, error: object) -> None:
    if time.monotonic() > warned.get(address, -math.inf) + 60:
        warned[address] = time.monotonic()
        log.warning("a request to the cache at %s has failed: %s", address, error)


# Keys and tags are spelled as the follower spells them.
def escape(name: str) -> bytes:
    return re.sub(rb"[\x00-\x20\x7f%]", lambda m: b"%%%02X" % m[0][0], name.encode())


def spell_key(key: str) -> str:
    text = escape(key)
    if len(text) > 218:
        kind = re.match(rb"[^:@]{1,64}(?=[:@])", text)
        text = (kind[0] if kind else b"") + b":%h" + hashlib.sha256(text).hexdigest().encode()
    return text.decode()


def spell_tag(tag: str) -> str:
    text = escape(tag)
    return hashlib.sha256(text).hexdigest()[:32] if len(text) > 32 else text.decode()


def encode(value: Any) -> bytes:
    return b"%d" % value if type(value) is int else pickle.dumps(value)  # the server can increment digits


def decode(data: bytes) -> Any:
    return pickle.loads(data) if data.startswith(pickle.PROTO) else int(data)


def reads_latest_commits() -> bool:
    """Tell whether this thread's queries see neither an older snapshot nor writes that may be rolled back."""
    for db in connections.all(initialized_only=True):
        if db.connection is None or db.get_autocommit():
            continue
        if db.vendor != "postgresql":
            return False
        try:
            with db.cursor() as cursor:
                cursor.execute("SELECT pg_current_xact_id_if_assigned(), current_setting('transaction_isolation')")
                if cursor.fetchone() != (None, "read committed"):
                    return False
        except DatabaseError:
            return False
    return True


class Leasecache(BaseCache):
    """If the cache is unreachable, reads miss, and changes raise CacheError."""

    def __init__(self, location: str | list[str], params: dict[str, Any]) -> None:
        super().__init__(params)  # type: ignore[no-untyped-call]
        self.addresses = re.split("[;,]", location) if isinstance(location, str) else location
        self.options: dict[str, Any] = params.get("OPTIONS") or {}

    def get_or_set(
        self, key: str, default: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None, tags: Iterable[str] = ()
    ) -> Any:
        if not callable(default):  # it was computed before any lease, so this is a plain store
            with suppress(CacheError):
                return super().get_or_set(key, default, timeout, version)  # type: ignore[no-untyped-call]
            return default
        name = self.make_key(key, version)
        reply = self._read(f"lg {name} v")
        if reply.code == "WT":
            reply = self._read(f"lg {name} v w{WAIT * 1000}", WAIT)
        if reply.code == "VA":
            return decode(reply.data)
        if reply.code != "LE":
            return default()
        lease = next(word for word in reply.words if word.startswith("L"))
        end, data = f"la {name} {lease}", None  # lets the next reader load at once
        try:
            value = default()  # after the lease, never before it
            encoded = encode(value)  # which runs the query of a QuerySet
            marks = {f" G{self._namespace(version)}{spell_tag(tag)}" for tag in tags}
            if len(marks) <= 8 and reads_latest_commits():
                end, data = f"ls {name} {len(encoded)} {lease} T{self._ttl(timeout)}{''.join(marks)}", encoded
            return value
        finally:
            with suppress(CacheError):  # the value is right for this read, even if the cache rejects it
                self._request(end, data, optional=True)

    async def aget_or_set(self, *args: Any, **kwargs: Any) -> Any:
        return await sync_to_async(self.get_or_set)(*args, **kwargs)

    def get(self, key: str, default: Any = None, version: int | None = None) -> Any:
        reply = self._read(f"mg {self.make_key(key, version)} v")
        return decode(reply.data) if reply.code == "VA" else default

    def set(self, key: str, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None) -> None:
        self._store("S", self.make_key(key, version), encode(value), timeout)

    def add(self, key: str, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None) -> bool:
        return self._store("E", self.make_key(key, version), encode(value), timeout)

    def touch(self, key: str, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None) -> bool:
        return self._request(f"mg {self.make_key(key, version)} T{self._ttl(timeout)}").code == "HD"

    def delete(self, key: str, version: int | None = None) -> bool:
        return self._request(f"delete {self.make_key(key, version)}").code == "DELETED"

    def incr(self, key: str, delta: int = 1, version: int | None = None) -> int:
        reply = self._request(f"ma {self.make_key(key, version)} v D{abs(delta)} M{'D' if delta < 0 else 'I'}")
        if reply.code != "VA":
            raise ValueError(f"the cache has no key {key!r}")
        return int(reply.data)

    async def aincr(self, *args: Any, **kwargs: Any) -> int:
        return await sync_to_async(self.incr)(*args, **kwargs)

    def clear(self) -> None:
        self._request(f"lp {self.key_prefix}:")

    def make_key(self, key: object, version: int | None = None) -> str:
        return self._namespace(version) + spell_key(str(key))

    def _namespace(self, version: int | None) -> str:
        return f"{self.key_prefix}:{self.version if version is None else version}:"

    def _ttl(self, timeout: Any) -> int:
        seconds: float | None = self.default_timeout if timeout is DEFAULT_TIMEOUT else timeout
        if seconds is None:
            return 0
        return -1 if seconds <= 0 else math.ceil(seconds if seconds <= MONTH else min(time.time() + seconds, 2**31 - 1))

    def _store(self, mode: str, name: str, data: bytes, timeout: Any) -> bool:
        return self._request(f"ms {name} {len(data)} T{self._ttl(timeout)} M{mode}", data).code == "HD"

    def _read(self, line: str, wait: float = 0) -> Reply:
        with suppress(CacheError):
            return self._request(line, wait=wait, optional=True)
        return Reply("EN", [], b"")

    def _request(self, line: str, data: bytes | None = None, wait: float = 0, optional: bool = False) -> Reply:
        """Send a request to any node, which forwards it. One that may have arrived is not sent again."""
        pools = [nodes.setdefault((os.getpid(), a, repr(self.options)), Node(a, self.options)) for a in self.addresses]
        failure: object = "all nodes have failed recently"
        for node in sorted(pools, key=lambda node: (node.avoided(), random.random())):
            if optional and node.avoided():
                break
            connection = None
            try:
                connection = node.take()
                reply = connection.exchange(line, data, wait)
                if not reply.code.endswith("ERROR"):
                    node.give_back(connection)
                    return reply
                connection.close()  # it may be out of step
                failure = " ".join([reply.code, *reply.words])
            except OSError as error:
                node.failed, failure = time.monotonic(), error
            warn(node.address, failure)
            if connection:
                break
        raise CacheError(str(failure))
