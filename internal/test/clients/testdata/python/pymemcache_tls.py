"""pymemcache over TLS, with a login. Arguments: host, port, the authority's certificate."""
import ssl
import sys

from pymemcache.client.base import Client
from pymemcache.exceptions import MemcacheClientError

server = (sys.argv[1], int(sys.argv[2]))
context = ssl.create_default_context(cafile=sys.argv[3])

for rejected in Client(server), Client(server, tls_context=context):
    try:
        rejected.get("key")
    except MemcacheClientError as error:
        print(error)

client = Client(server, tls_context=context, default_noreply=False)
assert client.set("auth", "ann secret")
values = {f"key{size}": b"v" * size for size in (1, 16383, 16384, 16385, 900000)}
assert client.set_many(values) == []
assert client.get_many(list(values)) == values
assert client.delete("key1") and client.get("key1") is None
print(client.sock.version())
