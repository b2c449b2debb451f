"""Directed scenarios that run on both kinds of cluster, which must have the peers a, b and c."""
import collections

HANDLER_SECONDS = 0.05


def connect(cluster, node, verb, target):
    assert cluster.wait_until(lambda: cluster.results([cluster.command(node, verb, target, seconds=5)]) == {"OK"})


def offer(cluster, rate, issue, *, seconds=None, until=None):
    """Calls `issue` at a constant rate, for a time or until a condition holds, and returns its commands."""
    start, commands = cluster.now(), []
    while not (until(commands) if until else len(commands) >= rate * seconds):
        assert cluster.now() < start + cluster.limits.recovery
        commands.append(issue())
        cluster.sleep(max(0, start + len(commands) / rate - cluster.now()))
    return commands


def orderly_restart(cluster, style, restarts):
    """A receiver that closes and restarts under load gets every message."""
    def send():
        return cluster.command("a", "send", "b")

    messages = []
    cluster.subscribe("b", "data", style=style)
    for _ in range(restarts):
        connect(cluster, "a", "send_acked", "b")
        messages += offer(cluster, 200, send, seconds=0.5)
        cluster.close("b")
        messages += offer(cluster, 200, send, until=lambda _: cluster.has_exited("b"))
        cluster.start("b")
        cluster.subscribe("b", "data", style=style)
        messages += offer(cluster, 200, send, seconds=0.5)
    cluster.check()
    assert not [command for command in messages if command.first("undelivered") or not command.first("handled")]


def rolling_restart(cluster, style):
    """Restarting two `@any` responders in turn fails no request."""
    def request():
        return cluster.command("a", "request", "@any", seconds=30)

    def load_until_served_by(node):
        return offer(cluster, 50, request, until=lambda commands: 5 <= sum(
            event.program is cluster.programs[node] for command in commands for event in command.all("handled")))

    for node in "bc":
        cluster.subscribe(node, "work", 0.02, style)
    connect(cluster, "a", "request", "@any")
    requests = load_until_served_by("b") + load_until_served_by("c")
    for node in "bc":
        requests += [request() for _ in range(20)]
        assert cluster.wait_until(lambda: any(command.first("received") for command in requests[-20:]), interval=0.005)
        cluster.close(node)
        requests += offer(cluster, 50, request, until=lambda _: cluster.has_exited(node))
        cluster.start(node)
        cluster.subscribe(node, "work", 0.02, style)
        requests += load_until_served_by(node)
    cluster.check()
    assert not [command for command in requests if command.result != "OK"]


def overload(cluster, style, size, seconds):
    """Offers twice the handler's capacity with a 1 s timeout. Returns the later half of the requests."""
    subscription = cluster.subscribe("b", "work", HANDLER_SECONDS, style)
    connect(cluster, "a", "request", "b")
    requests = offer(cluster, 2 / subscription.seconds,
                     lambda: cluster.command("a", "request", "b", size=size, seconds=1), seconds=seconds)
    cluster.results(requests)
    cluster.command("b", "unsubscribe", channel="work")
    print(collections.Counter((command.result, bool(command.first("handled"))) for command in requests))
    return requests[len(requests) // 2:]


def delay_behind_backlog(cluster, verb, style, size):
    """Returns how much of a's backlog is handled while one message or request from c waits."""
    channel = "work" if verb == "request" else "data"
    cluster.subscribe("b", channel, HANDLER_SECONDS, style)
    for node in "ac":
        connect(cluster, node, "request" if verb == "request" else "send_acked", "b")
    backlog = [cluster.command("a", verb, "b", size=size, seconds=60) for _ in range(100)]
    assert cluster.wait_until(lambda: backlog[5].first("handled"))
    single = cluster.command("c", verb, "b", seconds=60)
    assert cluster.wait_until(lambda: single.first("received") and backlog[-1].first("handled"))
    cluster.command("b", "unsubscribe", channel=channel)
    waiting = range(single.first("call").position, single.first("received").position)
    return sum(event.position in waiting for command in backlog for event in command.all("received"))
