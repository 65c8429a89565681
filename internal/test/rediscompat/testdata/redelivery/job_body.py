# The work of a Celery or RQ job. See jobKind in redelivery_jobs_linux_test.go.
import fcntl
import os
import time


def simulate_work(job: str) -> None:
    lock = os.environ.get("JOB_LOCK")
    if lock:
        os.write(1, f"\nstarted {job}\n".encode())
    time.sleep(float(os.environ["JOB_SECONDS"]))
    if lock:
        with open(lock) as file:
            fcntl.flock(file, fcntl.LOCK_SH)
