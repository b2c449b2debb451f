"""Measures a process in ways that do not depend on the load of the host."""
import os
import select
import time


class ProcessStats:
    """A process's resource usage, from /proc."""

    def __init__(self, pid):
        self.proc_dir = f"/proc/{pid}"

    def resident_mib(self):
        """Anonymous memory only: the pages of shared libraries come and go, whatever the process allocates."""
        with open(self.proc_dir + "/statm", encoding="ascii") as file:
            resident, shared = map(int, file.read().split()[1:3])
        return (resident - shared) * os.sysconf("SC_PAGESIZE") >> 20

    def descriptors(self):
        return len(os.listdir(self.proc_dir + "/fd"))

    def cpu_usage(self, seconds=1.0):
        """Measures CPU usage as a fraction of one core."""
        return -(self.cpu_seconds() - (time.sleep(seconds) or self.cpu_seconds())) / seconds

    def cpu_seconds(self):
        with open(self.proc_dir + "/stat", encoding="ascii") as file:
            fields = file.read().rsplit(")", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def cpu_until_readable(self, sock, timeout):
        """Returns the CPU seconds that the process uses before `sock` is readable or `timeout` seconds pass.

        A sample counts only if the socket is still empty afterward, so a delay of the caller adds nothing.
        """
        deadline = time.monotonic() + timeout
        start = confirmed = sample = self.cpu_seconds()
        while not select.select([sock], [], [], 0.005)[0] and time.monotonic() < deadline:
            confirmed, sample = sample, self.cpu_seconds()
        return confirmed - start
