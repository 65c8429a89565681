# Increments a counter with the library that the argument names, and prints each acknowledged value.
# The test replaces each "example" comment with the code of the manual that it names.
import os
import socket
import ssl
import sys
import time
from typing import Any, Callable

import redis

name: str = sys.argv[1]
password: str = os.environ.get("PASSWORD", "")


def with_redis_py() -> Callable[[], int]:
    # example: redis-py
    return lambda: client.incr(name)


def with_haproxy() -> Callable[[], int]:
    tls: dict[str, Any] = {"port": 6390, "ssl": True, "ssl_ca_certs": "ca.pem"} if password else {}
    client = redis.Redis("localhost", password=password, socket_connect_timeout=1, socket_timeout=5, **tls)
    return lambda: client.incr(name)


def with_kombu() -> Callable[[], int]:
    """The counter is the length of a queue."""
    import kombu

    # example: docs/examples/celery.py
    connection = kombu.Connection(url, transport_options=options, ssl=settings.get("broker_use_ssl"))
    queue = connection.SimpleQueue(name)

    def increment() -> int:
        queue.put("job")
        return queue.qsize()

    return increment


increment: Callable[[], int] = {"redis-py": with_redis_py, "haproxy": with_haproxy, "kombu": with_kombu}[name]()
while True:
    try:
        print("counter", increment(), flush=True)
    except Exception as e:
        print(repr(e), flush=True)
    time.sleep(0.05)
