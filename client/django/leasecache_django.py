# SPDX-License-Identifier: Apache-2.0
"""A Django cache backend whose get_or_set reads with leases.

The manual is https://github.com/leasecache/leasecache/blob/main/docs/client/django-and-node.md.
"""

import hashlib
import itertools
import json
import logging
import math
import os
import pickle
import re
import select
import socket
import threading
import time
from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import closing, suppress
from contextvars import ContextVar
from typing import Any, NamedTuple

from asgiref.sync import sync_to_async
from django.core.cache.backends.base import DEFAULT_TIMEOUT, BaseCache, InvalidCacheKey
from django.core.exceptions import ImproperlyConfigured
from django.db import DEFAULT_DB_ALIAS, connections, router
from django.db.backends.signals import connection_created

__all__ = ["CacheError", "Leasecache"]

log = logging.getLogger("leasecache")

WAIT = 5  # seconds for the load of another reader
RETRY_FOR = 10  # seconds for which an invalidation is repeated while its keys have no owner
PROBE_EVERY = 1  # seconds between the probes of a node that does not reply
PROBE_LASTS = 5  # seconds for which a failed probe keeps reads away from its node
MONTH = 30 * 24 * 3600  # the server takes a longer time to live for a date
BATCH = 256  # requests that are sent before any reply is read; more might fill the socket's buffers in both directions
MAX_TAGS = 8
MAP_EVERY = 5  # seconds between two questions for the durable prefixes
SESSION_REQUEST = re.compile(rb"(m.|delete) \S*django\.contrib\.sessions\.cache(?!d_db)")  # cached_db can load a session again


class CacheError(OSError):
    """The cache has not confirmed a change."""


class MayBeDone(CacheError):
    """A change was sent, and its reply is lost."""


warned: dict[str, float] = {}


def warn(message: str, detail: object) -> None:
    """Log each message at most once a minute."""
    if time.monotonic() > warned.get(message, -math.inf) + 60:
        warned[message] = time.monotonic()
        log.warning("%s: %s", message, detail)


# Connections


class Options(NamedTuple):
    username: str | None = None
    password: str | None = None
    tls_context: Any = None
    timeout: float = 1
    pool_size: int = 16


class Reply(NamedTuple):
    code: str
    words: list[str]
    data: bytes

    def number(self, flag: str) -> int:
        return next(int(word[1:]) for word in self.words if word[0] == flag)

    def error(self) -> str:
        return " ".join([self.code, *self.words]) if self.code.endswith("ERROR") else ""


NO_REPLY = Reply("", [], b"")


def request(line: str, data: bytes | None = None) -> bytes:
    return line.encode() + (b"\r\n" if data is None else b"\r\n%s\r\n" % data)


def parse_address(address: str) -> tuple[str, int] | str:
    """Return a host and a port, or the path of a Unix socket."""
    if address.startswith(("unix:", "/")):
        return address.removeprefix("unix:")
    if not (parts := re.fullmatch(r"(?:\[(.+)\]|([^\s:/\[\]]+))(?::(\d{1,5}))?", address)) or int(parts[3] or 0) > 65535:
        raise ImproperlyConfigured(f"the LOCATION of the cache must be HOST:PORT or unix:PATH, not {address!r}")
    return parts[1] or parts[2], int(parts[3] or 11211)


class Connection:
    def __init__(self, target: tuple[str, int] | str, options: Options) -> None:
        self.timeout = options.timeout
        self.socket = socket.socket(socket.AF_UNIX) if isinstance(target, str) else socket.create_connection(target, self.timeout)
        try:
            if isinstance(target, str):
                self.socket.settimeout(self.timeout)
                self.socket.connect(target)
            else:
                self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                if options.tls_context:
                    self.socket = options.tls_context.wrap_socket(self.socket, server_hostname=target[0])
        except BaseException:
            self.socket.close()
            raise
        self.replies = self.socket.makefile("rb")
        if options.username:
            login = f"{options.username} {options.password}".encode()
            if error := self.exchange([request(f"set auth 0 0 {len(login)}", login)])[0].error():
                self.close()
                raise CacheError(f"the login has failed: {error}")

    def exchange(self, requests: Sequence[bytes], wait: float = 0) -> list[Reply]:
        try:
            if self.socket.gettimeout() != self.timeout + wait:
                self.socket.settimeout(self.timeout + wait)
            unsent = memoryview(b"".join(requests))
            while unsent:  # the timeout of sendall would be for the whole
                unsent = unsent[self.socket.send(unsent) :]
            return [self.receive() for _ in requests]
        except BaseException:
            self.close()  # or the next request would get these replies
            raise

    def receive(self) -> Reply:
        head = self.replies.readline(4096)
        if head.endswith(b"\r\n"):
            code, *words = head[:-2].decode(errors="replace").split(" ")
            if code == "ERROR" and words[:2] == ["Too", "many"]:
                raise ConnectionRefusedError("the node has too many connections")
            size = int(words[0]) + 2 if code == "VA" else 0
            if len(block := self.replies.read(size)) == size:
                return Reply(code, words, block[:-2])
        raise CacheError("the node has closed the connection")

    def ended(self) -> bool:
        """Tell whether the node has closed this idle connection."""
        if not hasattr(select, "poll"):  # Windows. Elsewhere, select fails for descriptors above 1023.
            return bool(select.select([self.socket], [], [], 0)[0])
        poll = select.poll()
        poll.register(self.socket, select.POLLIN)
        return bool(poll.poll(0))

    def close(self) -> None:
        self.replies.close()
        self.socket.close()


