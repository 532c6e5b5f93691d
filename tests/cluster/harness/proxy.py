"""A proxy between nodes with tcp_transport that interrupts connections like a broken network.

Nothing arrives, nobody is told, and the bytes that are under way arrive late.
"""

import asyncio
import contextlib
import functools
import socket
import struct
import threading

from .addresses import Address

# The beginning of the first frame of a connection, up to the id of the sender. See docs/internals/formats.md.
HELLO = struct.Struct("<28xQ")
Link = tuple[int, Address]  # the id of the node that has connected, and the address of the other node


class Proxy:
    """Forwards from the TCP port of each key of `routes` to that of its value, for the duration of a `with` block."""

    def __init__(self, routes: dict[Address, Address]) -> None:
        self.seen: set[Link] = set()
        self._interrupted: set[Link] = set()
        self._listeners = {target: socket.create_server((front.host, front.tcp_port))
                           for front, target in routes.items()}
        self._stop = threading.Event()
        self._thread = threading.Thread(target=lambda: asyncio.run(self._serve()))

    def __enter__(self) -> "Proxy":
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self._thread.join()

    def interrupt(self, links: set[Link]) -> None:
        """Interrupts these connections, and repairs all others."""
        self._interrupted = links

    async def _serve(self) -> None:
        servers = [await asyncio.start_server(functools.partial(self._connect, target), sock=listener)
                   for target, listener in self._listeners.items()]
        await asyncio.to_thread(self._stop.wait)
        for server in servers:
            server.close()

    async def _connect(self, target: Address, from_client: asyncio.StreamReader,
                       to_client: asyncio.StreamWriter) -> None:
        with contextlib.suppress(OSError, EOFError, asyncio.CancelledError), contextlib.closing(to_client):
            hello = await from_client.readexactly(HELLO.size)
            link = (HELLO.unpack(hello)[0], target)
            self.seen.add(link)
            await self._pass(link)
            from_server, to_server = await asyncio.open_connection(target.host, target.tcp_port)
            to_server.write(hello)
            await asyncio.gather(self._forward(link, from_client, to_server),
                                 self._forward(link, from_server, to_client))

    async def _forward(self, link: Link, source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
        with contextlib.closing(sink):
            with contextlib.suppress(OSError):
                while data := await source.read(65536):
                    await self._pass(link)
                    sink.write(data)
                    await sink.drain()
            await self._pass(link)  # the end of a connection also arrives late

    async def _pass(self, link: Link) -> None:
        while link in self._interrupted:
            await asyncio.sleep(0.005)
