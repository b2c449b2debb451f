"""Runs wireguard-go with an exported file, in the current network namespace."""
import contextlib
import re
from collections.abc import Iterator
from pathlib import Path

from support.netns import call
from support.wireguard_go import WireGuardGo

WG_QUICK_KEYS = re.compile(r"^(Address|DNS|MTU) = .*\n", re.MULTILINE)


class _CurrentNamespace:
    @staticmethod
    def command(*arguments: str) -> list[str]:
        return list(arguments)


def address_of(export: Path) -> str:
    """The client's IPv4 address."""
    return str(re.findall(r"^Address = ([\d.]+)", export.read_text(), re.MULTILINE)[0])


@contextlib.contextmanager
def connected_client(export: Path, port: int = 0) -> Iterator[WireGuardGo]:
    text = WG_QUICK_KEYS.sub("", export.read_text())
    with WireGuardGo(_CurrentNamespace(), export.parent, export.stem) as client:
        client.load(text.replace("[Interface]\n", f"[Interface]\nListenPort = {port}\n"))
        call("ip", "address", "add", address_of(export), "dev", client.interface)
        call("ip", "link", "set", client.interface, "up")
        yield client


def can_ping(client: WireGuardGo, target: str) -> bool:
    """A handshake would prove nothing, since a node answers that of any key."""
    return " 1 received" in call("ping", "-c1", "-W0.5", "-I", client.interface, target, check=False)
