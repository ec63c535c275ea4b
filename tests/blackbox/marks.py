"""Marks of tests that do not run each time."""

import os

import pytest

# The sanitized program goes the same ways in shorter tests.
release_only = pytest.mark.release_only("long")
slow = pytest.mark.skipif(
    "POSTOFFICE_SLOW" not in os.environ, reason="takes minutes: scripts/test --slow"
)
