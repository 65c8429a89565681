# Django's cache and sessions through django-redis.
import sys
from django.conf import settings

settings.configure(
    CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": f"redis://127.0.0.1:{sys.argv[1]}/1"}},
    SESSION_ENGINE="django.contrib.sessions.backends.cache", SECRET_KEY="x", USE_TZ=True)
import django
django.setup()
from django.contrib.sessions.backends.cache import SessionStore
from django.core.cache import cache

for _ in sys.stdin:
    print(cache.set("page", {"title": "home", "n": 1}, 60), cache.get("page"), cache.get("none", "default"))
    print(cache.add("page", 1), cache.add("count", 1), cache.incr("count"), cache.incr("count", 5), cache.decr("count"))
    cache.set_many({f"item:{i}": i for i in range(30)}, 60)
    print(cache.get_many(["item:1", "item:2", "none"]), len(list(cache.iter_keys("item:*"))), cache.delete_pattern("item:*"))
    print(cache.get_or_set("lazy", lambda: "made", 60), cache.touch("lazy", 100), 90 < cache.ttl("lazy") <= 100, cache.persist("lazy"), cache.ttl("lazy"))
    print(cache.incr_version("lazy"), cache.get("lazy"), cache.get("lazy", version=2))
    with cache.lock("lock", timeout=5):
        print(cache.keys("*lock*"))
    session = SessionStore()
    session["user"] = 7
    session.save()
    print(SessionStore(session.session_key)["user"], session.exists(session.session_key))
    session.flush()
    print(SessionStore(session.session_key).get("user"), cache.clear())
    print(".", flush=True)
