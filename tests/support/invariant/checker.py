"""Checks a history against the messaging invariant. Each rule yields (description, subject) for its violations."""
import collections
import math
from typing import NamedTuple

QUEUED = ("send", "publish")
CONFIRMED = ("send_acked", "send_master", "request", "request_waiting")
# These results promise that no handler has seen the payload.
REJECTIONS = ("E_WOULD_BLOCK", "E_NOT_SERVED", "E_REFUSED", "E_NO_SUBSCRIBER")
DISCONNECTIONS = ("outage", "loss", "daemon", "down", "revoked")
CONSUMER_FAULTS = ("unsubscribed from data", "denied", "clock")
LEAVE_SECONDS = 3  # see Node::close()
EXAMPLES_MAX = 2
# What a peer may send. On a slow link, the transport adds up to two thirds in headers, probes and lost packets.
BYTES_PER_SENT_BYTE = 1.8
BYTES_PER_RECEIVED_BYTE = 0.2
BYTES_PER_MESSAGE = 200
STARTUP_BYTES = 50_000  # enrollment, handshakes and hole punching
BACKGROUND_BYTES_PER_SECOND = 1500


class Limits(NamedTuple):
    """All values are in seconds."""
    retain: int  # network.retain
    discovery: float  # after this time without faults, a subscription is established
    lateness: float  # by which a call may exceed its timeout, since results queue behind slow handlers
    recovery: float  # for every wait to end, and for traffic to flow again


def unfinished(history, lost=frozenset()):
    """The violations that may still go away while the programs run. Leaves out the open streams of the nodes in `lost`."""
    excused = [command for program in history.programs.values() for command in program.commands
               if lost and command.verb == "stream" and {program.node, command.target} & {*lost, "@any"}]
    for command in history.commands:
        if command.verb == "send_durable" and command.result == "OK" and is_overdue(history, command):
            yield "a durable message was neither handled nor reported as expired", command
    for program in history.programs.values():
        if program.was_killed:
            continue
        readers = sum(command.target in (program.node, "@any") and not command.first("read") for command in excused)
        if program.open_readers > readers and not program.close:
            yield "a stream's reader is still waiting", program
        for command in program.commands:
            if not command.result and not (command.first("opened") and (program.close or command in excused)):
                yield f"{command.verb} has not ended", command
            elif is_accepted(command) and not command.first("received") and not command.first("undelivered"):
                yield f"{command.verb} was neither delivered nor reported", command


def is_overdue(history, durable):
    may_stay = history.is_removed(durable.program.node) or history.is_removed(durable.target) and not durable.seconds
    return not (may_stay or durable.first("handled") or durable.first("expired"))


def is_accepted(command):
    return command.verb in QUEUED and command.result == "OK"


def precedes(event, other):
    return event is not None and event.position < other.position


def reports_for(history, command, node):
    """A report that names no node applies to all of them."""
    for report in command.all("undelivered"):
        peer = history.node_names.get(report.details[-1], report.details[-1])
        if peer == node or peer not in history.node_names.values():
            yield report


def check_arrivals(history, command):
    arrivals = command.all("received")
    nodes = [arrival.program.node for arrival in arrivals]
    if command.first("corrupt"):
        yield "corrupt payload", command
    if command.verb == "send_durable":
        stored = command.all("done") if command.result == "OK" else []
        if len({event.details[-1] for event in stored + arrivals}) > 1:
            yield "a durable message changed its id", command
        if command.first("expired") and not command.seconds:
            yield "a durable message expired without a TTL", command
    elif len(nodes) > (len(set(nodes)) if command.verb == "publish" else 1):
        yield f"{command.verb} was delivered twice", command
    for arrival in arrivals:
        node, (channel, sender) = arrival.program.node, arrival.details[:2]
        is_destination = command.target in ("-", "@any", node) or (command.target, node) == ("@master", "hub")
        if not is_destination or channel != command.channel or history.node_names[sender] != command.program.node:
            yield "wrong destination, channel or sender", command
        if any(report.details[1] == "not_sent" for report in reports_for(history, command, node)):
            yield f"{command.verb} was reported as not sent, but delivered", command


