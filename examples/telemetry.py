#!/usr/bin/env python3
"""Telemetry that survives crashes and outages. See docs/guides/durable-send.md.

usage: telemetry.py sensor NAME           sends each line of standard input as a reading
       telemetry.py collector DATABASE    stores each reading once in a SQLite file

The first run of each needs a token in GINNEL_TOKEN.
"""
import contextlib
import sqlite3
import sys

import ginnel

WEEK = 7 * 24 * 3600


def run_sensor(name: str) -> None:
    def report(expired: ginnel.Expired) -> None:
        print("expired", expired.data.decode(), expired.error.name, flush=True)

    with ginnel.Node.join(ginnel.token_from_env(), name) as node:
        outbox = node.open_outbox(on_expired=report)  # resumes what an earlier run left
        for line in sys.stdin:
            outbox.send("collector", "tele.temperature", line.strip(), ttl=WEEK)
            print(f"stored {line.strip()}", flush=True)
        outbox.flush()


def run_collector(path: str) -> None:
    database = sqlite3.connect(path, check_same_thread=False)
    database.execute("CREATE TABLE IF NOT EXISTS readings (id TEXT PRIMARY KEY, sensor, channel, value)")

    def store(message: ginnel.Message) -> None:
        with database:  # commits before the return acknowledges the message
            database.execute("INSERT OR IGNORE INTO readings VALUES (?, ?, ?, ?)",
                             (message.id or None, message.from_name, message.channel, message.text))

    with ginnel.Node.join(ginnel.token_from_env(), "collector") as node:
        node.on_message("tele.*", store)
        print("collecting", flush=True)
        node.run()


if __name__ == "__main__":
    roles = {"sensor": run_sensor, "collector": run_collector}
    if len(sys.argv) != 3 or sys.argv[1] not in roles:
        sys.exit(__doc__)
    with contextlib.suppress(KeyboardInterrupt):
        roles[sys.argv[1]](sys.argv[2])
