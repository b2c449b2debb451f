"""Distributed locks."""
from __future__ import annotations

from typing import Any

from ._call import GinnelError, Handler, c_callback, retired_callbacks
from ._native import LostFn, lib


def lost_callback(on_lost: Handler[GinnelError] | None) -> Any:
    return c_callback(LostFn, on_lost, lambda error: GinnelError._from_c(error[0])) if on_lost else LostFn(0)


class Lock:
    """A network-wide lock, returned by `Node.lock()`. Release it explicitly or with a `with` statement.

    - `name`: the name of the lock.
    - `fence`: the fencing token, which increases with each grant. A store that rejects tokens below the
      highest it has seen is safe from a stalled process that has unknowingly lost the lock.
    """

    def __init__(self, handle: int, name: str, callback: object) -> None:
        self._handle: int | None = handle
        self._callback = callback
        self.name = name
        self.fence: int = lib.ginnel_lock_fence(handle)

    def __repr__(self) -> str:
        return f"<Lock name={self.name!r} fence={self.fence} held={self.held}>"

    @property
    def held(self) -> bool:
        """False once the lock has been lost or released."""
        return bool(self._handle and lib.ginnel_lock_is_held(self._handle))

    def release(self) -> None:
        """Releases the lock. Further calls have no effect."""
        lib.ginnel_lock_release(self._handle)

    def __enter__(self) -> Lock:
        return self

    def __exit__(self, *_: object) -> None:
        self.release()

    def __del__(self) -> None:
        if lib is not None and getattr(self, "_handle", None):
            handle, self._handle = self._handle, None
            lib.ginnel_lock_free(handle)
            retired_callbacks.append(self._callback)