def check_repetitions(history, command, limits):
    """Neither a restart nor an outage of its producer makes a durable message run again."""
    arrivals = command.all("received")
    for first, second in zip(arrivals, arrivals[1:]):
        # A fault can have effects for some time, such as a consumer that is not listed yet.
        period = first.time - limits.discovery, second.time
        if not history.has_fault(first.program.node, *period, (*DISCONNECTIONS, *CONSUMER_FAULTS)):
            yield "a durable message ran again, although its consumer had no fault", command


def check_result(command, limits):
    if not (done := command.first("done")):
        return
    if len(command.all("done")) > 1 or command.verb == "send" and len(command.all("undelivered")) > 1:
        yield f"{command.verb} has two results", command
    is_rejected = command.result not in ("OK", "CANCELED") if command.verb in QUEUED else command.result in REJECTIONS
    if is_rejected and command.first("received"):
        yield f"{command.verb} failed with {command.result}, but was delivered", command
    if command.verb in CONFIRMED and command.result == "OK" and not precedes(command.first("handled"), done):
        yield f"{command.verb} succeeded before it was handled", command
    if command.verb.startswith("on_") and command.result != "OK":
        yield f"{command.verb} failed", command
    duration = (command.first("opened") or done).time - command.first("call").time
    if duration > command.seconds + limits.lateness + (LEAVE_SECONDS if command.verb == "close" else 0):
        yield f"{command.verb} exceeded its timeout", command


def check_stream(command):
    reads = command.all("read")
    is_complete = bool(reads) and reads[0].details == ["OK", str(command.size)]
    if len(reads) > 1:
        yield "a stream was accepted twice", command
    if reads and reads[0].details[0] == "OK" and not is_complete:
        yield "a truncated stream ended without an error", command
    if command.result == "OK" and not is_complete:
        yield "the writer saw the end of a stream that the reader did not finish", command


def check_order(program):
    latest = {}
    for command in program.commands:
        for arrival in command.all("received") if command.verb in QUEUED else ():
            flow = command.target, command.channel, arrival.program.node
            if flow in latest and precedes(arrival, latest[flow]):
                yield f"{command.verb} overtook an earlier message", command
            latest[flow] = arrival


def check_flushes(program):
    """A flush or close covers the messages since the last flush that did not time out."""
    covered = []
    for command in program.commands:
        if is_accepted(command):
            covered.append(command)
        elif command.verb in ("flush", "close") and command.result != "E_TIMEOUT":
            for message in covered if command.result == "OK" else ():
                if message.first("undelivered") or not precedes(message.first("received"), command.first("done")):
                    yield f"{command.verb} succeeded without delivering a {message.verb}", (message, command)
            covered = []


def check_flushed_streams(history, program, limits):
    """Once a finished stream has been flushed, only a fault on the reader's side can truncate it."""
    flushes = [command for command in program.commands
               if command.verb in ("flush", "close") and command.result not in (None, "E_TIMEOUT")]
    for stream in program.commands:
        finished, read = stream.first("finished"), stream.first("read")
        if not finished or not read or read.details[0] == "OK" or stream.result == "CANCELED":
            continue
        flush = next((command for command in flushes if precedes(finished, command.first("done"))), None)
        if flush and flush.result == "OK" and precedes(finished, flush.first("call")) and not history.has_fault(
                stream.target, finished.time - limits.lateness, read.time, ("down", "daemon", "unsubscribed from pipe")):
            yield f"{flush.verb} succeeded without delivering a stream", (stream, flush)


