# An RQ worker or producer. See jobKind in redelivery_jobs_linux_test.go.
# With RQ_COMMAND, the worker is that command line of rq, and jobs have the retries of the manual's recipe.
import os
import socket
import sys

from redis import Redis, Sentinel
from rq import Queue, Retry, SimpleWorker

from job_body import simulate_work


def connect() -> Redis:
    if "SENTINELS" in os.environ:
        addresses = [address.split(":") for address in os.environ["SENTINELS"].split(",")]
        return Sentinel([(host, int(port)) for host, port in addresses]).master_for("mymaster")
    # Without keepalive, a waiting worker does not learn that HAProxy has given it up.
    keepalive = {socket.TCP_KEEPIDLE: 5, socket.TCP_KEEPINTVL: 5}
    return Redis.from_url(f"redis://{os.environ['ADDRESS']}", socket_keepalive=True, socket_keepalive_options=keepalive)


def record(job: str) -> None:
    simulate_work(job)
    os.write(1, f"\ndone {job}\n".encode())  # the pub/sub thread may be in the middle of a line of its traceback


if __name__ == "__main__" and sys.argv[1] == "worker" and "RQ_COMMAND" in os.environ:
    from rq.cli import main
    main([*os.environ["RQ_COMMAND"].split(), "--quiet", "--url", f"redis://{os.environ['ADDRESS']}"])
elif __name__ == "__main__" and sys.argv[1] == "worker":
    SimpleWorker(["default"], connection=connect()).work(logging_level="ERROR")
elif __name__ == "__main__":
    queue = Queue(connection=connect())
    retry = Retry(3) if "RQ_COMMAND" in os.environ else None
    for line in sys.stdin:
        try:
            queue.enqueue_many([Queue.prepare_data("rq_jobs.record", (job,), job_id=job, retry=retry) for job in line.split()])
            print("acknowledged", line.strip())
        except Exception as e:
            print(repr(e))
        print(".", flush=True)