class Node:
    """The connections to one address, and whether it replies.

    A timeout does not prove that the node is at fault, because it may have forwarded the request to an owner that hangs. So a
    failure only makes it suspect, and a probe, which the node answers by itself, decides.
    """

    def __init__(self, address: str, options: Options) -> None:
        self.address, self.target, self.options = address, parse_address(address), options
        self.idle: deque[Connection] = deque()
        self.suspect = False
        self.probe_failed = -math.inf
        self.probing = threading.Lock()

    def exchange(self, connection: Connection, requests: Sequence[bytes], wait: float = 0) -> list[Reply]:
        replies = connection.exchange(requests, wait)
        self.suspect = False
        # After a request that the server did not understand, the replies may be out of step.
        if len(self.idle) >= self.options.pool_size or any(reply.code in ("ERROR", "CLIENT_ERROR") for reply in replies):
            connection.close()
        else:
            self.idle.append(connection)
        return replies

    def take(self) -> Connection:
        try:
            while (connection := self.idle.pop()).ended():
                connection.close()
            return connection
        except IndexError:
            return Connection(self.target, self.options)

    def down(self) -> bool:
        return self.suspect and time.monotonic() < self.probe_failed + PROBE_LASTS

    def start_probe(self) -> None:
        if time.monotonic() > self.probe_failed + PROBE_EVERY and self.probing.acquire(blocking=False) and not start_thread(self.probe):
            self.probing.release()

    def probe(self) -> None:
        try:
            self.exchange(Connection(self.target, self.options), [request("mn")])
            self.probe_failed = -math.inf
        except OSError:
            self.probe_failed = time.monotonic()
        finally:
            self.probing.release()


def start_thread(work: Callable[[], None]) -> bool:
    try:
        threading.Thread(target=work, name="leasecache", daemon=True).start()
    except RuntimeError as error:
        warn("the cache cannot start a thread", error)
        return False
    return True


class DurableKeys:
    """Which keys are durable, by the shard map. Their requests wait for a takeover, because Django ends a session after one miss.

    Until a node has given the map, the keys of sessions count as durable.
    """

    def __init__(self) -> None:
        self.prefixes: tuple[bytes, ...] = ()
        self.followed: tuple[str, ...] = ()  # prefixes too
        self.known = False
        self.version = 0
        self.takeover = 0.0  # seconds
        self.asked = self.gave_up = -math.inf

    def is_recent(self) -> bool:
        return time.monotonic() < self.asked + MAP_EVERY

    def refresh(self, connection: Connection) -> None:
        if self.is_recent():
            return
        [reply] = connection.exchange([request(f"lm m{self.version}" if self.version else "lm")])
        if reply.code == "VA":
            shards = json.loads(reply.data)
            prefixes = tuple(prefix.encode() for prefix in shards.get("durable", ()))
            self.takeover = 2 * (shards["session_ttl_ms"] or 3000) / 1000 + 1
            if shards.get("durable_unknown"):  # the node is starting, so the next request asks again
                self.prefixes = self.prefixes or prefixes
                return
            self.prefixes, self.version = prefixes, shards["version"]
            self.followed = tuple(shards.get("followed", ()))
        self.known = True
        self.asked = time.monotonic()

    def named_by(self, requests: Sequence[bytes]) -> bool:
        if not self.known and any(SESSION_REQUEST.match(text) for text in requests):
            return True
        return bool(self.prefixes) and any(
            text.startswith((b"m", b"delete")) and text.startswith(self.prefixes, text.find(b" ") + 1) for text in requests
        )

    def wait(self, began: float) -> bool:
        """Pause before a repetition, or return False. While requests keep failing, later ones do not wait."""
        now = time.monotonic()
        if now > began + self.takeover or began - 1 < self.gave_up < began:
            self.gave_up = now
            return False
        time.sleep(0.1)
        return True