def subscription_periods(program, channel):
    """Yields (start, end) for each of the program's subscriptions to messages on the channel."""
    start = None
    for command in program.commands:
        if command.verb == "on_message" and command.channel == channel and command.result:
            start = command.first("done").time
        elif command.verb == "close" or command.verb == "unsubscribe" and command.channel == channel:
            if start is not None and command.first("call"):
                yield start, command.first("call").time
                start = None
    if start is not None:
        yield start, program.killed_at


def check_publications(history, limits):
    """An established subscriber gets each publication, or the publisher is told."""
    publications = [command for command in history.commands
                    if command.verb == "publish" and is_accepted(command) and not command.program.was_killed]
    periods = {channel: [(program.node, *period) for program in history.programs.values()
                         for period in subscription_periods(program, channel)]
               for channel in {command.channel for command in publications}}
    for command in publications:
        since, until = command.first("call").time - limits.discovery, command.events[-1].time + limits.lateness
        for node, start, end in periods[command.channel]:
            if (since < start or end < until or any(event.program.node == node for event in command.all("received"))
                    or any(reports_for(history, command, node))):
                continue
            if is_established(history, limits, command.program.node, node, start, since, until):
                yield "a publication silently missed an established subscriber", (node, command)


def is_established(history, limits, publisher, subscriber, subscribed_at, since, until):
    """A publisher may skip a subscriber that looks dead, that the rules exclude, or that it could not learn of."""
    if history.has_fault(subscriber, since, until, DISCONNECTIONS + ("denied",)):
        return False
    changed_at = max([subscribed_at] + [fault.end for fault in history.faults if fault.node == subscriber
                                        and fault.kind != "clock" and fault.end < since])
    # News of the subscriber's last change needs a period in which the hub and the publisher are connected.
    starts = [changed_at] + [math.nextafter(fault.end, math.inf) for fault in history.faults
                             if changed_at < fault.end < since]
    return any(not history.has_fault("hub", start, start + limits.discovery, DISCONNECTIONS)
               and not history.has_fault(publisher, start, start + limits.discovery, ("outage", "loss", "revoked"))
               for start in starts)


def check_bytes(history, sent_bytes, seconds):
    """No layer sends a payload again while the first copy is under way. The hub also relays, so it is exempt."""
    limits = collections.defaultdict(lambda: STARTUP_BYTES + BACKGROUND_BYTES_PER_SECOND * seconds)
    for command in history.commands:
        cost = BYTES_PER_SENT_BYTE * command.size + BYTES_PER_MESSAGE
        if command.verb in (*QUEUED, *CONFIRMED, "stream", "send_durable") and command.result != "E_WOULD_BLOCK":
            limits[command.program.node] += cost * (len(sent_bytes) - 1 if command.verb == "publish" else 1)
        for arrival in command.all("received") + command.all("read"):
            limits[arrival.program.node] += BYTES_PER_RECEIVED_BYTE * command.size + BYTES_PER_MESSAGE
            if command.verb.startswith("request"):
                limits[arrival.program.node] += cost  # the reply
    for node, sent in sent_bytes.items():
        if node != "hub" and sent > limits[node]:
            yield "a node sent too many bytes", f"{node} sent {sent}, and its limit is {limits[node]:.0f}"


def violations(history, limits):
    yield from unfinished(history)
    for command in history.commands:
        yield from check_arrivals(history, command)
        yield from check_result(command, limits)
        if command.verb == "send_durable":
            yield from check_repetitions(history, command, limits)
        if command.verb == "stream":
            yield from check_stream(command)
    for program in history.programs.values():
        yield from check_order(program)
        yield from check_flushes(program)
        yield from check_flushed_streams(history, program, limits)
    yield from check_publications(history, limits)


def describe(history, found):
    groups = collections.defaultdict(list)
    for description, subject in found:
        groups[description].append(subject)
    lines = []
    for description, subjects in groups.items():
        lines.append(f"violation: {description} ({len(subjects)} times)")
        lines += [f"    {subject}" for subject in subjects[:EXAMPLES_MAX]]
    return "\n".join(lines + [f"fault: {fault}" for fault in history.faults])
