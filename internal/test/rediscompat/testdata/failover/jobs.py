# A Celery worker, or a producer that enqueues numbered jobs and prints each acknowledged number.
# The test replaces the "example" comment with the code of the manual that it names.
import itertools
import os
import socket
import ssl
import sys
import time
from typing import Any

import redis
from celery import Celery

password: str = os.environ.get("PASSWORD", "")
# example: docs/examples/celery.py
app: Celery = Celery("jobs")
app.conf.update(settings, worker_redirect_stdouts=False)


@app.task(name="record", ignore_result=True)
def record(job: int) -> None:
    if os.path.exists("hold"):  # the test lets the leader's host die during this job
        os.write(1, b"holding\n")
        while os.path.exists("hold"):
            time.sleep(0.05)
    os.write(1, f"counter {job}\n".encode())


if sys.argv[1] == "worker":
    app.worker_main(["--quiet", "worker", "--pool=solo", "--without-mingle", "--without-gossip", "--without-heartbeat",
                     "--loglevel=WARNING"])
else:
    for job in itertools.count(1):
        try:
            record.delay(job)
            print("counter", job, flush=True)
        except Exception as e:
            print(repr(e), flush=True)
        time.sleep(0.1)