class Cluster:
    """Sends each request to any node, which forwards it to the owner of its key."""

    def __init__(self, addresses: list[str], options: Options) -> None:
        self.addresses, self.options = addresses, options
        self.turns = itertools.count(os.getpid())
        self.durable = DurableKeys()
        self.reset()

    def reset(self) -> None:
        self.nodes = [Node(address, self.options) for address in self.addresses]
        self.process = os.getpid()

    def best_first(self) -> list[Node]:
        if self.process != os.getpid():  # a forked process must not share its parent's connections
            self.reset()
        first = next(self.turns) % len(self.nodes)
        nodes = self.nodes[first:] + self.nodes[:first]
        if suspects := [node for node in nodes if node.suspect]:
            for node in suspects:
                node.start_probe()
            nodes.sort(key=lambda node: (node.down(), node.suspect))
        return nodes

    def send(self, requests: Sequence[bytes], wait: float = 0, optional: bool = False, repeatable: bool = False) -> list[Reply]:
        """Return the replies, which may be errors, or raise CacheError. Optional requests do not try nodes that are down."""
        began = time.monotonic()
        while True:
            try:
                replies = self.send_once(requests, wait, optional, repeatable)
            except CacheError as error:
                if isinstance(error, MayBeDone) or not (self.durable.named_by(requests) and self.durable.wait(began)):
                    raise
                continue
            if not self.durable.named_by(requests):
                return replies
            errors = [reply.error() for reply in replies]
            again = any("unavailable" in e for e in errors) if optional else all(e.endswith("nothing was done") for e in errors)
            if not (again and self.durable.wait(began)):
                return replies

    def send_once(self, requests: Sequence[bytes], wait: float, optional: bool, repeatable: bool) -> list[Reply]:
        failure: object = "no node replies"
        for node in self.best_first():
            if optional and node.down():
                break
            sent = False
            try:
                connection = node.take()
                self.durable.refresh(connection)
                if not optional and self.durable.named_by(requests):
                    wait, repeatable = self.durable.takeover, False
                    connection.exchange([request("mn")])  # if this node is dead, the change can still go to another one
                sent = True
                return node.exchange(connection, requests, wait)
            except OSError as error:
                failure, node.suspect = error, True
                node.start_probe()
                warn(f"a request to the cache at {node.address} has failed", error)
                if sent and not repeatable and not isinstance(error, ConnectionRefusedError):
                    raise MayBeDone(str(error)) from error
                lacks_map = not sent and not self.durable.known  # another node can tell whether the key is durable
                if isinstance(error, TimeoutError) and (optional or node.down()) and not lacks_map:
                    break
        raise CacheError(str(failure))

    def attempt(self, *requests: bytes, wait: float = 0) -> list[Reply]:
        """Send requests that a read can do without, and that are safe to repeat. A durable key never misses falsely."""
        try:
            replies = self.send(requests, wait, optional=True, repeatable=True)
        except CacheError:
            if self.durable.named_by(requests):
                raise
            return [NO_REPLY] * len(requests)
        for asked, reply in zip(requests, replies, strict=True):
            if reply.code.endswith("ERROR"):
                if self.durable.named_by([asked]):
                    raise CacheError(reply.error())
                warn(f"the cache has rejected a request with {reply.code}", reply.error())
        return replies

    def is_durable(self, name: str) -> bool:
        if not self.durable.is_recent():
            self.attempt(request("mn"))  # any request refreshes the map
        return name.encode().startswith(self.durable.prefixes)

    def change(self, line: str, data: bytes | None = None) -> Reply:
        """Send a request once. If it may have arrived, it is not repeated."""
        [reply] = self.send([request(line, data)])
        if reply.error():
            raise CacheError(reply.error())
        return reply

    def invalidate(self, *lines: str) -> list[Reply]:
        """Repeat requests while some node replies, until the keys of a lost node have a new owner."""
        end, requests = time.monotonic() + RETRY_FOR, [request(line) for line in lines]

        def over() -> bool:
            return time.monotonic() > end or self.durable.named_by(requests)  # a second delete could hit a newer value

        while True:
            try:
                replies = self.send(requests, repeatable=True)
            except CacheError:
                if over() or not self.any_replies():
                    raise
            else:
                if not (errors := [reply for reply in replies if reply.error()]):
                    return replies
                if over() or any(reply.code != "SERVER_ERROR" for reply in errors):
                    raise CacheError(errors[0].error())
            time.sleep(0.1)

    def any_replies(self) -> bool:
        for node in self.nodes:
            if not node.down():
                with node.probing:  # waits for the result
                    if not node.down():
                        return True
        return False


clusters: dict[tuple[tuple[str, ...], Options], Cluster] = {}


