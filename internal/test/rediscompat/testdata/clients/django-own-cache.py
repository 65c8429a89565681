# The commands of Django 4's built-in Redis cache, reproduced here because Debian's Django is older.
import pickle
import sys
import redis

db = redis.Redis(port=int(sys.argv[1]))


def store(value):
    return value if type(value) is int else pickle.dumps(value)


def load(data):
    try:
        return int(data)
    except ValueError:
        return pickle.loads(data)


def set_many(data, timeout):
    pipe = db.pipeline()
    pipe.mset({key: store(value) for key, value in data.items()})
    for key in data:
        pipe.expire(key, timeout)
    return pipe.execute()


for _ in sys.stdin:
    print(db.set(":1:page", store({"title": "home"}), ex=60), load(db.get(":1:page")), db.set(":1:page", store(1), ex=60, nx=True))
    print(db.set(":1:count", store(1), ex=60, nx=True), db.exists(":1:count"), db.incr(":1:count", 5), db.incr(":1:count", -2), load(db.get(":1:count")))
    print(db.expire(":1:page", 300), db.persist(":1:page"), db.persist(":1:page"))
    print(set_many({":1:a": "x", ":1:b": 2}, 60), [data and load(data) for data in db.mget([":1:a", ":1:b", ":1:none"])])
    print(db.delete(":1:a", ":1:b"), db.flushdb(), db.dbsize())
    print(".", flush=True)
