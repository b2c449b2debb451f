"""Takes steps under running workloads, and prints how long each step has paused them. No pause is asserted to be short."""
import contextlib
import threading
import time
from dataclasses import dataclass, field

from support.polling import wait_until
from support.upgrade.network import RECOVERY_SECONDS
from support.upgrade.workloads import Repeater


@dataclass
class Step:
    description: str
    restarted: str | None  # the name of a node, or the role of a program
    incidents: list[str] = field(default_factory=list)  # what has failed, or has been repeated


class Steps:
    def __init__(self, workloads, exit_stack):
        self.workloads, self.mutex = workloads, threading.Lock()  # the mutex guards `latest` and `gaps`
        self.latest = {}  # for each activity, its progress and the time when that changed
        self.gaps = {}  # for each activity, the longest time between two changes in this step
        self.wait_for_progress("the start")
        self.sampler = Repeater(exit_stack, 0.1, self._sample)

    def _sample(self):
        for workload in self.workloads:
            progress, now = workload.frequent_progress(), time.monotonic()
            with self.mutex:
                for activity, value in progress.items():
                    previous, since = self.latest.setdefault(activity, (value, now))
                    if value != previous:
                        self.latest[activity] = value, now
                        self.gaps[activity] = max(self.gaps.get(activity, 0), now - since)

    def wait_for_progress(self, occasion):
        def progress():
            return {activity: value for workload in self.workloads for activity, value in workload.progress().items()}

        def stalled():
            return [activity for activity, value in progress().items() if value == before[activity]]

        before = progress()
        assert wait_until(lambda: not stalled(), RECOVERY_SECONDS), f"stalled after {occasion}: {stalled()}"

    @contextlib.contextmanager
    def step(self, description, restarted=None):
        """Requires every activity to work again after the block."""
        step, start = Step(description, restarted), time.monotonic()
        with contextlib.ExitStack() as checks:
            for workload in self.workloads:
                checks.enter_context(workload.during(step))
            with self.mutex:
                self.gaps.clear()
            yield
            self.wait_for_progress(description)
        self._wait_for_samples(description)
        print(f"{description}: everything works after {time.monotonic() - start:.0f} s")
        self._report(step)

    def _wait_for_samples(self, occasion):
        """A pause may have begun after the first success, and must not count for the next step."""
        def stalled():
            self.sampler.check()
            with self.mutex:
                return [activity for activity, (_, since) in self.latest.items() if since < start]

        start = time.monotonic()
        assert wait_until(lambda: not stalled(), RECOVERY_SECONDS), f"stalled after {occasion}: {stalled()}"

    def _report(self, step):
        pauses = {}
        with self.mutex:
            for activity, gap in self.gaps.items():
                key = activity.kind, step.restarted in activity.nodes
                pauses[key] = max(pauses.get(key, 0), gap)
        for title, is_involved in ((f"pauses that involve {step.restarted}", True), ("other pauses", False)):
            if found := [f"{kind} {gap:.1f} s" for (kind, involved), gap in sorted(pauses.items()) if involved == is_involved]:
                print(f"  {title}: {', '.join(found)}")
        print("".join(f"  {incident}\n" for incident in step.incidents), end="", flush=True)

    def finish(self):
        self.sampler.stop()
        for workload in self.workloads:
            workload.finish()
