"""Records what the holders of a lock do, and checks that the history is that of a fenced mutex.

Holders append to one file, so the kernel orders their events and the check needs no clock.
"""
import collections
import itertools
from pathlib import Path

Event = collections.namedtuple("Event", "fence host job")

# The writer is a detached descendant, so the check covers the termination of descendants too.
JOB = """setsid -f sh -c 'trap "$2" TERM; while echo "$1" >> "$0"; do sleep 0.1; done' "$0" "$GINNEL_FENCE $1 $$" "$3"
sleep "$2"
"""


def violations(events):
    """Returns the violations of mutual exclusion and of strictly increasing fencing tokens."""
    found, superseded = [], set()
    for before, after in itertools.pairwise(event for event, _ in itertools.groupby(events)):
        superseded.add(before)
        if after in superseded:
            found.append(f"overlap: {after} was still running after {before} had started")
        elif after.fence <= before.fence:
            found.append(f"token: {after} follows {before}")
    return found


class LockHistory:
    def __init__(self, workdir, name):
        self.name, self.path = name, Path(workdir, name + ".history")
        self.path.touch()

    def job(self, host, seconds, ignore_sigterm=False):
        """Returns the arguments of a ginnel command that holds the lock for `seconds`."""
        return ["lock", self.name, "--", "sh", "-c", JOB, self.path, host, str(seconds), "" if ignore_sigterm else "-"]

    def events(self):
        lines = self.path.read_text().split("\n")[:-1]
        return [Event(int(fence), host, job) for fence, host, job in map(str.split, lines)]
