#!/usr/bin/env python3
"""Request and reply. The Python version of request.cc.

usage: request.py NAME                    serve requests ("3 4" returns "7") until stdin is closed
       request.py NAME PEER NUMBER…       send a request and print the reply
"""
import sys

import ginnel


def add(request):
    try:
        return str(sum(int(number) for number in request.text.split()))
    except ValueError:
        raise ginnel.ApplicationError(1, "expected integers") from None


def main(name, peer=None, *numbers):
    with ginnel.Node.join(ginnel.token_from_env(), name) as node:
        if peer:
            print(node.request(peer, "sum", " ".join(numbers), timeout=20).text)
            return
        node.on_request("sum", add)
        print("ready", flush=True)
        sys.stdin.read()


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    try:
        main(*sys.argv[1:])
    except ginnel.GinnelError as error:
        sys.exit(f"request: {error}")
