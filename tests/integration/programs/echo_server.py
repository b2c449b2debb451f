"""Echoes on ports 80 and 81 until its input ends. Arguments: the descriptor limit, and those of `Node.join()`."""
import resource
import selectors
import sys

import ginnel

resource.setrlimit(resource.RLIMIT_NOFILE, (int(sys.argv[1]),) * 2)
with ginnel.Node.join(*sys.argv[2:], linger=0) as node, selectors.DefaultSelector() as selector:
    listeners = [node.listen(80), node.listen(81)]
    for source in [sys.stdin, *listeners]:
        selector.register(source, selectors.EVENT_READ)
    node.wait_online(60)
    print("ready", flush=True)
    while True:
        for key, _ in selector.select():
            source = key.fileobj
            if source is sys.stdin:
                sys.exit()
            if source in listeners:
                selector.register(source.accept()[0], selectors.EVENT_READ)
            elif data := source.recv(1 << 16):
                source.sendall(data)
            else:
                selector.unregister(source)
                source.close()
