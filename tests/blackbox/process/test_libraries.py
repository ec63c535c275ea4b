"""Other versions of libraries on a node's machine."""

from pathlib import Path


def test_no_other_libraft_is_loaded(node):
    """The shared library's name covers versions that lose entries."""
    maps = Path(f"/proc/{node.process.pid}/maps").read_text()
    assert "libuv" in maps
    assert "libraft" not in maps
