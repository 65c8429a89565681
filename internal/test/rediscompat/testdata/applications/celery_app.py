# Celery, with the store as its broker and its result backend.
import os
import sys

from celery import Celery, Task, chord

url: str = f"redis://127.0.0.1:{sys.argv[1]}/1"
app: Celery = Celery("shop", broker=url, backend=url)
app.conf.update(task_acks_late=True, task_default_queue="live", worker_redirect_stdouts=False, task_publish_retry=False)


@app.task(name="add")
def add(a: int, b: int) -> int:
    return a + b


@app.task(name="total")
def total(numbers: list[int]) -> int:
    return sum(numbers)


@app.task(name="flaky", bind=True, max_retries=2)
def flaky(self: Task, failures: int) -> str:
    if self.request.retries < failures:
        raise self.retry(exc=ValueError("not yet"), countdown=0)
    return f"after {self.request.retries} retries"


@app.task(name="record", ignore_result=True)
def record(job: str) -> None:
    os.write(1, f"done {job}\n".encode())


def check() -> None:
    print("enqueue", add.delay(2, 3).get(), add.apply_async((4, 5), priority=6).get())
    print("schedule", add.apply_async((1, 1), countdown=0.3).get())
    failed = flaky.delay(3)
    print("retry", flaky.delay(2).get(), repr(failed.get(propagate=False)), failed.state)
    print("chord", chord(add.s(n, n) for n in range(10))(total.s()).get())
    inspect = app.control.inspect(["live@test"], timeout=60)
    print("inspect", inspect.ping(), inspect.registered(), inspect.stats()["live@test"]["total"])
    with app.connection_for_write() as connection:
        for n in range(200):
            add.apply_async((n, n), queue="idle", priority=n % 10, ignore_result=True)
        channel = connection.default_channel
        print("purge", channel.queue_declare("idle", passive=True).message_count, channel.queue_purge("idle"))


def enqueue() -> None:
    for line in sys.stdin:
        queue, job = line.split()
        try:
            record.apply_async((job,), queue=queue)
            print("ok", flush=True)
        except Exception as e:
            print(repr(e), flush=True)


if len(sys.argv) > 2:
    app.worker_main(["--quiet", "worker", "--pool=solo", "--without-mingle", "--without-gossip", "--without-heartbeat",
                     "--loglevel=ERROR", "--queues", sys.argv[2], "--hostname", f"{sys.argv[2]}@test"])
else:
    check()
    print(".", flush=True)
    enqueue()
