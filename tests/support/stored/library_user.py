"""A program that keeps state with the library of any release. usage: library_user.py ACTION DIRECTORY [ARGUMENT...]

It runs in a process of its own, which has that release's module and the fixtures' clock, and prints its result as JSON.
"""
import json
import sys
import threading
from pathlib import Path
from typing import Any

import ginnel

TIMEOUT = 40
MINUTE, WEEK = 60, 7 * 24 * 3600
HAS_HEADERS = hasattr(ginnel.Message, "headers")  # from 0.4, like the tags of "@any"
Row = dict[str, Any]


def describe(item: Any, **fields: Any) -> Row:
    return {"id": item.id, "channel": item.channel, "data": item.data.decode("latin-1"),
            "headers": dict(getattr(item, "headers", {})), **fields}


def dead_letters(outbox: ginnel.Outbox) -> list[Row]:
    return [describe(letter, peer=letter.peer, delivery_count=letter.delivery_count, reason=letter.reason)
            for letter in outbox.dead_letters()]


def store(outbox: ginnel.Outbox, peer: str, channel: str, data: bytes, **options: Any) -> Row:
    if not HAS_HEADERS:
        options.pop("headers", None)
    return {"id": outbox.send(peer, channel, data, **options), "channel": channel, "data": data.decode("latin-1"),
            "headers": options.get("headers", {})}


def fill_outboxes(directory: Path, token: str) -> Row:
    """The default outbox gets no headers and that of the jobs does, because they change the file's schema."""
    is_retried, is_finished = threading.Event(), threading.Event()

    def refuse(message: ginnel.Message) -> None:
        if message.data == b"rejected":
            message.reject()
        elif message.data == b"failing":
            raise RuntimeError("this handler always fails")

    def fail_once(message: ginnel.Message) -> None:
        if message.delivery_count == 1:
            raise RuntimeError("this handler fails once")
        is_retried.set()
        is_finished.wait(TIMEOUT)

    with (ginnel.Node.join(token, "sensor", directory / "sensor", linger=0) as sensor,
          ginnel.Node.attach(directory / "collector", linger=0) as collector):
        sensor.wait_online(TIMEOUT)
        collector.on_message("refused", refuse)
        collector.on_message("retried", fail_once, concurrency=2)  # it blocks, so it needs its own thread
        with (sensor.open_outbox(max_deliveries=2) as outbox,
              sensor.open_outbox(directory / "jobs.db") as jobs):
            for data in (b"delivered", b"rejected", b"failing"):
                store(outbox, "collector", "refused", data)
            store(jobs, "@any", "refused", b"rejected", headers={"trace": "dead"})
            jobs.flush(TIMEOUT)
            retried = store(jobs, "collector", "retried", b"again")
            outbox.flush(TIMEOUT)
            assert is_retried.wait(TIMEOUT)
            dead = dead_letters(outbox) + dead_letters(jobs)
            assert len(dead) == 3, dead
            waiting = [store(jobs, "@any", "jobs", b"job 1"), store(jobs, "@any", "jobs", b"job 2", id="own id"),
                       store(jobs, "@any:role=db" if HAS_HEADERS else "@any", "jobs", b"job 3", headers={"a": "b"})]
        is_finished.set()
        with sensor.open_outbox(on_expired=lambda _: None) as outbox:
            readings = [store(outbox, "collector", "readings", data) for data in (b"first", b"", b"\0\xff\n")]
            expiring = store(outbox, "collector", "readings", b"short-lived", ttl=10 * MINUTE)
            readings.append(store(outbox, "collector", "readings", b"long-lived", ttl=WEEK))
            readings.append(store(outbox, "collector", "readings", b"more than a page " * 250))
    return {"readings": readings, "jobs": waiting, "retried": retried, "expiring": expiring, "dead_letters": dead}


def drain_outboxes(directory: Path) -> Row:
    """Adds the reading "new", delivers everything, and then retries the dead letters."""
    received: list[Row] = []
    expired: list[Row] = []
    paths = (None, directory / "jobs.db")
    with (ginnel.Node.open("sensor", directory / "sensor") as sensor,
          ginnel.Node.attach(directory / "collector") as collector):
        sensor.wait_online(TIMEOUT)
        for channel in ("readings", "jobs", "retried", "refused"):
            collector.on_message(channel, lambda message: received.append(
                describe(message, sender=message.from_id, delivery_count=message.delivery_count)))
        collector.wait_visible(TIMEOUT)
        outboxes = [sensor.open_outbox(path, on_expired=lambda item: expired.append(describe(item))) for path in paths]
        new = store(outboxes[0], "collector", "readings", b"new", headers={"after": "the upgrade"})
        for outbox in outboxes:
            outbox.flush(TIMEOUT)
        out = {"received": list(received), "expired": expired, "new": new,
               "dead_letters": [letter for outbox in outboxes for letter in dead_letters(outbox)]}
        received.clear()
        for outbox in outboxes:
            for letter in outbox.dead_letters():
                outbox.retry_dead_letter(letter.id)
            outbox.flush(TIMEOUT)
            outbox.close()
        out["revived"], left = received, 0
        for path in paths:
            with sensor.open_outbox(path) as outbox:
                left += outbox.pending + len(outbox.dead_letters())
        return out | {"left": left}


def read_member(directory: Path, *, is_new: bool = False) -> list[Row]:
    with ginnel.Memberlist("embedded", "127.0.0.9:7946", dir=directory / "embedded") as member:
        if is_new:
            member.metadata.put("binary", b"\0\xff\n")
            member.metadata.put("deleted", "value")
            member.metadata.delete("deleted")
            member.metadata.publish("published")
        values = [*map(member.metadata.get, member.metadata.keys()), member.metadata.read()]
        return [{"key": value.key, "data": value.data.decode("latin-1"), "version": value.version,
                 "writer": value.writer} for value in values if value]


def fill_member(directory: Path) -> list[Row]:
    return read_member(directory, is_new=True)


if __name__ == "__main__":
    actions: dict[str, Any] = {action.__name__: action
                               for action in (fill_outboxes, drain_outboxes, fill_member, read_member)}
    print(json.dumps(actions[sys.argv[1]](Path(sys.argv[2]), *sys.argv[3:])))
