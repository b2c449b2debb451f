"""`ginnel send` and `ginnel recv` between two daemons on loopback."""
import hashlib
import json
import os
import pty
import re
import select
import signal
import subprocess
import threading
import time

import pytest

SEND_SECONDS = 120


class Receiver:
    """Runs `ginnel recv` in the background. `lines` is complete only after it has stopped."""

    def __init__(self, peer, directory, *options):
        self.workdir, self.lines = directory, []
        self.process = subprocess.Popen(peer.command("recv", directory, *options), stdout=subprocess.PIPE,
                                        stderr=subprocess.PIPE, text=True, errors="surrogateescape")
        self.reader = threading.Thread(target=self._read)
        self.reader.start()

    def _read(self):
        for line in self.process.stdout:
            self.lines.append(line.rstrip("\n"))

    def stop(self, signum=signal.SIGINT):
        if self.process.poll() is None:
            self.process.send_signal(signum)
        code = self.process.wait(20)
        self.reader.join()
        self.process.stdout.close()
        self.process.stderr.close()
        return code

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()

    def path(self, name):
        return os.path.join(self.workdir, name)

    def read(self, name):
        with open(self.path(name), "rb") as file:
            return file.read()


def write_file(directory, name, content):
    path = os.path.join(os.fsencode(directory), os.fsencode(name))
    with open(path, "wb") as file:
        file.write(content)
    return os.fsdecode(path)


def sha256(content):
    return hashlib.sha256(content).hexdigest()


@pytest.fixture(scope="module")
def content():
    """Much larger than the buffers between a sender and a receiver."""
    return os.urandom(1 << 20) * 64


def test_files_arrive(alice, bob, workdir):
    names = ["plain", "empty", "-dash", "\udcff\udcfe", "ä ö"]
    contents = {name: os.urandom(0 if name == "empty" else 300_000) for name in names}
    paths = [write_file(workdir, name, contents[name]) for name in names]
    with Receiver(bob, os.path.join(workdir, "in")) as receiver:
        code, out, err = alice.capture("send", "--", *paths, "bob:sub/folder")
        assert code == 0, err
        assert f"bob sub/folder/plain 300000 {sha256(contents['plain'])}" in out.decode(errors="replace"), out
        assert all(receiver.read("sub/folder/" + n) == contents[n] for n in names)
        assert sorted(os.listdir(receiver.path("sub/folder"))) == sorted(names), "temporary files were left behind"
    assert (len(receiver.lines) == len(names)
            and f"alice {receiver.path('sub/folder/plain')} 300000 {sha256(contents['plain'])}"
            in receiver.lines), receiver.lines
    with Receiver(bob, os.path.join(workdir, "one"), "-n", "1", "--json") as receiver:
        code, out, err = alice.capture("send", "--json", paths[0], "bob")
        assert code == 0 and json.loads(out)["sha256"] == sha256(contents["plain"]), f"send --json: {err}"
        code = receiver.process.wait(20)
        receiver.reader.join()
        report = json.loads(receiver.lines[0]) if receiver.lines else {}
        assert (code == 0 and report.get("bytes") == 300_000
                and report["from"]["name"] == "alice" and report["path"] == receiver.path("plain")), report


def test_errors_are_reported(alice, bob, workdir):
    path = write_file(workdir, "same", b"content")
    with Receiver(bob, os.path.join(workdir, "there")) as receiver:
        os.makedirs(receiver.workdir, exist_ok=True)
        write_file(receiver.workdir, "same", b"another")
        code, out, err = alice.capture("send", path, "bob")
        assert code == 1 and "[E_EXISTS]" in err and out == b"" and receiver.read("same") == b"another", \
            f"a differing file must not be overwritten: {err}"
        code, _, err = alice.capture("send", "--force", path, "bob")
        assert code == 1 and "[E_DENIED]" in err and receiver.read("same") == b"another", \
            f"--force must require --replace on the receiver: {err}"
    with Receiver(bob, os.path.join(workdir, "there"), "--replace", "--allow", "alice") as receiver:
        code, _, err = alice.capture("send", "--force", path, "bob")
        assert code == 0 and receiver.read("same") == b"content", err
        assert alice.capture("send", path, "bob")[0] == 0, "resending identical content must succeed"
        for target in ("/tmp", "..", "a/../../b"):
            code, _, err = alice.capture("send", path, "bob:" + target)
            assert code == 1 and "[E_DENIED]" in err, f"{target} {code} {err}"
        os.symlink("/tmp", receiver.path("link"))
        code, _, err = alice.capture("send", path, "bob:link")
        assert code == 1 and "[E_DENIED]" in err, err
    with Receiver(bob, os.path.join(workdir, "there"), "--allow", "carol") as receiver:
        code, _, err = alice.capture("send", path, path, "bob")
        assert code == 1 and err.count("[E_DENIED]") == 1, err
    code, _, err = alice.capture("send", "--timeout", "1", path, "bob")
    assert code == 6 and "[E_NO_SUBSCRIBER]" in err, err
    assert all(int(seconds) <= 1 for seconds in re.findall(r"waiting (\d+) s", err)), f"--timeout is ignored: {err}"
    code, _, err = alice.capture("send", "--timeout", "1", path, "nobody")
    assert code == 5 and "[E_UNKNOWN_PEER]" in err, err
    code, _, err = alice.capture("send", "bob", path)
    assert code == 2 and f"send {path} bob" in err, f"the hint must show the correct argument order: {err}"
    code, _, err = alice.capture("send", os.path.join(workdir, "missing"), "bob")
    assert code == 2 and "[E_FILE]" in err, err


