"""The Windows Memberlist of test_wine.py. It leaves when its input ends.

usage: guest_member.py SEED HEX_KEY PROTOCOL
"""
import sys

import ginnel
from support.polling import TIMEOUT, wait_for

seed, key, protocol = sys.argv[1:]
with ginnel.Memberlist("windows", "127.0.0.1:0", keys=[bytes.fromhex(key)], protocol=protocol) as member:
    assert member.join(seed, timeout=TIMEOUT) == 1
    member.metadata.put("answer", wait_for("the metadata", lambda: member.metadata.get("question")).data)
    member.send_reliable("linux", "reliable")
    member.send_best_effort("linux", "datagram")
    member.broadcast("broadcast")
    print("sent", flush=True)
    sys.stdin.read()
    member.leave(TIMEOUT)
