"""What differs on Windows, or is otherwise tested only with a daemon. These tests run on Windows."""
import ctypes
import queue
import re
import signal
import threading
from pathlib import Path

import pytest

from support.polling import TIMEOUT

ANY_PORT = "127.0.0.1:0"


@pytest.fixture
def origin(api, workdir):
    with api.Node.create("origin", f"{workdir}/origin", ANY_PORT) as node:
        yield node


def security_descriptor(path):
    """Returns the file's owner and access control list in the Security Descriptor Definition Language."""
    owner_and_dacl, advapi = 0x5, ctypes.windll.advapi32
    descriptor, size, text = ctypes.create_string_buffer(4096), ctypes.c_ulong(), ctypes.c_wchar_p()
    assert advapi.GetFileSecurityW(str(path), owner_and_dacl, descriptor, len(descriptor), ctypes.byref(size))
    assert advapi.ConvertSecurityDescriptorToStringSecurityDescriptorW(descriptor, 1, owner_and_dacl, ctypes.byref(text), None)
    return text.value


def is_private(path):
    descriptor = security_descriptor(path)
    owner = re.match(r"O:(.*?)[GD]:", descriptor)[1]
    return set(re.findall(r"\(A;.*?;;;(.*?)\)", descriptor)) - {"SY"} == {owner}


def test_key_files_are_private(origin, workdir):
    ordinary = Path(workdir, "ordinary")
    ordinary.touch()
    assert not is_private(ordinary)
    keys = list(Path(workdir).rglob("*.key"))
    assert "root.key" in [key.name for key in keys]
    assert [key for key in keys if not is_private(key)] == []


def test_path_with_two_leading_backslashes(api, workdir):
    directory = Path(workdir, "extended").resolve()
    with api.Node.create("origin", rf"\\?\{directory}", ANY_PORT) as node, node.open_outbox() as outbox:
        outbox.send("later", "chat", "hello")
    with api.Node.open(dir=directory) as node, node.open_outbox() as outbox:
        assert outbox.pending == 1


def test_attach_explains_that_there_is_no_daemon(api):
    with pytest.raises(api.GinnelError, match="Windows"):
        api.Node.attach()


def test_directory_belongs_to_one_node(api, origin, workdir):
    with pytest.raises(api.GinnelError, match="running|in use"):
        api.Node.open(dir=f"{workdir}\\ORIGIN", listen=ANY_PORT)


def test_default_directory(api, origin, workdir, monkeypatch):
    monkeypatch.setenv("LOCALAPPDATA", workdir)
    api.Node.join(origin.admin().invite(), "default").close()
    assert list(Path(workdir, "ginnel").rglob("*.key"))


def test_outbox_survives_a_restart(api, origin, workdir):
    received = queue.Queue()
    with api.Node.join(origin.admin().invite(), "sender", f"{workdir}/sender") as node:
        node.open_outbox().send("origin", "saved", b"\r\n\x1a\n")
    with api.Node.open(dir=f"{workdir}/sender") as node, origin.on_message("saved", received.put):
        node.open_outbox().flush(TIMEOUT)
    assert received.get(timeout=TIMEOUT).data == b"\r\n\x1a\n"


def test_cursor_with_an_external_loop(api, origin, workdir):
    origin.kv.put("key", "value", timeout=TIMEOUT)
    with api.Node.join(origin.admin().invite(), "polled", f"{workdir}/polled", external=True) as node:
        assert next(node.kv.open_cursor("key")).text == "value"


def test_metadata_key_that_is_not_utf8(origin):
    origin.metadata.put("\udcff", "value")
    assert origin.metadata.keys() == ["\udcff"]


def test_ctrl_c_interrupts_blocking_calls(origin):
    for call in (origin.run, lambda: origin.request("origin", "silent", "", None, wait_for_responder=True)):
        with pytest.raises(KeyboardInterrupt):
            threading.Timer(0.2, signal.raise_signal, [signal.SIGINT]).start()
            call()
