"""Tells an ASGI or WSGI application which peer has sent each request. Linux only.

The identity belongs to the connection's socket, so no header can influence it. The middleware needs no node, and
works in any number of worker processes of the node's user. It cannot be used with `external=True`.
"""
from __future__ import annotations

import importlib
import os
from collections.abc import Awaitable, Callable, Iterable, MutableMapping
from http import HTTPStatus
from typing import Any

from ._call import Code, GinnelError
from ._socket import Identity, ListeningSocket, whois

__all__ = ["ASGIMiddleware", "WSGIMiddleware", "bind_gunicorn"]

_KEY = "ginnel.peer"
_REFUSALS = {HTTPStatus.FORBIDDEN: b"The connection is not from a Ginnel peer.\n",
             HTTPStatus.SERVICE_UNAVAILABLE: b"The Ginnel node could not identify the connection.\n"}


class ASGIMiddleware:
    """Sets `scope["ginnel.peer"]` to the caller's `Identity`, for HTTP and WebSocket requests under uvicorn.

    Wrap the whole application, outside any other middleware. A request that is not from a peer gets the status 403,
    or the identity None if `required` is false. If the node cannot be asked, the status is 503.
    """

    def __init__(self, app: Callable[..., Awaitable[None]], *, required: bool = True) -> None:
        self._app, self._required = app, required

    async def __call__(self, scope: MutableMapping[str, Any], receive: Callable[[], Awaitable[Any]],
                       send: Callable[[Any], Awaitable[None]]) -> None:
        if scope["type"] not in ("http", "websocket"):
            return await self._app(scope, receive, send)
        peer, refusal = _identify(_uvicorn_socket(receive), self._required)
        if not refusal:
            await self._app({**scope, _KEY: peer}, receive, send)
        elif scope["type"] == "websocket":
            await send({"type": "websocket.close"})  # the server answers the handshake with 403
        else:
            await send({"type": "http.response.start", "status": refusal.value,
                        "headers": [(b"content-type", b"text/plain")]})
            await send({"type": "http.response.body", "body": _REFUSALS[refusal]})


class WSGIMiddleware:
    """Sets `environ["ginnel.peer"]` to the caller's `Identity`, under gunicorn. `required` is as in `ASGIMiddleware`."""

    def __init__(self, app: Callable[..., Iterable[bytes]], *, required: bool = True) -> None:
        self._app, self._required = app, required

    def __call__(self, environ: dict[str, Any], start_response: Callable[..., Any]) -> Iterable[bytes]:
        if "gunicorn.socket" not in environ:
            raise RuntimeError("ginnel.web.WSGIMiddleware needs gunicorn")
        environ[_KEY], refusal = _identify(environ["gunicorn.socket"], self._required)
        if not refusal:
            return self._app(environ, start_response)
        start_response(f"{refusal.value} {refusal.phrase}", [("Content-Type", "text/plain")])
        return [_REFUSALS[refusal]]


def bind_gunicorn(server: Any, listener: ListeningSocket) -> None:
    """Makes gunicorn serve the result of `Node.listen()` instead of its `bind` setting. Call it in `on_starting`."""
    if server.cfg.uid != os.geteuid():
        raise RuntimeError("gunicorn's workers must run as the node's user: start it as that user, without `user`")
    # Changing `bind` would not do: SIGHUP reads that setting again, and then closes the socket.
    create_sockets = importlib.import_module("gunicorn.sock").create_sockets
    server.LISTENERS = [*server.LISTENERS, *create_sockets(server.cfg, server.log, [listener.detach()])]
    # With a plain Unix socket, gunicorn would take each caller for a trusted proxy, and miss truncations.
    wrapper = server.LISTENERS[-1]
    wrapper.sock = ListeningSocket(fileno=wrapper.sock.detach())
    wrapper.sock.setblocking(False)
    vars(server).setdefault("ginnel_listeners", []).append(listener)  # which keeps the node alive


def _uvicorn_socket(receive: object) -> Any:
    # ASGI has no field for the socket, and X-Forwarded-For can replace `client`. In each
    # of uvicorn's protocols, however, `receive` is a method of an object that has the transport.
    transport = getattr(getattr(receive, "__self__", None), "transport", None)
    if transport is None:
        raise RuntimeError("ginnel.web.ASGIMiddleware needs uvicorn, must be outermost, and excludes the log level trace")
    # The descriptor of a closed transport may already belong to another caller's connection.
    return None if transport.is_closing() else transport.get_extra_info("socket")


def _identify(connection: Any, required: bool) -> tuple[Identity | None, HTTPStatus | None]:
    """Returns the caller, and the status with which to refuse the request."""
    try:
        if connection is not None:
            return whois(connection), None
    except GinnelError as error:
        if error.code != Code.UNKNOWN_PEER:
            return None, HTTPStatus.SERVICE_UNAVAILABLE
    return None, HTTPStatus.FORBIDDEN if required else None
