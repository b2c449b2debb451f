"""A client that records its operations. It works on the keys that start with PREFIX.

usage: python3 -m support.kv.client embedded|attached DIR HISTORY PREFIX SEED WORKLOAD

  random   all operations, until it is killed
  count    100 increments under a lock
  audit    resolves the writes of other clients, repeats some decided ones, and lists the keys
"""
import asyncio
import dataclasses
import itertools
import json
import math
import os
import random
import sys
import time
import uuid

import ginnel
from ginnel import aio

from support.kv.history import OK, OUTAGES, UNKNOWN, History, Operation
from support.polling import TIMEOUT

# The first expires in flight, the second during a fault, and the third makes the library retry after it.
TIMEOUTS = (0.003, 0.5, 8)


def to_dict(entries):
    return {entry.key: [entry.text, entry.revision] for entry in entries if entry}


class Client:
    def __init__(self, node, path, prefix, seed):
        self.node, self.kv, self.path, self.prefix = node, node.kv, path, prefix
        self.rng = random.Random(seed + node.name)
        self.log = os.open(path, os.O_WRONLY | os.O_APPEND)

    def record(self, identity, operation):
        os.write(self.log, json.dumps([identity.hex, vars(operation) | {"client": self.node.name}]).encode() + b"\n")

    async def execute(self, operation, timeout):
        key, options = operation.key, {name: getattr(operation, name) for name in ("expected_revision", "fence", "request_id")}
        if operation.kind == "get":
            operation.entries = to_dict([await self.kv.get(key, timeout=timeout)])
        elif operation.kind == "list":
            listed = await self.kv.list(key, timeout=timeout)
            operation.entries, operation.revision = to_dict(listed), listed.revision
        elif operation.kind == "put":
            operation.revision = await self.kv.put(key, operation.value, timeout=timeout, **options)
        else:
            operation.revision = await self.kv.delete(key, timeout=timeout, **options)

    async def attempt(self, template, timeout=None):
        identity = uuid.uuid4()
        operation = dataclasses.replace(template, start=time.monotonic(), end=math.inf, outcome=UNKNOWN, revision=0)
        if operation.is_write:
            self.record(identity, operation)
        try:
            await self.execute(operation, timeout or self.rng.choices(TIMEOUTS, (1, 10, 5))[0])
            operation.outcome = OK
        except ginnel.GinnelError as error:
            operation.outcome = error.code.name
        operation.end = time.monotonic()
        self.record(identity, operation)
        return operation

    async def call(self, kind, name, timeout=None, **fields):
        return await self.attempt(Operation(kind, self.prefix + name, 0, **fields), timeout)

    async def read(self, name, timeout=None):
        """Returns the number at the start of the value, and the revision. Both are 0 after a failure."""
        value, revision = (await self.call("get", name, timeout)).entries.get(self.prefix + name, ("0", 0))
        return int(value.split()[0]), revision

    async def write_with_id(self, kind, name, **fields):
        try:
            request_id = await self.kv.new_request_id(timeout=1)
        except ginnel.GinnelError as error:
            assert error.code.name in OUTAGES, error
            return
        operation = await self.call(kind, name, request_id=request_id, **fields)
        while not operation.is_decided:
            await asyncio.sleep(0.05)
            operation = await self.attempt(operation)

    async def step(self):
        name, tag = self.rng.choice(("a/1", "a/2", "b")), uuid.uuid4().hex[:12]
        write = self.rng.choice((self.call, self.write_with_id))
        match self.rng.choice(("get", "list", "put", "put", "delete", "increment", "fenced")):
            case "get":
                await self.read(name)
            case "list":
                await self.call("list", self.rng.choice(("", "a/")))
            case "put":
                await write("put", name, value=f"0 {tag}", expected_revision=await self.random_condition(name))
            case "delete":
                await self.write_with_id("delete", name, expected_revision=await self.random_condition(name))
            case "increment":
                number, revision = await self.read("counter")
                await write("put", "counter", value=f"{number + 1} {tag}", expected_revision=revision)
            case "fenced":
                await self.write_with_id("put", "fenced", value=tag, fence=int(time.monotonic() * 10) + self.rng.randrange(5))

    async def random_condition(self, name):
        return (await self.read(name))[1] if self.rng.random() < 0.5 else None

    async def watch(self, kind, batches):
        view, revision, start = {}, 0, time.monotonic()
        with self.kv.watch(self.prefix) as watch:
            for _ in batches:
                batch = await watch.read()
                order = [revision, *(entry.revision for entry in batch), batch.revision]
                assert order == sorted(order) and revision not in order[1:-1], (revision, batch)
                for entry in batch:
                    if entry.deleted:
                        del view[entry.key]
                    else:
                        view |= to_dict([entry])
                revision = batch.revision
                self.record(uuid.uuid4(), Operation(kind, self.prefix, start, time.monotonic(), OK, revision, view))
                await asyncio.sleep(self.rng.uniform(0, 0.05))

    async def random(self):
        async def repeat(action, pause):
            while True:
                await action()
                await asyncio.sleep(self.rng.uniform(0, pause))

        # The first batch of a new watch must be as good as a list.
        await asyncio.gather(self.watch("watch", itertools.count()), repeat(lambda: self.watch("list", range(1)), 1),
                             repeat(lambda: self.read("counter", 0.5), 0.1), *(repeat(self.step, 0.06) for _ in range(3)))

    async def count(self):
        for _ in range(100):
            with await self.node.lock("counter", TIMEOUT) as lock:
                number, revision = await self.read("counter", TIMEOUT)
                await self.call("put", "counter", TIMEOUT, value=str(number + 1), expected_revision=revision, fence=lock.fence)

    async def audit(self):
        writes = [operation for operation in History(self.path).read() if operation.request_id]
        decided = {write.request_id for write in writes if write.is_decided}
        for write in [write for write in writes if write.request_id not in decided] + self.rng.choices(writes, k=100):
            assert (await self.attempt(write, TIMEOUT)).is_decided, write
        assert (await self.call("list", "", TIMEOUT)).outcome == OK


async def main(mode, directory, path, prefix, seed, workload):
    async with await (aio.Node.attach if mode == "attached" else aio.Node.open)(dir=directory) as node:
        await getattr(Client(node, path, prefix, seed), workload)()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
