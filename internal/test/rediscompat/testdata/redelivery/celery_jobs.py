# A Celery worker or producer. See jobKind in redelivery_jobs_linux_test.go.
# CELERY_RECIPE and CELERY_SENTINEL_RECIPE are code of the manual.
import os
import sys
from typing import Any

from celery import Celery

from job_body import simulate_work

app: Celery = Celery("jobs")
app.conf.update(worker_redirect_stdouts=False, task_publish_retry=False)
exec(os.environ.get("CELERY_RECIPE", "app.conf.update(task_acks_late=True)"), {"app": app})
if "SENTINELS" not in os.environ:
    app.conf.broker_url = f"redis://{os.environ['ADDRESS']}"
elif "CELERY_SENTINEL_RECIPE" in os.environ:
    example: dict[str, Any] = {}
    exec(os.environ["CELERY_SENTINEL_RECIPE"], example)
    app.conf.update(example["settings"], broker_transport_options=app.conf.broker_transport_options | example["options"])
else:
    app.conf.broker_url = ";".join(f"sentinel://{address}" for address in os.environ["SENTINELS"].split(","))
    app.conf.broker_transport_options = {"master_name": "mymaster"}


@app.task(name="record", ignore_result=True)
def record(job: str) -> None:
    simulate_work(job)
    os.write(1, f"done {job}\n".encode())


if sys.argv[1] == "worker":
    pool = os.environ.get("CELERY_POOL", "solo")  # solo is the cheapest, but its warm shutdown aborts a task
    app.worker_main(["--quiet", "worker", f"--pool={pool}", "--concurrency=1", "--without-mingle", "--without-gossip",
                     "--without-heartbeat", "--loglevel=ERROR"])
else:
    for line in sys.stdin:
        try:
            for job in line.split():
                record.apply_async((job,), task_id=job)
                print("acknowledged", job)
        except Exception as e:
            print(repr(e))
        print(".", flush=True)
