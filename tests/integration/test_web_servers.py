"""The identity of callers under uvicorn and gunicorn."""
import os
import signal
import socket
import sys
from pathlib import Path

import httpx
import pytest

from support.polling import TIMEOUT, wait_for
from support.program import Program

APPLICATION = """
import os
import ginnel, ginnel.web

def listen():
    global node
    node = ginnel.Node.join(os.environ["TOKEN"], os.environ["NAME"], "state", linger=0)
    listener = node.listen(80)
    os.symlink(listener.getsockname(), "socket")
    return listener

def on_starting(server):
    ginnel.web.bind_gunicorn(server, listen())

@ginnel.web.WSGIMiddleware
def wsgi(environ, start_response):
    start_response("200 OK", [("pid", str(os.getpid())), ("client", environ["REMOTE_ADDR"])])
    return [environ["ginnel.peer"].name.encode()]

@ginnel.web.ASGIMiddleware
async def asgi(scope, receive, send):
    if scope["type"] == "http":
        headers = [(b"pid", b"%d" % os.getpid()), (b"client", scope["client"][0].encode())]
        await send({"type": "http.response.start", "status": 200, "headers": headers})
        await send({"type": "http.response.body", "body": scope["ginnel.peer"].name.encode()})
    elif scope["type"] == "websocket":
        await send({"type": "websocket.accept", "headers": [(b"caller", scope["ginnel.peer"].name.encode())]})

if __name__ == "__main__":
    import uvicorn
    uvicorn.Server(uvicorn.Config(asgi, forwarded_allow_ips="*")).run(sockets=[listen()])
"""
GUNICORN = ["-m", "gunicorn", "--config", "service.py", "--workers", "2"]
SERVERS = {
    "uvicorn": ["service.py"],
    "gunicorn": [*GUNICORN, "service:wsgi"],
    "gunicorn-threads": [*GUNICORN, "--threads", "2", "--preload", "service:wsgi"],
    "gunicorn-uvicorn": [*GUNICORN, "--worker-class", "uvicorn.workers.UvicornWorker", "service:asgi"],
}


def http_client(path):
    return httpx.Client(transport=httpx.HTTPTransport(uds=path), timeout=TIMEOUT, trust_env=False)


def websocket_handshake(connection):
    connection.sendall(b"GET / HTTP/1.1\r\nHost: web\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
                       b"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n")
    return connection.recv(1000)


@pytest.mark.parametrize("name", SERVERS)
def test_the_application_learns_its_caller(api, artifact, shared_hub, alice, bob, workdir, exit_stack, monkeypatch, name):
    monkeypatch.chdir(workdir)
    Path("service.py").write_text(APPLICATION)
    server = Program([sys.executable, *SERVERS[name]],
                     os.environ | {"PYTHONPATH": artifact("python"), "TOKEN": shared_hub.run("invite").strip(), "NAME": name})
    exit_stack.callback(server.wait)
    exit_stack.callback(server.process.terminate)
    wait_for("the server listens", lambda: os.path.exists("socket") or server.process.poll() is not None)
    path = os.readlink("socket")
    nodes = [exit_stack.enter_context(api.Node.attach(daemon.dir)) for daemon in (alice, bob)]
    paths = [node.forward(name, 80, TIMEOUT).path for node in nodes]
    forged = {"X-Forwarded-For": f"{os.path.dirname(path)}/1", "ginnel.peer": "alice", "gunicorn.socket": "3"}

    def worker_pids():
        pids = set()
        for node, forwarded in zip(nodes, paths):
            with http_client(forwarded) as client:
                responses = [client.get("http://web/", headers=forged) for _ in range(3)]
            assert [response.text for response in responses] == 3 * [node.name], server.describe()
            pids.update(response.headers["pid"] for response in responses)
        return pids

    first = worker_pids()
    with http_client(paths[0]) as client:
        [peer] = [peer for peer in nodes[1].diagnostics().peers() if peer.name == "alice"]
        assert client.get("http://web/").headers["client"] == peer.address
    with http_client(path) as local:
        assert local.get("http://web/", headers=forged).status_code == 403
    if "uvicorn" in name:
        with nodes[0].dial(name, 80, TIMEOUT) as remote, socket.socket(socket.AF_UNIX) as local:
            local.connect(path)
            assert b"caller: alice" in websocket_handshake(remote) and b" 403 " in websocket_handshake(local)
    if name == "gunicorn":
        server.process.send_signal(signal.SIGHUP)
        wait_for("the workers are replaced", lambda: sum("Booting worker" in line for line in server.errors) == 4)
        wait_for("the new workers serve the port", lambda: not worker_pids() & first)
    server.process.terminate()
    server.assert_success()
    assert not os.path.exists(os.path.dirname(path))
