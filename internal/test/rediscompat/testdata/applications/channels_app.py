# The channel layer of Django Channels.
import asyncio
import sys

from channels.exceptions import ChannelFull
from channels_redis.core import RedisChannelLayer
from redis.exceptions import RedisError

layer: RedisChannelLayer = RedisChannelLayer(
    hosts=[f"redis://127.0.0.1:{sys.argv[1]}/2"], expiry=600, capacity=100_000, channel_capacity={"small": 2})


async def check() -> None:
    await layer.send("inbox", {"type": "mail", "n": 1})
    print("send", await layer.receive("inbox"))
    members: list[str] = [await layer.new_channel() for _ in range(3)]
    for member in members:
        await layer.group_add("room", member)
    await layer.group_discard("room", members[2])
    waiting = asyncio.gather(*(layer.receive(member) for member in members[:2]))
    await layer.group_send("room", {"type": "chat", "text": "hello"})
    print("group", await waiting)
    for n in range(3):
        try:
            await layer.send("small", {"n": n})
        except ChannelFull:
            print("full at", n)
    print("order", await layer.receive("small"), await layer.receive("small"))
    other = RedisChannelLayer(hosts=layer.hosts, prefix="other", capacity=1)
    for _ in range(2):  # the channels would be full without the flush
        await asyncio.gather(*(other.send(f"inbox{n}", {"n": n}) for n in range(100)))
        print("flush", await other.flush())


async def enqueue() -> None:
    for line in sys.stdin:
        queue, job = line.split()
        try:
            await layer.send(queue, {"job": job})
            print("ok", flush=True)
        except (RedisError, OSError) as e:
            print(repr(e), flush=True)


async def work(queue: str) -> None:
    while True:
        try:
            print("done", (await layer.receive(queue))["job"], flush=True)
        except (RedisError, OSError):
            await asyncio.sleep(0.1)


async def main() -> None:
    if len(sys.argv) > 2:
        await work(sys.argv[2])
    await check()
    print(".", flush=True)
    await enqueue()


asyncio.run(main())
