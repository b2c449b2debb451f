"""Administration of a network."""
from __future__ import annotations

import ctypes as c
from collections.abc import Iterable, Mapping
from typing import Any

from . import _native
from ._call import CFunction, StrPath, c_string, check, milliseconds, new_struct, tag_changes, to_pair_array
from ._future import Future, blocking, to_none, to_text
from ._handle import NodeHandle
from ._native import lib


def check_policy(toml: str) -> None:
    """Validates the text of a policy file and runs its tests, without a network."""
    check(lib.ginnel_check_policy, c_string(toml))


class Admin:
    """Administers tokens, nodes and the policy. See `Node.admin()`.

    Changes fail with `Code.DENIED` unless this node has an admin key. On a peer, they wait until a hub has stored
    them. A canceled change may still take effect.
    """

    def __init__(self, node: NodeHandle, passphrase: str | None) -> None:
        self._node, self._passphrase = node, c_string(passphrase)

    @blocking
    def invite(self, *, hub: bool = False, uses: int = 1, ttl: float = 3600, name: str | None = None,
               tags: Mapping[str, str] | None = None, ephemeral: bool = False,
               replace: str | None = None, address: str | None = None) -> Future[str]:
        """Returns a token for `Node.join()`.

        - `hub`: invite a hub rather than a peer. Requires `name`.
        - `ephemeral`: the nodes need no `dir`, get a suffix if their name is taken, and vanish once offline.
        - `replace`: a peer whose name, addresses and tags the new node takes over.
        - `address`: the overlay IPv4 address of the new node.
        """
        if not 0 < uses < 1 << 32 or ttl <= 0:
            raise ValueError("uses and ttl must be positive")
        terms = _native.Invitation(c.sizeof(_native.Invitation), hub, uses, milliseconds(ttl), c_string(name),
                                   to_pair_array(tags), c_string(replace), ephemeral, self._passphrase, c_string(address))
        return Future(lib.ginnel_admin_invite(self._node._checked_handle(), terms), to_text)

    @blocking
    def cancel_invite(self, token: str, *, revoke_nodes: bool = False) -> Future[None]:
        """Cancels a token, given itself or its id. `revoke_nodes` also revokes every node that it has enrolled."""
        return self._change(lib.ginnel_admin_cancel_invite, c_string(token), options=_native.CancelInviteOptions,
                            revoke_nodes=revoke_nodes)

    @blocking
    def revoke(self, peer: str) -> Future[None]:
        """Permanently revokes a node."""
        return self._change(lib.ginnel_admin_revoke, c_string(peer))

    @blocking
    def tag(self, peer: str, set: Mapping[str, str] | None = None, remove: Iterable[str] = ()) -> Future[None]:
        """Sets the ACL tags of a node that are in the dict `set`, and removes those named in `remove`."""
        return self._change(lib.ginnel_admin_tag, c_string(peer), tag_changes(set, remove))

    @blocking
    def rename(self, peer: str, name: str) -> Future[None]:
        """Renames a node."""
        return self._change(lib.ginnel_admin_rename, c_string(peer), c_string(name))

    @blocking
    def policy(self) -> Future[str]:
        """Returns the policy in effect as the text of a policy file."""
        return Future(lib.ginnel_admin_policy(self._node._checked_handle()), to_text)

    @blocking
    def diff_policy(self, toml: str) -> Future[str]:
        """Returns the lines that applying `toml` would remove and add, if any."""
        return Future(lib.ginnel_admin_diff_policy(self._node._checked_handle(), c_string(toml)), to_text)

    @blocking
    def apply_policy(self, toml: str, *, trial: float = 0) -> Future[None]:
        """Replaces the network's policy. With a `trial` in seconds, it reverts unless `confirm_policy()` follows."""
        if trial < 0:
            raise ValueError("trial must not be negative")
        return self._change(lib.ginnel_admin_apply_policy, c_string(toml), options=_native.ApplyPolicyOptions,
                            trial_ms=milliseconds(trial))

    @blocking
    def confirm_policy(self) -> Future[None]:
        """Keeps the pending policy that this node has applied."""
        return self._change(lib.ginnel_admin_confirm_policy)

    @blocking
    def rollback_policy(self, id: str | None = None) -> Future[None]:
        """Undoes the last change of the policy, or returns to the one with `id` in the audit log."""
        return self._change(lib.ginnel_admin_rollback_policy, options=_native.RollbackPolicyOptions, id=c_string(id))

    @blocking
    def add_key(self, root_key_file: StrPath, *, name: str | None = None, root_passphrase: str | None = None,
                passphrase: str | None = None) -> Future[None]:
        """Generates an admin key on this node and appoints it with the root key. `passphrase` encrypts the new key.

        Even `start()` returns only once the root key has been decrypted.
        """
        options = new_struct(_native.AdminKeyOptions, name=c_string(name), passphrase=c_string(passphrase),
                             root_passphrase=c_string(root_passphrase))
        return Future(lib.ginnel_admin_add_key(self._node._checked_handle(), c_string(root_key_file), options), to_none)

    def _change(self, function: CFunction, *arguments: Any, options: Any = _native.AdminOptions,
                **fields: object) -> Future[None]:
        given = new_struct(options, passphrase=self._passphrase, **fields)
        return Future(function(self._node._checked_handle(), *arguments, given), to_none)
