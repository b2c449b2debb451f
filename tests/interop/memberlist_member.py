"""A member on ginnel.Memberlist, controlled by test_memberlist.py, which describes the interface."""
import json
import os
import sys
import time

import ginnel

options = json.loads(sys.argv[1])


def emit(*fields):
    os.write(sys.stdout.fileno(), json.dumps(fields).encode() + b"\n")


class Hooks(ginnel.Delegate):
    def on_join(self, member):
        emit("join", member.name)

    def on_leave(self, member):
        emit("leave", member.name)

    def on_update(self, member):
        emit("update", member.name, member.meta.decode())

    def on_message(self, data):
        time.sleep(options.get("delay", 0))
        emit("message", data.decode(errors="replace"))

    def accept_merge(self, members):
        return all(member.name != options.get("reject") for member in members)

    def local_state(self, join):
        return options.get("state", "")

    def merge_remote_state(self, data, join):
        emit("state", data.decode(errors="replace"), join)


with ginnel.Memberlist(options["name"], options["host"], delegate=Hooks(), insecure=True,
                       keys=[options["key"].encode()] if "key" in options else [],
                       tuning={"probe_interval": 0.5, "probe_timeout": 0.25, "reconnect_interval": 0.2}) as local:
    emit("result", None)
    for line in sys.stdin:
        name, *args = json.loads(line)
        try:
            result = getattr(local, name)(*args)
            emit("result", {member.name: member.meta.decode() for member in result} if name == "members" else result)
        except ginnel.GinnelError as error:
            emit("error", str(error))
