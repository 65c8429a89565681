# The rate limiters of the package limits. The moving window is a list.
import sys

from limits import RateLimitItem, parse, storage, strategies

store: storage.Storage = storage.storage_from_string(f"redis://127.0.0.1:{sys.argv[1]}/3")
for strategy in strategies.MovingWindowRateLimiter, strategies.FixedWindowRateLimiter:
    limiter: strategies.RateLimiter = strategy(store)
    few: RateLimitItem = parse("3/hour")
    print(strategy.__name__, [limiter.hit(few, "ada") for _ in range(5)], limiter.test(few, "ada"), limiter.test(few, "bob"))
    many: RateLimitItem = parse("1000/hour")
    print([limiter.hit(many, "ada", cost=300) for _ in range(4)], limiter.get_window_stats(many, "ada")[1])
    limiter.clear(few, "ada")
    print(limiter.hit(few, "ada"), limiter.get_window_stats(few, "ada")[1])
    print("reset", store.reset(), limiter.get_window_stats(many, "ada")[1])
print(".", flush=True)
