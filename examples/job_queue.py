#!/usr/bin/env python3
"""The asyncio version of job_queue.cc. See docs/guides/job-queue.md.

usage: job_queue.py hub ADDR:PORT | job_queue.py worker NAME
"""
import asyncio
import contextlib
import sys

import ginnel
from ginnel import aio


async def run_hub(address: str) -> None:
    async with await aio.Node.create("hub", listen=address, control_socket=True) as hub:
        hub.on_message("results", lambda result: print(result.text, flush=True))
        print(await hub.invite(uses=10), flush=True)
        while line := await asyncio.to_thread(sys.stdin.readline):
            line = line.rstrip("\n")
            if line.startswith("="):
                await hub.kv.put("config/greeting", line[1:])
            else:
                await hub.kv.put(f"jobs/{line}", line)


async def dispatch(node: aio.Node, key: str) -> None:
    with contextlib.suppress(ginnel.GinnelError):
        if job := await node.kv.get(key):
            result = await node.request("@any", "jobs", job.data, timeout=5)
            if await node.send_acked("hub", "results", result.data, timeout=5) == []:
                await node.kv.delete(key, job.version)


async def lead(node: aio.Node) -> None:
    with contextlib.suppress(ginnel.GinnelError), await node.lock("scheduler") as lock:
        print("leading", flush=True)
        while lock.held:
            keys = await node.kv.keys("jobs/")
            await asyncio.gather(*(dispatch(node, key) for key in keys[:16]))
            await asyncio.sleep(0.1)


async def run_worker(name: str) -> None:
    greeting = "hello"

    async def configure(node: aio.Node) -> None:
        nonlocal greeting
        async for value in node.kv.watch("config/greeting"):
            greeting = "hello" if value.deleted else value.text
            print("greeting:", greeting, flush=True)

    async def work(job: ginnel.Request) -> str:
        return f"{greeting}, {job.text} (from {name})"

    async with await aio.Node.join(ginnel.token_from_env(), name) as node, asyncio.TaskGroup() as tasks:
        await node.kv.wait_synced(60)
        tasks.create_task(configure(node))
        node.on_request("jobs", work)
        while True:
            await lead(node)
            await asyncio.sleep(1)


if __name__ == "__main__":
    if len(sys.argv) != 3 or sys.argv[1] not in ("hub", "worker"):
        sys.exit(__doc__)
    with contextlib.suppress(KeyboardInterrupt):
        asyncio.run(run_hub(sys.argv[2]) if sys.argv[1] == "hub" else run_worker(sys.argv[2]))
