# An RQ worker or producer. See jobKind in redelivery_jobs_linux_test.go.
# With RQ_COMMAND, the worker is that command line of rq, and jobs have RQ_RETRIES retries, by default 3.
import os
import sys

from redis import Redis, Sentinel
from rq import Queue, Retry, SimpleWorker

from job_body import simulate_work

# This module is also the configuration file of rq.
if "SENTINELS" in os.environ:
    SENTINEL = {"INSTANCES": [(host, int(port)) for host, port in (at.split(":") for at in os.environ["SENTINELS"].split(","))]}
else:
    REDIS_URL = f"redis://{os.environ['ADDRESS']}"


def connect() -> Redis:
    return Sentinel(SENTINEL["INSTANCES"]).master_for("mymaster") if "SENTINELS" in os.environ else Redis.from_url(REDIS_URL)


def record(job: str) -> None:
    simulate_work(job)
    os.write(1, f"\ndone {job}\n".encode())  # the pub/sub thread may be in the middle of a line of its traceback


if __name__ == "__main__" and sys.argv[1] == "worker" and "RQ_COMMAND" in os.environ:
    from rq.cli import main
    main([*os.environ["RQ_COMMAND"].split(), "--quiet", "--config", "rq_jobs"])
elif __name__ == "__main__" and sys.argv[1] == "worker":
    SimpleWorker(["default"], connection=connect()).work(logging_level="ERROR")
elif __name__ == "__main__":
    queue = Queue(connection=connect())
    retry = Retry(int(os.environ.get("RQ_RETRIES", 3))) if "RQ_COMMAND" in os.environ else None
    for line in sys.stdin:
        try:
            queue.enqueue_many([Queue.prepare_data("rq_jobs.record", (job,), job_id=job, retry=retry) for job in line.split()])
            print("acknowledged", line.strip())
        except Exception as e:
            print(repr(e))
        print(".", flush=True)
