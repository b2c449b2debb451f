"""The Windows node of test_wine.py. It serves until its input ends.

usage: guest_node.py DIRECTORY [TOKEN]
"""
import asyncio
import sys

from ginnel import GinnelError, aio
from support.polling import TIMEOUT


def serve(node):
    async def echo(stream):
        await stream.write(await stream.read())

    async def path(request):
        return next(peer.path for peer in await node.diagnostics().peers() if peer.name == request.from_name)

    async def lock(request):
        name, timeout = request.text.split()
        try:
            with await node.lock(name, float(timeout)) as held:
                return str(held.fence)
        except GinnelError as error:
            return error.name

    async def append(request):
        key = request.text
        entry = await node.kv.get(key, timeout=TIMEOUT)
        await node.kv.put(key, entry.text + " windows", expected_revision=entry.revision, timeout=TIMEOUT)
        with node.metadata.watch(key) as values:
            await node.metadata.put(key, (await anext(values)).text + " windows")
        return ""

    node.on_message("echo", lambda message: node.send(message.from_name, "echo", message.data))
    node.on_stream("echo", echo)
    for handler in (path, lock, append):
        node.on_request(handler.__name__, handler)


async def main(directory, token=None):
    assert isinstance(asyncio.get_running_loop(), asyncio.ProactorEventLoop)
    opening = aio.Node.join(token, "windows", directory, timeout=TIMEOUT) if token else aio.Node.open(dir=directory)
    async with await opening as node:
        serve(node)
        assert await node.wait_online(TIMEOUT)
        print("online", flush=True)
        await asyncio.to_thread(sys.stdin.read)


asyncio.run(main(*sys.argv[1:]))