def test_second_receiver_warns(alice, bob, workdir):
    with Receiver(bob, os.path.join(workdir, "first")):
        alice.capture("send", write_file(workdir, "early", b"1"), "bob")  # ensures that the first receiver is active
        with Receiver(bob, os.path.join(workdir, "second")) as second:
            ready, _, _ = select.select([second.process.stderr], [], [], SEND_SECONDS)
            line = second.process.stderr.readline() if ready else ""
    assert "another `ginnel recv`" in line, line


def test_git_repository(alice, bob, workdir):
    def git(target, *args):
        return subprocess.run(["git", "-C", target, "-c", "user.name=a", "-c", "user.email=a@b", *args], check=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True).stdout

    project = os.path.join(workdir, "project")
    os.makedirs(os.path.join(project, "src"))
    for i in range(300):
        write_file(project, f"src/file-{i}", b"%d" % i)
    git(project, "init", "-q")
    git(project, "config", "maintenance.auto", "false")  # it would change files in the background
    git(project, "add", ".")
    git(project, "commit", "-q", "-m", "first")
    with Receiver(bob, os.path.join(workdir, "projects")) as receiver:
        code, out, err = alice.capture("send", project, "bob")
        assert code == 0 and out.startswith(b"bob project/ "), f"{out}: {err}"
        code, _, err = alice.capture("send", project, "bob")
        assert code == 0 and "0 sent" in err, err
        copy = receiver.path("project")
        assert (git(copy, "status", "--porcelain") == "" and git(copy, "fsck") == ""
                and git(copy, "rev-parse", "HEAD") == git(project, "rev-parse", "HEAD"))
        assert os.listdir(receiver.workdir) == ["project"], "temporary files were left behind"
        many = [os.path.join(project, "src", f"file-{i}") for i in range(302)]
        code, _, err = alice.capture("send", *many, "bob:many")
        assert (code == 2 and "file-300" in err and "file-301" in err and "2 failed, 300 succeeded" in err
                and len(os.listdir(receiver.path("many"))) == 300), err
    assert len(receiver.lines) == 301, "expected one line for the directory and one per individual file"


def suspend(process):
    process.send_signal(signal.SIGSTOP)
    assert process.returncode is None, f"{process.args} exited with {process.returncode}"
    os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)


class Sender:
    """Runs `ginnel send` in the background, with the transfer suspended after a fifth of the file.

    Until then, the sender and the receiver take turns. A turn moves no more than the buffers between them hold,
    so the transfer cannot complete, however long the turn lasts.
    """

    def __init__(self, alice, path, receiver):
        part, size = receiver.path(f".{os.path.basename(path)}.ginnel-part"), os.path.getsize(path)
        suspend(receiver.process)
        self.process = subprocess.Popen(alice.command("send", "--timeout", str(SEND_SECONDS), path, "bob"),
                                        stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        deadline = time.monotonic() + SEND_SECONDS
        try:
            while not os.path.exists(part) or os.path.getsize(part) < size // 5:
                assert time.monotonic() < deadline, "the transfer made too little progress"
                for process in (self.process, receiver.process):
                    process.send_signal(signal.SIGCONT)
                    time.sleep(0.02)
                    suspend(process)
        finally:
            receiver.process.send_signal(signal.SIGCONT)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)

    def result(self):
        out, err = self.process.communicate(timeout=SEND_SECONDS)
        return self.process.returncode, out, err.decode()


def test_resumes_after_daemon_crash(alice, bob, workdir, content):
    path = write_file(workdir, "large", content)
    with Receiver(bob, os.path.join(workdir, "killed")) as receiver:
        sender = Sender(alice, path, receiver)
        bob.stop(signal.SIGKILL)
        sender.resume()
        before = os.path.getsize(receiver.path(".large.ginnel-part"))
        bob.up(wait_online=True)
        code, out, err = sender.result()
        assert code == 0 and receiver.read("large") == content, err
        print(f"        {before} of {len(content)} bytes had arrived before the crash")
    assert len(receiver.lines) == 1, receiver.lines


def test_resumes_after_hub_and_receiver_crash(alice, bob, shared_hub, workdir, content):
    path = write_file(workdir, "larger", content)
    target = os.path.join(workdir, "hub-killed")
    first = Receiver(bob, target)
    sender = Sender(alice, path, first)
    shared_hub.stop(signal.SIGKILL)
    first.stop(signal.SIGKILL)
    sender.resume()
    partial_size = os.path.getsize(first.path(".larger.ginnel-part"))
    shared_hub.up()
    with Receiver(bob, target) as receiver:
        code, out, err = sender.result()
        assert code == 0 and receiver.read("larger") == content, err
        assert 0 < partial_size < len(content)


def test_progress_bar_only_on_terminal(alice, bob, workdir):
    content = os.urandom(3 << 20)
    path = write_file(workdir, "bar", content)
    with Receiver(bob, os.path.join(workdir, "bars")) as receiver:
        pty_master, terminal = pty.openpty()
        process = subprocess.Popen(alice.command("send", path, "bob"), stdout=terminal, stderr=terminal)
        os.close(terminal)
        text = b""
        while True:
            try:
                chunk = os.read(pty_master, 65536)
            except OSError:
                break
            if not chunk:
                break
            text += chunk
        os.close(pty_master)
        code = process.wait(SEND_SECONDS)
        assert code == 0 and b"\r" in text and b"100%" in text, text
        code, out, err = alice.capture("send", path, "bob")
        assert code == 0 and b"\r" not in out + err.encode() and b"\x1b" not in out + err.encode(), out
        assert receiver.process.poll() is None
