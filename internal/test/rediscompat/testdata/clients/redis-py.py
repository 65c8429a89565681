# redis-py: pipelines, which are transactions by default, WATCH, scan_iter, errors.
import sys
import redis

db = redis.Redis(port=int(sys.argv[1]), decode_responses=True)


def add_ten(pipe):
    n = int(pipe.get("hits"))
    pipe.multi()
    pipe.set("hits", n + 10)


for _ in sys.stdin:
    print(db.pipeline().set("hits", 1).incr("hits").expire("hits", 100).get("hits").ttl("hits").execute())
    print(db.transaction(add_ten, "hits"), db.get("hits"))
    with db.pipeline(transaction=False) as pipe:
        for i in range(200):
            pipe.set(f"user:{i}", i, px=60000)
        print(all(pipe.execute()))
    print(sorted(db.scan_iter("user:1*", count=7)))
    print(db.set("name", "x", nx=True), db.set("name", "y", nx=True), db.set("name", "z", get=True), db.getex("name", ex=5), db.getdel("name"))
    print(db.mget("user:1", "none"), db.exists("user:1", "user:2", "none"), db.delete(*db.keys("user:*")), db.dbsize())
    print(db.persist("hits"), db.ttl("hits"), db.type("hits"), db.info()["redis_mode"], db.config_get("databases"), len(db.client_list()) > 0)
    for words in ("SET a", "NOPE a", "INCRBY hits x", "SETRANGE a -1 b", "EXPIRE hits x"):
        try:
            print(db.execute_command(*words.split()))
        except redis.ResponseError as e:
            print(e)
    print(".", flush=True)
