"""Network namespaces, in which copies of a controller can listen on the same ports (network_namespaces(7))."""

from __future__ import annotations

import ctypes
import errno
import os
import socket
import struct
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TypeVar

T = TypeVar("T")
_NEW_USER, _NEW_NET = 0x10000000, 0x40000000
_SET_FLAGS, _UP_AND_RUNNING = 0x8914, 0x41


def enter_own_network() -> None:
    """Move this thread, and what it starts, to a network that has only loopback. Raises OSError.

    A user without the right to do so gets it in a user namespace, for which the process must have only one thread.
    """
    if sys.platform != "linux":
        raise OSError(errno.ENOSYS, "only Linux has network namespaces")
    import fcntl

    user, group = os.geteuid(), os.getegid()
    try:
        _unshare(_NEW_NET)
    except PermissionError:
        _unshare(_NEW_USER | _NEW_NET)
        for file, text in (("setgroups", "deny"), ("uid_map", f"{user} {user} 1"), ("gid_map", f"{group} {group} 1")):
            Path("/proc/self", file).write_text(text, encoding="ascii")
    with socket.socket() as any_socket:
        fcntl.ioctl(any_socket, _SET_FLAGS, struct.pack("16sH22x", b"lo", _UP_AND_RUNNING))


def in_another_network(function: Callable[[], T]) -> T:
    """Call a function in a new network. The sockets and processes that it makes stay there. Raises OSError."""

    def there() -> T:
        enter_own_network()
        return function()

    with ThreadPoolExecutor(1) as thread:
        return thread.submit(there).result()


def _unshare(flags: int) -> None:
    if ctypes.CDLL(None, use_errno=True).unshare(flags):  # os.unshare comes with Python 3.12
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))
