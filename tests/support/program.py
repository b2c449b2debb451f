"""A child process whose output is collected line by line."""
import subprocess
import threading
import time


class Program:
    def __init__(self, command, environment):
        self.lines, self.errors = [], []
        self.process = subprocess.Popen(command, env=environment, errors="replace", stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.readers = [threading.Thread(target=self._read, args=pair) for pair in
                        ((self.process.stdout, self.lines), (self.process.stderr, self.errors))]
        for reader in self.readers:
            reader.start()

    @staticmethod
    def _read(stream, lines):
        for line in stream:
            lines.append(line.rstrip("\n"))
        stream.close()

    def send_line(self, line):
        self.process.stdin.write(line + "\n")
        self.process.stdin.flush()

    def wait_for(self, line, seconds=30):
        deadline = time.monotonic() + seconds
        while line not in self.lines:
            assert time.monotonic() < deadline, f"no '{line}' from {self.describe()}"
            time.sleep(0.02)

    def wait(self, seconds=40):
        """Closes stdin, waits for the program and returns its exit code."""
        self.process.stdin.close()
        try:
            code = self.process.wait(seconds)
        except subprocess.TimeoutExpired:
            self.process.kill()
            code = self.process.wait()
        for reader in self.readers:
            reader.join()
        return code

    def assert_success(self):
        assert self.wait() == 0, self.describe()

    def describe(self):
        return f"{self.process.args} ({self.process.returncode}): {self.lines} {self.errors}"
