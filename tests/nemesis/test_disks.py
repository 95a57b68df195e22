"""A full disk rejects writes that need space and keeps its files; healing frees the space."""

from __future__ import annotations

import errno

import pytest

from kchaos.nemesis.disks import FullDisk
from kchaos.sim.world import World


def test_a_full_disk_rejects_writes() -> None:
    world = World()
    disk = world.add_host("a").disk
    disk.write("x", b"12345678")
    full = FullDisk(world, "a")
    assert disk.free_share() == 0.0
    for write in (lambda: disk.append("x", b"9"), lambda: disk.write("y", b"1")):
        with pytest.raises(OSError, match="no space") as caught:
            write()
        assert caught.value.errno == errno.ENOSPC
    disk.write("x", b"1234")  # shrinking a file needs no space
    assert disk.read("x") == b"1234"
    assert full.evidence() == {"share_taken": 1.0, "writes_failed": 2}
    full.undo()
    full.undo()
    disk.append("x", b"9")
    assert disk.free_share() == 1.0


def test_some_space_can_be_left_free() -> None:
    """If the disk has a capacity, free space is counted in bytes."""
    world = World()
    disk = world.add_host("a").disk
    disk.capacity_bytes = 100
    disk.write("x", b"0" * 20)
    full = FullDisk(world, "a", free=0.1)
    assert disk.free_share() == 0.1
    disk.append("x", b"0" * 10)
    with pytest.raises(OSError, match="no space"):
        disk.append("x", b"0")
    full.undo()
    assert disk.free_share() == 0.7


def test_two_faults_on_one_disk_are_undone_separately() -> None:
    world = World()
    disk = world.add_host("a").disk
    first, second = FullDisk(world, "a", 0.5), FullDisk(world, "a", 0.2)
    first.undo()
    assert disk.free_share() == 0.2
    second.undo()
    assert disk.free_share() == 1.0
