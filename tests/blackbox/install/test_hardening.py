"""An ordinary build is hardened. test_release.py checks the programs of a release."""

import pytest

from elf import assert_compiled_with_protection, assert_hardened
from node import BINARY


@pytest.mark.release_only("the sanitizers replace _FORTIFY_SOURCE")
def test_the_program_is_hardened():
    assert_hardened(BINARY)
    assert_compiled_with_protection(BINARY)
