"""Seeded random churn: serf and Ginnel members join, leave, crash, pause and change tags.

Changes do not wait for convergence, and slow ones run in background threads. Only the first member,
through which the others join, is left alone.
"""
import collections
import heapq
import threading
import time

from support.gossip_lab import CONT, STOP, GinnelMember, Serf

PROTOCOLS = (2, 3, 4, 5)
GINNEL_MEMBERS = 3
# Keep the first member and one more of each implementation, so that both views are checked.
ALIVE_MIN = 3
STOPPED_SECONDS = (0.5, 8.0)
# Upper bound on the time a new member needs to discover all live members.
DISCOVERY_SECONDS = 15


class Churn:
    def __init__(self, lab, rng, pause):
        self.rng, self.pause = rng, pause
        self.serfs = [lab.add(Serf, f"s{protocol}") for protocol in PROTOCOLS]
        self.ours = [lab.add(GinnelMember, f"g{i}") for i in range(GINNEL_MEMBERS)]
        self.root = self.serfs[0]
        self.state, self.started, self.departed = {}, {}, {}
        self.busy = set()  # paused, leaving or changing tags
        self.resume_queue = []  # heap of (resume time, name)
        self.by_name = {m.name: m for m in self.serfs + self.ours}
        self.threads = []
        self.errors = []
        self.counts = collections.Counter()
        for member in self.serfs + self.ours:
            self.start(member)

    def start(self, member):
        join = self.root if member is not self.root else None
        if isinstance(member, Serf):
            member.start(join=join, protocol=int(member.name[1]), compress=member.name != "s4",
                         tags=[f"role=p{member.name[1]}"])
        else:
            member.start(join=join, tags=["role=web"] if member.name != "g2" else [])
        self.state[member] = "alive"
        self.started[member.name] = time.monotonic()

    def mark_departed(self, member, state):
        self.state[member] = state
        self.departed[member.name] = time.monotonic()

    def may_lack(self, viewer, name):
        """Whether `name` may have departed before `viewer` discovered it.

        memberlist ignores the death of a member that it does not know.
        """
        is_gone = self.state[self.by_name[name]] != "alive"
        return is_gone and self.started[viewer] > self.departed[name] - DISCOVERY_SECONDS

    def kill(self, member):
        member.kill()
        self.mark_departed(member, "failed")

    def stop(self, member):
        member.signal(STOP)
        self.busy.add(member)
        resume_at = time.monotonic() + self.rng.uniform(*STOPPED_SECONDS)
        heapq.heappush(self.resume_queue, (resume_at, member.name))

    def in_background(self, member, work):
        self.busy.add(member)

        def run():
            try:
                work()
            except Exception as error:  # reported by settle()
                self.errors.append(f"{member.name}: {error}")
            finally:
                self.busy.discard(member)
        thread = threading.Thread(target=run, daemon=True)
        self.threads.append(thread)
        thread.start()

    def leave(self, member):
        def work():
            member.leave()
            self.mark_departed(member, "left")
        self.mark_departed(member, "left")
        self.in_background(member, work)

    def tags(self, member):
        tag = f"n={self.rng.randrange(1000)}"
        if isinstance(member, Serf):
            self.in_background(member, lambda: member.rpc("tags", "-set", tag))
        else:
            self.in_background(member, lambda: member.cli("tags", tag, check=False))

    def resume(self, everyone=False):
        while self.resume_queue and (everyone or self.resume_queue[0][0] <= time.monotonic()):
            member = self.by_name[heapq.heappop(self.resume_queue)[1]]
            member.signal(CONT)
            self.busy.discard(member)

    def can_remove(self, member):
        """Whether enough members would remain without this one."""
        kind = self.serfs[1:] if isinstance(member, Serf) else self.ours
        same_kind = [m for m in kind if self.state[m] == "alive" and m not in self.busy]
        total = [m for m, state in self.state.items() if state == "alive"]
        return len(same_kind) > 1 and len(total) > ALIVE_MIN

    def change(self):
        idle = [m for m in self.state if m is not self.root and m not in self.busy]
        if not idle:
            return
        member = self.rng.choice(idle)
        if self.state[member] != "alive":
            action = self.start
        else:
            removals = [self.kill, self.leave, self.stop] if self.can_remove(member) else []
            action = self.rng.choice([*removals, self.tags])
        action(member)
        self.counts[action.__name__] += 1

    def run(self, seconds):
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            self.change()
            time.sleep(self.rng.uniform(0.5, 1.5) * self.pause)
            self.resume()

    def settle(self):
        """Resumes all paused members and waits for background operations."""
        self.resume(everyone=True)
        for thread in self.threads:
            thread.join(40)
        self.threads.clear()
        assert not self.errors, "; ".join(self.errors)

    def restart_departed(self):
        for member, state in self.state.items():
            if state != "alive":
                self.start(member)

    def summary(self):
        return ", ".join(f"{count} {description}" for description, count in sorted(self.counts.items()))
