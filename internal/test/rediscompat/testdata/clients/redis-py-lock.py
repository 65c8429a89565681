# redis-py's Lock, as Django, Celery and many more use it. A script releases it.
import sys
import redis

db = redis.Redis(port=int(sys.argv[1]))

for _ in sys.stdin:
    with db.lock("job", timeout=10) as lock:
        other = db.lock("job", timeout=10, blocking=False)
        print(lock.owned(), lock.locked(), other.acquire(), lock.extend(20), lock.reacquire(), 9000 < db.pttl("job") <= 10000)
        try:
            other.local.token = b"stolen"
            other.release()
        except redis.exceptions.LockError as e:
            print(type(e).__name__, e)
    print(db.exists("job"), other.acquire(), other.release())
    print(".", flush=True)
