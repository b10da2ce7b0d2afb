"""gRPC on HTTP/2, for threads and for asyncio.

Each client has one thread, its `Reactor`, which owns all sockets and all state of the protocol. Other threads only put
work into its queue, and wait for a `Future`. They hold no lock meanwhile, so a signal handler, `KeyboardInterrupt` or
the garbage collector can interrupt them anywhere.
"""