def cluster_for(location: str | Iterable[str], params: Mapping[str, Any]) -> Cluster:
    """Check the settings. Django makes a backend for each thread or task, and they share their connections."""
    given = {name: value for name, value in (params.get("OPTIONS") or {}).items() if value is not None}
    if given.get("key_prefix"):
        raise ImproperlyConfigured("the cache has no option key_prefix: use KEY_PREFIX")
    unknown = params.keys() - {"BACKEND", "LOCATION", "OPTIONS", "TIMEOUT", "timeout", "KEY_PREFIX", "VERSION", "KEY_FUNCTION"}
    for name in sorted(unknown | (given.keys() - Options._fields)):
        if (message := f"the setting {name} of the cache has no effect") not in warned:
            warn(message, f"the OPTIONS of Leasecache are {', '.join(Options._fields)}")
    options = Options(**{name: given[name] for name in given.keys() & Options._fields})
    if bool(options.username) != bool(options.password):
        raise ImproperlyConfigured("the OPTIONS of the cache need both a username and a password, or neither")
    if not (isinstance(options.timeout, int | float) and 0 < options.timeout < 1e6 and isinstance(options.pool_size, int)):
        raise ImproperlyConfigured("in the OPTIONS of the cache, timeout must be seconds above 0, and pool_size a whole number")
    addresses = [text.strip() for text in (re.split("[;,]", location) if isinstance(location, str) else location) if text.strip()]
    if not addresses:
        raise ImproperlyConfigured("the cache needs a LOCATION, such as 127.0.0.1:11211")
    if any(re.search("@|password=", text, re.IGNORECASE) for text in addresses if not text.startswith(("unix:", "/"))):
        raise ImproperlyConfigured("the LOCATION of the cache must be HOST:PORT or unix:PATH: put the username and password into OPTIONS")
    key = tuple(addresses), options
    return clusters.get(key) or clusters.setdefault(key, Cluster(addresses, options))


class Lease:
    """The right to fill a key once. A thread extends it until it is ended, so that a slow function keeps it."""

    def __init__(self, cluster: Cluster, name: str, reply: Reply) -> None:
        self.cluster, self.name, self.token, self.length = cluster, name, reply.number("L"), reply.number("e")
        self.deadline = time.monotonic() + self.length / 1000
        self.ended = threading.Event()
        start_thread(self.extend)

    def extend(self) -> None:
        while (left := self.deadline - time.monotonic()) > 0.01 and not self.ended.wait(left / 2):
            sent = time.monotonic()
            [reply] = self.cluster.attempt(request(f"le {self.name} L{self.token} e{self.length}"))
            if reply.code in ("HD", "EX"):
                self.deadline = sent + (reply.number("e") / 1000 if reply.code == "HD" else 0)

    def fill(self, data: bytes, flags: str) -> Reply:
        self.ended.set()
        [reply] = self.cluster.attempt(request(f"ls {self.name} {len(data)} L{self.token} {flags}", data))
        if reply.words[:1] == ["access"]:  # denied: the lease is still open
            self.release()
        return reply

    def release(self) -> None:
        """Let the next reader load at once. The release of an expired lease would drop that reader's value."""
        self.ended.set()
        if time.monotonic() < self.deadline:
            self.cluster.attempt(request(f"la {self.name} L{self.token}"))


# Keys and tags are spelled as the follower spells them.

MAX_NAME, MAX_KEY, MAX_TAG = 250, 218, 32  # in bytes; the last two without the namespace
ILLEGAL = re.compile(r"[\x00-\x20\x7f]")
ESCAPED = re.compile(r"[\x00-\x20\x7f%]")


def escape(name: str) -> bytes:
    return ESCAPED.sub(lambda m: f"%{ord(m[0]):02X}", name).encode()


def spell_key(namespace: str, key: str) -> str:
    text = escape(key)
    if len(text) > (room := min(MAX_KEY, MAX_NAME - len(namespace.encode()))):
        kind, digest = re.match(rb"[^:@]+(?=[:@])", text), b":%h" + hashlib.sha256(text).hexdigest().encode()
        text = kind[0] + digest if kind and len(kind[0] + digest) <= room else digest
    return namespace + text.decode()


def spell_tag(namespace: str, tag: str) -> str:
    text = escape(tag)
    return namespace + (hashlib.sha256(text).hexdigest()[:MAX_TAG] if len(text) > MAX_TAG else text.decode())


# Values have the client flags of pymemcache, so that Django's own backend can share them during a deploy.

BYTES, PICKLE, INTEGER, LONG, TEXT = 0, 1, 2, 4, 16
MISSING: Any = object()

# Earlier versions of this file stored integers and pickles with the flags of bytes. Only a session is known to be a pickle.
SESSIONS = "django.contrib.sessions."
AMBIGUOUS = re.compile(rb"-?\d+ *|\x80[\x02-\x05].*\.", re.DOTALL)


def encode(value: Any) -> tuple[bytes, int]:
    """Strings and bytes are pickled too, because those earlier versions could not read them otherwise."""
    return (b"%d" % value, INTEGER) if type(value) is int else (pickle.dumps(value), PICKLE)  # the server can increment digits


