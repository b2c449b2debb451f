#!/usr/bin/env python3
"""The asyncio version of job_queue.cc, whose comments explain the design.

usage: job_queue.py hub ADDR:PORT | job_queue.py worker NAME
"""
import asyncio
import contextlib
import sys
import threading
from collections.abc import AsyncIterator

import ginnel
from ginnel import aio


async def input_lines() -> AsyncIterator[str]:
    """Reads standard input on a daemon thread. With asyncio.to_thread(), Ctrl-C would wait for the next line."""
    loop = asyncio.get_running_loop()
    lines: asyncio.Queue[bytes] = asyncio.Queue()
    capacity = threading.Semaphore(64)

    def read() -> None:
        for line in open(sys.stdin.fileno(), "rb", buffering=0, closefd=False):
            capacity.acquire()
            loop.call_soon_threadsafe(lines.put_nowait, line)
        loop.call_soon_threadsafe(lines.put_nowait, b"")

    threading.Thread(target=read, daemon=True).start()
    while line := await lines.get():
        capacity.release()
        yield line.decode().rstrip("\n")


async def run_hub(address: str) -> None:
    async with await aio.Node.create("hub", listen=address, control_socket=True) as hub:
        hub.on_message("results", lambda result: print(result.text, flush=True))
        print(await hub.admin().invite(uses=10), flush=True)
        async for line in input_lines():
            if line.startswith("="):
                await hub.kv.put("config/greeting", line[1:])
            else:
                await hub.kv.put(f"jobs/{line}", line)


async def dispatch(node: aio.Node, job: ginnel.KvEntry, fence: int) -> None:
    with contextlib.suppress(ginnel.GinnelError):
        result = await node.request("@any", "jobs", job.data, timeout=5)
        if await node.send_acked("hub", "results", result.data, timeout=5) == []:
            await node.kv.delete(job.key, expected_revision=job.revision, fence=fence)


async def lead(node: aio.Node) -> None:
    with contextlib.suppress(ginnel.GinnelError), await node.lock("scheduler") as lock:
        print("leading", flush=True)
        after = ""
        while lock.held:
            if jobs := await node.kv.list("jobs/", after=after, limit=32):
                await node.kv.put("leader", node.name, fence=lock.fence)
                after = jobs[-1].key
                await asyncio.gather(*(dispatch(node, job, lock.fence) for job in jobs))
            elif after:
                after = ""
                await asyncio.sleep(0.1)  # before retrying the jobs that failed
            else:
                with node.kv.watch("jobs/") as changes:
                    await anext(changes)


async def run_worker(name: str) -> None:
    greeting = "hello"

    def configure(entry: ginnel.KvEntry) -> None:
        nonlocal greeting
        greeting = "hello" if entry.deleted else entry.text
        print("greeting:", greeting, flush=True)

    async def follow(config: aio.KvWatch) -> None:
        async for entry in config:
            configure(entry)

    async def work(job: ginnel.Request) -> str:
        return f"{greeting}, {job.text} (from {name})"

    async with await aio.Node.join(ginnel.token_from_env(), name) as node, asyncio.TaskGroup() as tasks:
        config = node.kv.watch("config/greeting")
        for entry in await config.read():
            configure(entry)
        tasks.create_task(follow(config))
        node.on_request("jobs", work)
        while True:
            await lead(node)
            await asyncio.sleep(1)


if __name__ == "__main__":
    if len(sys.argv) != 3 or sys.argv[1] not in ("hub", "worker"):
        sys.exit(__doc__)
    with contextlib.suppress(KeyboardInterrupt):
        asyncio.run(run_hub(sys.argv[2]) if sys.argv[1] == "hub" else run_worker(sys.argv[2]))
