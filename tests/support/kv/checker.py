"""Checks a history for linearizability.

1. Merge the attempts that share a request id. They must agree on the result.
2. Give each put with an unknown outcome the revision at which its value was read. A second revision means that it was
   applied twice. One that nobody read is *hidden*: it was either not applied or soon overwritten.
3. Replay the writes in revision order, and verify their conditions.
4. Place each operation at the earliest revision that explains its result and does not precede an operation that had
   ended before it started. There must be one.

Deletes and fenced puts cannot be hidden: the clients repeat them until the outcome is known.
"""
import bisect
import collections
import dataclasses
import heapq
import math

from support.kv.history import OK, OUTAGES, UNKNOWN, Operation

ABSENT = Operation("delete", "", 0)


class Violation(AssertionError):
    pass


def require(condition, problem, *operations):
    if not condition:
        raise Violation("\n".join([problem, *map(str, operations)]))


def merge_attempts(history):
    groups = collections.defaultdict(list)
    for number, operation in enumerate(history):
        require(operation.is_decided or operation.outcome in OUTAGES or operation.is_write and operation.outcome == UNKNOWN,
                "unexpected error", operation)
        if operation.outcome not in OUTAGES:
            groups[operation.request_id or number].append(operation)
    for attempts in groups.values():
        decided = sorted((attempt for attempt in attempts if attempt.is_decided), key=lambda attempt: attempt.end)
        require(len({(attempt.outcome, attempt.revision) for attempt in decided}) <= 1, "a retry changed the result", *decided)
        merged = decided[0] if decided else dataclasses.replace(attempts[0], end=math.inf)
        require(decided or merged.kind == "put" and not merged.fence, "unresolved write", merged)
        yield dataclasses.replace(merged, start=min(attempt.start for attempt in attempts))


def resolve_observed_puts(operations):
    puts = {(put.key, put.value): put for put in operations if put.kind == "put" and put.outcome in (OK, UNKNOWN)}
    for read in operations:
        for key, (value, revision) in read.entries.items():
            put = puts.get((key, value))
            require(put, f"{value} was never written successfully", read)
            if put.outcome == UNKNOWN:
                put.outcome, put.revision = OK, revision
            require(put.revision == revision, "applied twice", put, read)


def entries_of(*writes):
    return {write.key: [write.value, write.revision] for write in writes if write.kind == "put"}


def is_explained(operation, previous):
    """Whether a get or a write can have its result if `previous` was the last write to its key."""
    if operation.kind == "get":
        return operation.entries == entries_of(previous)
    current = previous.revision if previous.kind == "put" else 0
    refusals = {"CONFLICT": operation.expected_revision not in (None, current),
                "FENCED": 0 < operation.fence < previous.fence,
                "UNKNOWN_KEY": operation.kind == "delete" and not current}
    return refusals.get(operation.outcome, not any(refusals.values()))


class Replay:
    def __init__(self, operations):
        self.writes = collections.defaultdict(lambda: [ABSENT])  # by key, in revision order
        self.hidden = sorted((put for put in operations if put.outcome == UNKNOWN), key=lambda put: put.start)
        self.gaps = {}  # (key, revision): an operation that only a hidden put after this revision can explain
        for write in sorted((op for op in operations if op.is_write and op.outcome == OK), key=lambda op: op.revision):
            previous = self.writes[write.key][-1]
            require(write.revision > previous.revision, "two writes to a key have one revision", previous, write)
            if not is_explained(write, previous):
                require(write.kind == "delete" and write.expected_revision is None, "condition ignored", previous, write)
                self.gaps[write.key, previous.revision] = write
            self.writes[write.key].append(write)

    def index(self, key, revision):
        return bisect.bisect_right(self.writes[key], revision, key=lambda write: write.revision) - 1

    def place(self, operation, floor):
        """Returns the earliest revision from `floor` on at which the operation can take effect, or None."""
        if operation.is_write and operation.outcome == OK:
            return operation.revision if operation.revision > floor else None
        if operation.kind in ("list", "watch"):
            state = entries_of(*(writes[self.index(key, operation.revision)] for key, writes in self.writes.items()
                                 if key.startswith(operation.key)))
            require(operation.entries == state, f"not the snapshot {state}", operation)
            return operation.revision if operation.revision >= floor else None
        writes, first = self.writes[operation.key], self.index(operation.key, floor)
        for write in writes[first:]:
            if write.start > operation.end:
                break
            # A hidden put may be the real cause of a conflict, so a later write need not have happened yet.
            if is_explained(operation, write):
                return floor if self.may_conflict_with_hidden(operation) else max(floor, write.revision)
        if not self.may_conflict_with_hidden(operation):
            return None
        self.gaps.setdefault((operation.key, writes[first].revision), operation)
        return floor

    def may_conflict_with_hidden(self, operation):
        return operation.outcome == "CONFLICT" and any(
            put.key == operation.key and put.start < operation.end for put in self.hidden)

    def check_gaps(self):
        """Each hidden put can fill only one gap."""
        for operation in sorted(self.gaps.values(), key=lambda operation: operation.end):
            put = next((put for put in self.hidden if put.key == operation.key and put.start < operation.end), None)
            require(put, "no write explains the result", operation)
            self.hidden.remove(put)


def check(history):
    """Raises a Violation, or returns the applied writes by key."""
    operations = list(merge_attempts(history))
    resolve_observed_puts(operations)
    replay = Replay(operations)
    decided = sorted((operation for operation in operations if operation.is_decided), key=lambda operation: operation.start)
    running, floor, witness = [], 0, None
    for number, operation in enumerate(decided):
        while running and running[0][0] < operation.start:
            _, revision, ended = heapq.heappop(running)
            if revision > floor:
                floor, witness = revision, decided[ended]
        revision = replay.place(operation, floor)
        require(revision is not None, "the second operation contradicts the real-time order", witness, operation)
        heapq.heappush(running, (operation.end, revision, number))
    replay.check_gaps()
    return {key: writes[1:] for key, writes in replay.writes.items()}