def decode(name: str, reply: Reply) -> Any:
    """Return MISSING for a miss, and for a value that cannot be decoded."""
    if reply.code != "VA":
        return MISSING
    flags = int(reply.words[1][1:])
    try:
        if flags == PICKLE or (flags == BYTES and SESSIONS in name and reply.data.startswith(pickle.PROTO)):
            return pickle.loads(reply.data)
        if flags in (INTEGER, LONG):
            return int(reply.data)
        if flags == TEXT:
            return reply.data.decode()
        if flags == BYTES and not AMBIGUOUS.fullmatch(reply.data):
            return reply.data
        problem = f"the client flags {flags} do not tell its type"
    except Exception as error:  # such as a class that has moved
        problem = repr(error) if isinstance(error, (ImportError, AttributeError)) else type(error).__name__  # others may quote the value
    warn("a cached value cannot be decoded, and counts as a miss", problem)
    return MISSING


# What a function reads

loading: ContextVar["Load | None"] = ContextVar("leasecache_loading", default=None)


def current_load() -> "Load | None":
    load = loading.get()
    return load if load and load.running else None  # a task may outlive the function that has started it


HAS_WRITTEN = "may have written", "read cached values before the first write, or outside of the transaction"
UNWATCHED = "began before the first use of the cache", "this happens once, and needs no action"
HAS_SNAPSHOT = "may keep a snapshot", "use READ COMMITTED, or read outside of the transaction, as in a view with non_atomic_requests"


class MySQLSession:
    """Finds out whether the open transaction of a connection has only read, at READ COMMITTED.

    The server does not say so. But it counts the statements of a session, also those inside functions and triggers. It does not show a
    level of isolation that is set for one transaction, so this is also an execute wrapper, which counts such a statement as a write.
    """

    WRITES = (
        "Com_insert", "Com_insert_select", "Com_replace", "Com_replace_select", "Com_load",
        "Com_update", "Com_update_multi", "Com_delete", "Com_delete_multi",
    )
    ENDS = "Com_commit", "Com_rollback"
    SETS_LEVEL = re.compile(r"isolation(\s+level|`?\s*:?=)", re.IGNORECASE)

    def __init__(self, new: bool) -> None:
        self.levels_set = 0
        # What the last check has found. Behind a proxy, the server's session can change.
        self.id: int | None = None
        self.writes, self.ends, self.clean = 0 if new else -1, 0, new

    def __call__(self, execute: Callable[..., Any], sql: str, *arguments: Any) -> Any:
        self.levels_set += bool(self.SETS_LEVEL.search(str(sql)))
        return execute(sql, *arguments)

    @classmethod
    def of(cls, db: Any) -> "MySQLSession":
        if not (session := next((wrapper for wrapper in db.execute_wrappers if isinstance(wrapper, cls)), None)):
            db.execute_wrappers.insert(0, session := cls(new=False))
        return session

    @classmethod
    def connected(cls, connection: Any, **_: Any) -> None:
        if connection.vendor == "mysql":
            wrappers = connection.execute_wrappers
            wrappers[wrappers.index(cls.of(connection))] = cls(new=True)

    def obstacle(self, cursor: Any, mariadb: bool) -> tuple[str, str] | None:
        cursor.execute(f"SELECT connection_id(), @@session.{'tx' if mariadb else 'transaction'}_isolation")
        session, level = cursor.fetchone()
        if level != "READ-COMMITTED":
            return HAS_SNAPSHOT
        cursor.execute(f"SHOW SESSION STATUS WHERE variable_name IN {self.WRITES + self.ENDS}")
        counts = {name: int(value) for name, value in cursor.fetchall()}
        if len(counts) != len(self.WRITES + self.ENDS):
            return HAS_WRITTEN
        writes, ends = self.levels_set + sum(counts[name] for name in self.WRITES), sum(counts[name] for name in self.ENDS)
        unwatched = self.writes < 0
        self.clean = self.id in (None, session) and writes == self.writes and (self.clean or ends > self.ends)
        self.id, self.writes, self.ends = session, writes, ends
        return None if self.clean else UNWATCHED if unwatched else HAS_WRITTEN


connection_created.connect(MySQLSession.connected)


def transaction_obstacle(db: Any) -> tuple[str, str] | None:
    """Return why the reads of an open transaction must not be cached, and the cure."""
    if db.vendor not in ("postgresql", "mysql"):
        return HAS_SNAPSHOT
    try:
        with closing(db.connection.cursor()) as cursor:  # not Django's cursor, whose queries tests count
            if db.vendor == "mysql":
                return MySQLSession.of(db).obstacle(cursor, db.mysql_is_mariadb)
            cursor.execute("SELECT pg_current_xact_id_if_assigned(), current_setting('transaction_isolation')")
            written, level = cursor.fetchone()
    except db.Database.Error as error:
        return "cannot be examined", str(error)
    return HAS_SNAPSHOT if level != "read committed" else HAS_WRITTEN if written is not None else None


