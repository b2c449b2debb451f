"""The commands that a test gave to its workers, and the events that they recorded.

A command is the line `VERB ID TARGET CHANNEL SIZE MILLISECONDS`. Its ID is unique in the run, and is the
sequence number in its payload. Verbs are named after the library's functions. For a subscription, TARGET is
`inline` or `deferred`, and the time is how long the handler takes. SIZE is its concurrency, which only the C++
worker applies. For `cancel`, TARGET is another ID.

An event is the line `SECONDS PROGRAM KIND ID DETAILS...`, where a RESULT is OK, CANCELED or an error name:

    started 0 NODE_ID                   the node is open
    call ID                             the command has started
    done ID RESULT                      it has ended
    received ID CHANNEL SENDER_ID       a handler has started
    handled ID                          it is about to acknowledge or reply
    undelivered ID RESULT OUTCOME PEER  from on_undelivered; OUTCOME is not_sent or unknown
    opened ID, finished ID              the writer has opened or finished its stream
    accepted 0, read ID RESULT BYTES    the reader has started or ended; ID is 0 if too little arrived
    expired ID                          from an outbox
    corrupt ID                          the payload is wrong

For `send_durable`, the time is the TTL, or 0 for none, and `done` and `received` end with the message's id.
"""
from __future__ import annotations

import math
from dataclasses import dataclass, field
from typing import NamedTuple


@dataclass(eq=False)
class Program:
    """One run of a worker on a node."""
    node: str
    name: str
    commands: list[Command] = field(default_factory=list, repr=False)
    is_started: bool = False
    close: Command | None = field(default=None, repr=False)
    killed_at: float = math.inf
    open_readers: int = 0

    @property
    def was_killed(self):
        return self.killed_at < math.inf

    @property
    def is_running(self):
        return not self.close and not self.was_killed


class Event(NamedTuple):
    position: int  # in the history, which is in causal order
    time: float
    program: Program
    kind: str
    details: list[str]

    def __str__(self):
        return f"{self.time:.3f} {self.program.name} {self.kind} {' '.join(self.details)}"


@dataclass(eq=False, repr=False)
class Command:
    program: Program
    verb: str
    id: int
    target: str
    channel: str
    size: int
    seconds: float
    events: list[Event] = field(default_factory=list)

    def all(self, kind):
        return [event for event in self.events if event.kind == kind]

    def first(self, kind):
        return next(iter(self.all(kind)), None)

    @property
    def result(self):
        done = self.first("done")
        return done and done.details[0]

    @property
    def line(self):
        return f"{self.verb} {self.id} {self.target} {self.channel} {self.size} {round(1000 * self.seconds)}"

    def __repr__(self):
        return f"{self.program.name}: {self.line}" + "".join(f"\n      {event}" for event in self.events)


@dataclass
class Fault:
    kind: str
    node: str
    start: float
    end: float = math.inf

    def __str__(self):
        return f"{self.start:.3f} to {self.end:.3f}: {self.kind} {self.node}"


class History:
    def __init__(self):
        self.programs: dict[str, Program] = {}
        self.commands: list[Command] = []  # the first has ID 1
        self.faults: list[Fault] = []
        self.node_names: dict[str, str] = {}  # by Id
        self._position = 0

    def add_program(self, node):
        name = f"{node}.{sum(program.node == node for program in self.programs.values())}"
        return self.programs.setdefault(name, Program(node, name))

    def add_command(self, program, verb, *arguments):
        command = Command(program, verb, len(self.commands) + 1, *arguments)
        self.commands.append(command)
        program.commands.append(command)
        return command

    def add_event(self, line):
        time, name, kind, number, *details = line.split()
        program = self.programs[name]
        self._position += 1
        if kind == "started":
            program.is_started = True
            self.node_names[details[0]] = program.node
        elif kind == "accepted":
            program.open_readers += 1
        elif number == "0":
            assert kind == "read" and details[0] != "OK", f"a payload has no sequence number: {line}"
        else:
            self.commands[int(number) - 1].events.append(Event(self._position, float(time), program, kind, details))
        if kind == "read":
            program.open_readers -= 1

    def is_removed(self, node):
        return self.has_fault(node, math.inf, math.inf, ("down", "revoked"))

    def has_fault(self, node, start, end, kinds):
        return any(fault.node == node and fault.kind in kinds and fault.start <= end and start <= fault.end
                   for fault in self.faults)
