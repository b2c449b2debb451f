"""The Python counterpart of worker.cc.

usage: worker.py PROGRAM_NAME asyncio|attached-asyncio|python DIR

The mode `python` registers its message and request handlers with the blocking API.
"""
import asyncio
import contextlib
import os
import sys
import time
from typing import NamedTuple

import ginnel
from ginnel import aio

PROGRAM, MODE, DIR = sys.argv[1:]
READ_BYTES = 64 << 10
CONCURRENT_VERBS = ("send_acked", "send_durable", "send_master", "request", "request_waiting", "stream")


class Command(NamedTuple):
    verb: str
    id: int
    target: str
    channel: str
    size: int
    seconds: float

    @classmethod
    def parse(cls, line):
        verb, number, target, channel, size, milliseconds = line.split()
        return cls(verb, int(number), target, channel, int(size), int(milliseconds) / 1000)

    @property
    def payload(self):
        return make_payload(self.id, self.size)


def record(*fields):
    os.write(sys.stdout.fileno(), f"{time.monotonic():.6f} {PROGRAM} {' '.join(map(str, fields))}\n".encode())


def make_payload(number, size):
    line = b"%d %d\n" % (number, size)
    return (line * (size // len(line) + 1))[:size]


def parse_header(payload):
    line, newline, _ = payload[:32].partition(b"\n")
    return tuple(map(int, line.split())) if newline else (0, 0)


def record_arrival(message):
    number, size = parse_header(message.data)
    if message.data != make_payload(number, size):
        record("corrupt", number)
    record("received", number, message.channel, message.from_id, message.id or "")
    return number


def process_blocking(message, seconds):
    number = record_arrival(message)
    time.sleep(seconds)
    record("handled", number)
    return message.data


async def process(message, seconds):
    number = record_arrival(message)
    await asyncio.sleep(seconds)
    record("handled", number)


async def iterate_messages(receiver, seconds):
    with receiver:
        async for message in receiver:
            await process(message, seconds)


async def iterate_requests(receiver, seconds):
    with receiver:
        async for request in receiver:
            await process(request, seconds)
            with contextlib.suppress(ginnel.GinnelError):  # the requester records the failure
                request.reply(request.data)


async def read_stream(stream, seconds):
    record("accepted", 0)
    data, result = bytearray(), "CANCELED"
    try:
        while chunk := await stream.read(READ_BYTES):
            data += chunk
            await asyncio.sleep(seconds)
        result = "OK"
    except ginnel.GinnelError as error:
        result = error.name
        stream.reset()
    finally:
        number, size = parse_header(data)
        if number and not make_payload(number, size).startswith(data):
            record("corrupt", number)
        record("read", number, result, len(data))


async def record_undelivered(receiver):
    async for lost in receiver:
        outcome = "unknown" if lost.sent else "not_sent"
        record("undelivered", parse_header(lost.data)[0], lost.error.name, outcome, lost.peer)


class Worker:
    """Has one method per verb, which raises an error, returns another result, or returns None for success."""

    def __init__(self, blocking_node, tasks):
        self.blocking_node, self.node, self.tasks = blocking_node, aio.Node(blocking_node), tasks
        self.subscriptions, self.calls, self.outbox = {}, {}, None
        tasks.create_task(record_undelivered(self.node.undelivered()))
        record("started", 0, self.node.id)

    async def execute(self, command):
        record("call", command.id)
        self.calls[command.id] = asyncio.current_task()
        try:
            result = await getattr(self, command.verb)(command) or "OK"
        except ginnel.GinnelError as error:
            result = error.name
        except (asyncio.CancelledError, TimeoutError):
            result = "CANCELED"
        del self.calls[command.id]
        record("done", command.id, result)

    async def send(self, command):
        async with asyncio.timeout(command.seconds):
            await self.node.send(command.target, command.channel, command.payload)

    async def publish(self, command):
        async with asyncio.timeout(command.seconds):
            await self.node.publish(command.channel, command.payload)

    async def send_acked(self, command):
        for failed in await self.node.send_acked(command.target, command.channel, command.payload, command.seconds):
            raise failed.error

    async def request(self, command):
        reply = await self.node.request(command.target, command.channel, command.payload, command.seconds,
                                        wait_for_responder=command.verb == "request_waiting")
        if reply.data != command.payload:
            record("corrupt", command.id)

    send_master = send_acked
    request_waiting = request

    async def open_outbox(self, command):
        self.outbox = await self.node.open_outbox(
            command.target, on_expired=lambda expired: record("expired", parse_header(expired.data)[0]))

    async def send_durable(self, command):
        return "OK " + await self.outbox.send(command.target, command.channel, command.payload, command.seconds or None)

    async def stream(self, command):
        async with await self.node.open_stream(command.target, command.channel, command.seconds) as stream:
            record("opened", command.id)
            await stream.write(command.payload)
            stream.finish()
            record("finished", command.id)
            await stream.read()

    async def on_message(self, command):
        channel, seconds = command.channel, command.seconds
        if MODE == "python":
            subscription = self.blocking_node.on_message(channel, lambda message: process_blocking(message, seconds))
        elif command.target == "inline":
            subscription = self.node.on_message(channel, lambda message: process(message, seconds))
        else:
            subscription = self.node.messages(channel)
            self.tasks.create_task(iterate_messages(subscription, seconds))
        self.subscriptions[channel] = subscription

    async def on_request(self, command):
        if command.target == "inline" or MODE == "python":
            node = self.blocking_node if MODE == "python" else self.node
            subscription = node.on_request(command.channel, lambda request: process_blocking(request, command.seconds))
        else:
            subscription = self.node.requests(command.channel)
            self.tasks.create_task(iterate_requests(subscription, command.seconds))
        self.subscriptions[command.channel] = subscription

    async def on_stream(self, command):
        self.subscriptions[command.channel] = self.node.on_stream(
            command.channel, lambda stream: read_stream(stream, command.seconds))

    async def unsubscribe(self, command):
        self.subscriptions.pop(command.channel).cancel()

    async def cancel(self, command):
        if task := self.calls.get(int(command.target)):
            task.cancel()

    async def flush(self, command):
        await self.node.flush(command.seconds)

    async def close(self, command):
        return "UNDELIVERED" if await self.node.close(command.seconds) else None


async def main():
    lines = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    # The program exits only if closing the node ends every task.
    async with asyncio.TaskGroup() as tasks:
        worker = Worker(ginnel.Node.attach(DIR) if MODE.startswith("attached") else ginnel.Node.open(dir=DIR), tasks)
        command = None
        while not command or command.verb != "close":
            command = Command.parse((await lines.readline()).decode())
            call = tasks.create_task(worker.execute(command))
            if command.verb not in CONCURRENT_VERBS:
                await call


asyncio.run(main())