class Load:
    """Surrounds the function of a get_or_set, and finds out whether it has read the latest commits."""

    def __init__(self) -> None:
        self.replica: str | None = None
        self.asked: set[str] = set()
        self.has_queried = False
        self.has_bypassed = False

    def __enter__(self) -> "Load":
        if router.routers and not isinstance(router.routers[0], PrimaryRouter):
            router.routers = [PrimaryRouter(), *router.routers]
        self.databases = connections.all()
        for db in self.databases:
            db.execute_wrappers.insert(0, self.note_query)
        self.running, self.token = True, loading.set(self)
        return self

    def __exit__(self, *_: object) -> None:
        self.running = False
        loading.reset(self.token)
        for db in self.databases:
            db.execute_wrappers.remove(self.note_query)

    def note_query(self, execute: Callable[..., Any], sql: str, params: Any, many: bool, context: dict[str, Any]) -> Any:
        db = context["connection"]
        self.has_queried = True
        if db.vendor == "postgresql" and db.connection.info.parameter_status("in_hot_standby") == "on":
            self.replica = db.alias
        if db.vendor == "mysql" and db.alias not in self.asked:  # the server does not say so by itself
            self.asked.add(db.alias)
            with db.wrap_database_errors, closing(db.connection.cursor()) as cursor:  # not Django's cursor, whose queries tests count
                cursor.execute("SELECT @@global.read_only")
                if cursor.fetchone()[0] not in (0, "OFF"):
                    self.replica = db.alias
        return execute(sql, params, many, context)

    def latest(self) -> bool:
        """Tell whether the queries saw no replica, no older snapshot, and no writes that may be rolled back."""
        for db in self.databases:
            if db.connection is not None and not db.autocommit and (obstacle := transaction_obstacle(db)):
                warn(f"a value is not cached, because it was read inside a transaction on {db.alias!r} that {obstacle[0]}", obstacle[1])
                return False
        return self.replica is None


class PrimaryRouter:
    """Stands before the site's database routers, and sends the reads of a load from a replica to its primary."""

    def db_for_read(self, model: Any, **hints: Any) -> str | None:
        if not (load := current_load()):
            return None
        token = loading.set(None)
        try:
            usual: str = router.db_for_read(model, **hints)
            primary = self.written_to(model, hints)
        finally:
            loading.reset(token)
        if usual == (primary or DEFAULT_DB_ALIAS):
            return usual
        # Routers also choose among databases with different rows, so the settings must show that this one is a copy.
        settings = connections[usual].settings_dict
        mirrored: str | None = settings["TEST"]["MIRROR"]
        if mirrored:
            return mirrored
        if primary and all(settings[name] == connections[primary].settings_dict[name] for name in ("ENGINE", "NAME")):
            return primary
        load.replica = usual
        return usual

    def written_to(self, model: Any, hints: dict[str, Any]) -> str | None:
        for other in router.routers:
            with suppress(Exception):  # it may lack the method, or raise for a model that must not be written
                if alias := other.db_for_write(model, **hints):
                    return str(alias)
        return None


not_worth_waiting: set[str] = set()  # keys whose last result could not be cached, or did not come in time


def stop_waiting_for(name: str) -> None:
    if len(not_worth_waiting) >= 1024:
        not_worth_waiting.clear()
    not_worth_waiting.add(name)


