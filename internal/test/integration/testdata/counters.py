# Runs redis-py clients with three retries, at 300 requests per second in total, until stdin closes. Each
# increments its own key. Prints the longest gap without a reply, or the counters that are wrong.
import socket
import sys
import threading
import time
import redis
from redis.backoff import ExponentialBackoff
from redis.retry import Retry

CLIENTS, EACH = 10, 30  # requests per second and client
ROUTERS = [address.rsplit(":", 1) for address in sys.argv[1].split(",")]
# Simulates a DNS name with three addresses.
socket.getaddrinfo = lambda *_, **__: [(socket.AF_INET, socket.SOCK_STREAM, 6, "", (host, int(port))) for host, port in ROUTERS]
answered, wrong, over = [], [], threading.Event()


def count(name):
    db = redis.Redis("store", retry=Retry(ExponentialBackoff(0.512, 0.008), 3), retry_on_error=[redis.ConnectionError, redis.TimeoutError])
    sent = 0
    while not over.wait(1 / EACH):
        sent += 1
        try:
            got = db.incr(name)
        except redis.RedisError as error:
            got = repr(error)
        answered.append(time.monotonic())
        if got != sent:
            wrong.append(f"{name} is {got}, not {sent}")
            return


threads = [threading.Thread(target=count, args=[f"python:{n}"]) for n in range(CLIENTS)]
for thread in threads:
    thread.start()
sys.stdin.read()
over.set()
for thread in threads:
    thread.join()
answered.sort()
if wrong:
    print(*wrong, sep="\n")
else:
    print(f"{max(b - a for a, b in zip(answered, answered[1:]))}s")
