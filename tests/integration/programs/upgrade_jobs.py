"""The producer or the worker of support/upgrade/jobs.py. It must also run with the library of the previous release.

usage: upgrade_jobs.py producer|worker STATE_DIR JOBS_DIR

Each event is a line `KIND JOB SECONDS`. The producer sends short jobs by itself, and reads the commands `send JOB` and
`flush LABEL`, one at a time. A job whose name starts with "long" runs until JOBS_DIR has a file of that name.
"""
import itertools
import os
import select
import sys
import time
from pathlib import Path

import ginnel

role, state_dir, jobs_dir = sys.argv[1:]


def record(kind, job):
    os.write(1, f"{kind} {job} {time.monotonic()}\n".encode())


def work(job):
    record("started", job.text)
    while job.text.startswith("long") and not Path(jobs_dir, job.text).exists():
        time.sleep(0.1)
    record("finished", job.text)


def produce(outbox):
    for number in itertools.count():
        verb, job = input().split() if select.select([sys.stdin], [], [], 0.3)[0] else ("send", f"short-{os.getpid()}-{number}")
        if verb == "send":
            outbox.send("@any", "jobs", job)
            record("stored", job)
        else:
            outbox.flush()
            record("flushed", job)


with ginnel.Node.attach(state_dir) as node:
    if role == "producer":
        produce(node.open_outbox(Path(jobs_dir, "outbox.db")))
    else:
        node.on_message("jobs", work, concurrency=8)
        node.run()