class Leasecache(BaseCache):
    """If the cache is unreachable, reads miss, and changes raise CacheError. So do reads of durable keys.

    The OPTIONS are username, password, tls_context, timeout (1 second) and pool_size (16 idle connections for each node).
    """

    def __init__(self, location: str | list[str], params: dict[str, Any]) -> None:
        super().__init__({**params, "OPTIONS": params.get("OPTIONS") or {}})  # type: ignore[no-untyped-call]
        self._cluster = cluster_for(location, params)

    def get_or_set(
        self, key: Any, default: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None, tags: str | Iterable[str] = ()
    ) -> Any:
        """Return the cached value, or else the result of default(), which is cached unless the key is invalidated meanwhile."""
        name = self.make_and_validate_key(key, version)
        if not callable(default):  # it was computed before any lease, so this is a plain store
            value = MISSING if self._bypasses(key, name) else self._read_or_drop(name, f"mg {name} v f")[0]
            with suppress(CacheError):
                if value is MISSING and not self.add(key, default, timeout, version):
                    return self.get(key, default, version)
            return default if value is MISSING else value
        if current_load():  # a cached value may be about to be invalidated, after the one that is being made from it
            return self._get_or_set_durable(key, default, timeout, version) if self._cluster.is_durable(name) else default()
        value, reply = self._read_or_drop(name, f"lg {name} v f")
        if reply.code not in ("VA", "LE", "WT") and name.encode().startswith(self._cluster.durable.prefixes):
            return self._get_or_set_durable(key, default, timeout, version)
        if reply.code == "WT" and name not in not_worth_waiting:
            value, reply = self._read_or_drop(name, f"lg {name} v f w{WAIT * 1000}", WAIT)
            if reply.code == "WT":
                stop_waiting_for(name)
        if value is not MISSING:
            not_worth_waiting.discard(name)
            return value
        if reply.code != "LE":
            with Load():
                encode(value := default())  # as below
            return value
        lease, load = Lease(self._cluster, name, reply), Load()
        try:
            self._require_followed_version(key, name, self.version if version is None else version)
            with load:  # after the lease, never before it
                value = default()
                data, flags = encode(value)  # which runs the query of a QuerySet
            marks = self._marks(tags, version) if load.latest() else None
            attributes = f"F{flags} T{self._ttl(timeout)}{marks}"
        except BaseException:
            lease.release()
            raise
        if load.replica:
            cure = "choose the primary with using(), or name it as the TEST MIRROR of its replicas"
            warn(f"a value is not cached, because its function has read {load.replica!r}, which may be a replica", cure)
        if marks is None:
            lease.release()
        if marks is None or lease.fill(data, attributes).error():  # the value is right for this read, even if the cache rejects it
            stop_waiting_for(name)
        else:
            not_worth_waiting.discard(name)
        return value

    def _require_followed_version(self, key: Any, name: str, version: Any) -> None:
        """Raise an error if only another version is followed, and has a rule for the key, because its value would stay old."""
        followed, own = self._cluster.durable.followed, f"{self.key_prefix}:{version}:"
        if name != f"{own}{key}" or name.startswith(followed) or any(prefix.startswith(own) for prefix in followed):
            return
        any_version = r"-?\d+" if isinstance(version, int) else "[^:]+"
        for prefix in followed:
            if (rule := re.fullmatch(f"{re.escape(self.key_prefix)}:({any_version}):(.+)", prefix)) and str(key).startswith(rule[2]):
                raise ImproperlyConfigured(
                    f"a follower invalidates the keys {prefix!r} only for VERSION {rule[1]}: return to that VERSION, "
                    f"or install and run a mapping with the namespace {own!r}"
                )

    def _get_or_set_durable(self, key: Any, make: Callable[[], Any], timeout: Any, version: int | None) -> Any:
        """A durable key has no lease, so a copy of a row could stay old there. Any other value is stored, as Django expects."""
        if (value := self.get(key, MISSING, version)) is not MISSING:
            return value
        with Load() as load:
            encode(value := make())  # which runs the query of a QuerySet
        with suppress(CacheError):
            if not (load.has_queried or load.has_bypassed or self.add(key, value, timeout, version)):
                return self.get(key, value, version)
        return value

    def get(self, key: Any, default: Any = None, version: int | None = None) -> Any:
        name = self.make_and_validate_key(key, version)
        value = MISSING if self._bypasses(key, name) else decode(name, self._cluster.attempt(request(f"mg {name} v f"))[0])
        return default if value is MISSING else value

    def get_many(self, keys: Iterable[Any], version: int | None = None) -> dict[Any, Any]:
        found = {}
        wanted = (key for key in keys if not current_load() or not self._bypasses(key, self.make_key(key, version)))
        for batch in self._batches(wanted, version):
            replies = self._cluster.attempt(*(request(f"mg {name} v f") for _, name in batch))
            for (key, name), reply in zip(batch, replies, strict=True):
                if (value := decode(name, reply)) is not MISSING:
                    found[key] = value
        return found

    def set(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None) -> None:
        self._cluster.change(*self._store(self.make_and_validate_key(key, version), value, timeout, "S"))

    def set_many(self, data: Mapping[Any, Any], timeout: Any = DEFAULT_TIMEOUT, version: int | None = None) -> list[Any]:
        failed = []
        for batch in self._batches(data, version):
            replies = self._cluster.send([request(*self._store(name, data[key], timeout, "S")) for key, name in batch])
            for (key, _), reply in zip(batch, replies, strict=True):
                if "too large" in reply.error():  # the old value is gone, unless it is durable
                    failed.append(key)
                elif reply.error():
                    raise CacheError(reply.error())
        return failed

    def add(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None) -> bool:
        return self._cluster.change(*self._store(self.make_and_validate_key(key, version), value, timeout, "E")).code == "HD"

    def touch(self, key: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None) -> bool:
        return self._cluster.change(f"mg {self.make_and_validate_key(key, version)} T{self._ttl(timeout)}").code == "HD"

    def incr(self, key: Any, delta: int = 1, version: int | None = None) -> int:
        reply = self._cluster.change(f"ma {self.make_and_validate_key(key, version)} v D{abs(delta)} M{'D' if delta < 0 else 'I'}")
        if reply.code != "VA":
            raise ValueError(f"the cache has no key {key!r}")
        return int(reply.data)

    def delete(self, key: Any, version: int | None = None) -> bool:
        return self._cluster.invalidate(f"delete {self.make_and_validate_key(key, version)}")[0].code == "DELETED"

    def delete_many(self, keys: Iterable[Any], version: int | None = None) -> None:
        for batch in self._batches(keys, version):
            self._cluster.invalidate(*(f"delete {name}" for _, name in batch))

    def clear(self) -> None:
        """Flush all keys that begin as those of this cache do, whatever their version. Narrower durable prefixes stay."""
        prefix = self._beginning([*self._SAMPLES, "k" * 1000], [self.version, 0, 987654321])
        self.validate_key(prefix)
        self._cluster.invalidate(f"lp {prefix}" if prefix else "flush_all")

    # Django's own versions of these use neither leases nor batches, and its aincr is not atomic.

    async def aget_or_set(self, *args: Any, **kwargs: Any) -> Any:
        return await sync_to_async(self.get_or_set)(*args, **kwargs)

    async def aget_many(self, *args: Any, **kwargs: Any) -> dict[Any, Any]:
        return await sync_to_async(self.get_many)(*args, **kwargs)

    async def aset_many(self, *args: Any, **kwargs: Any) -> list[Any]:
        return await sync_to_async(self.set_many)(*args, **kwargs)

    async def adelete_many(self, *args: Any, **kwargs: Any) -> None:
        await sync_to_async(self.delete_many)(*args, **kwargs)

    async def aincr(self, *args: Any, **kwargs: Any) -> int:
        return await sync_to_async(self.incr)(*args, **kwargs)

    def make_key(self, key: Any, version: int | None = None) -> str:
        name = str(self.key_func(key, self.key_prefix, self.version if version is None else version))
        if len(name) <= MAX_KEY and name.isascii() and not ESCAPED.search(name):
            return name
        namespace = self._namespace(version)
        return spell_key(namespace, name[len(namespace) :]) if name.startswith(namespace) else spell_key("", name)

    def make_and_validate_key(self, key: Any, version: int | None = None) -> str:
        self.validate_key(name := self.make_key(key, version))
        return name

    def validate_key(self, key: str) -> None:
        if ILLEGAL.search(key) or len(key.encode()) > MAX_NAME:
            raise InvalidCacheKey(f"the beginning of {key!r} is too long, or has a space: change KEY_PREFIX or KEY_FUNCTION")

    _SAMPLES = "abcdefgh"  # so many that their hashes do not begin alike by chance

    def _namespace(self, version: int | None) -> str:
        """Return what the KEY_FUNCTION puts before a key."""
        return self._beginning(self._SAMPLES, [self.version if version is None else version])

    def _beginning(self, keys: Iterable[str], versions: list[int]) -> str:
        return os.path.commonprefix([str(self.key_func(key, self.key_prefix, version)) for key in keys for version in versions])

    def _marks(self, tags: str | Iterable[str], version: int | None) -> str | None:
        """Return the flags for the tags of a fill, or None if the value must not be cached."""
        distinct = {tags} if isinstance(tags, str) else {str(tag) for tag in tags or ()}
        if len(distinct) > MAX_TAGS or "" in distinct:
            warn(f"a value is not cached, because it has an empty tag or more than {MAX_TAGS}", f"it has {len(distinct)} tags")
            return None
        namespace = self._namespace(version) if distinct else ""
        return "".join(f" G{spell_tag(namespace, tag)}" for tag in distinct)

    def _bypasses(self, key: Any, name: str) -> bool:
        """Tell whether a plain read must miss. A session or a durable value is no copy of a row: a miss would end it."""
        if not (load := current_load()) or str(key).startswith(SESSIONS) or self._cluster.is_durable(name):
            return False
        load.has_bypassed = True
        return True

    def _read_or_drop(self, name: str, line: str, wait: float = 0) -> tuple[Any, Reply]:
        """Read a key. A value that cannot be decoded is made to expire, which needs no right to invalidate."""
        [reply] = self._cluster.attempt(request(line), wait=wait)
        if (value := decode(name, reply)) is MISSING and reply.code == "VA":
            self._cluster.attempt(request(f"mg {name} T-1"))
            [reply] = self._cluster.attempt(request(line), wait=wait)
            value = decode(name, reply)
        return value, reply

    def _batches(self, keys: Iterable[Any], version: int | None) -> list[list[tuple[Any, str]]]:
        named = [(key, self.make_and_validate_key(key, version)) for key in keys]
        return [named[first : first + BATCH] for first in range(0, len(named), BATCH)]

    def _store(self, name: str, value: Any, timeout: Any, mode: str) -> tuple[str, bytes]:
        data, flags = encode(value)
        return f"ms {name} {len(data)} F{flags} T{self._ttl(timeout)} M{mode}", data

    def _ttl(self, timeout: Any) -> int:
        seconds: float | None = self.default_timeout if timeout is DEFAULT_TIMEOUT else timeout
        if seconds is None:
            return 0
        return -1 if seconds <= 0 else math.ceil(seconds if seconds <= MONTH else min(time.time() + seconds, 2**31 - 1))
