"""Loopback addresses and ports that no other test uses."""

import errno
import socket
from dataclasses import dataclass

MAX_NODES = 19
BLOCKS = 49
# All ports are below the ephemeral range, so no outgoing connection takes the port of a node that is restarting.
FIRST_PORT = 20000


@dataclass(frozen=True)
class Address:
    host: str
    client_port: int
    raft_offset: int = 1000  # the default of the kvserver

    @property
    def raft_port(self) -> int:
        return self.client_port + self.raft_offset

    @property
    def tcp_port(self) -> int:
        return self.raft_port + 1000


class AddressBlock:
    """The hosts 127.0.BLOCK.1 and up, with their ports.

    A bound socket reserves the block against other test processes. The kernel releases it however the test ends.
    """

    def __init__(self) -> None:
        for self._block in range(1, BLOCKS + 1):
            reservation = _bind(f"127.0.{self._block}.254", FIRST_PORT)
            if reservation is None:
                continue
            if all(_is_free(self.address(number)) for number in range(1, MAX_NODES + 1)):
                self._reservation = reservation
                return
            reservation.close()
        raise RuntimeError(f"all {BLOCKS} blocks of loopback addresses are in use")

    def address(self, number: int) -> Address:
        if not 1 <= number <= MAX_NODES:
            raise ValueError(f"a cluster has the addresses 1 to {MAX_NODES}, not {number}")
        return Address(f"127.0.{self._block}.{number}", FIRST_PORT + self._block * (MAX_NODES + 1) + number)

    def release(self) -> None:
        self._reservation.close()


def _is_free(address: Address) -> bool:
    for port in (address.client_port, address.raft_port, address.tcp_port):
        probe = _bind(address.host, port, ignore_time_wait=True)
        if probe is None:
            return False
        probe.close()
    return True


def _bind(host: str, port: int, *, ignore_time_wait: bool = False) -> socket.socket | None:
    bound = socket.socket()
    bound.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, int(ignore_time_wait))
    try:
        bound.bind((host, port))
    except OSError as error:
        bound.close()
        if error.errno != errno.EADDRINUSE:
            raise
        return None
    return bound
