"""The marks of tests, and what pytest does by them: which run, in which order, and on what."""

import os
import re

import pytest

import node

MARKS = {
    "quick": "in the cross-section of scripts/test, which needs neither root nor many packages",
    "sanitize": "each change also runs it under the sanitizer",
    "nightly": "it computes too long for each change, and no promise relies on it alone",
    "solo": "it disturbs other tests, or they disturb it, so it runs after them",
    "libraries": "it must pass with every version of the libraries",
    "own_suite": "a suite of --release runs it, so the night's run with the slow tests does not",
    "release_only": "not for a sanitized program",
    "on_disk": "its nodes have the real disk and segments of the default size",
    "large_entries": "its nodes have segments of the default size, which also limits an entry",
    "no_key": "it needs plain secrets or has its own keys: POSTOFFICE_TEST_SECRETS_KEY adds none",
    "long": "it takes half a minute or more, so it starts first",
    "cluster": "it has several members; set by itself where a test or fixture names Cluster",
}

# The sanitized program goes the same ways in shorter tests.
release_only = pytest.mark.release_only("long")
slow = pytest.mark.skipif(
    "POSTOFFICE_SLOW" not in os.environ, reason="takes minutes: scripts/test --nightly"
)


def pytest_configure(config):
    for name, meaning in MARKS.items():
        config.addinivalue_line("markers", f"{name}: {meaning}")


def pytest_ignore_collect(collection_path, config):
    """A file without the wanted mark is not imported: this machine may lack what it imports."""
    wanted = re.fullmatch(r"(quick|sanitize|solo|libraries)( and not \w+)*", config.option.markexpr)
    if wanted and collection_path.match("test_*.py"):
        return f"mark.{wanted[1]}" not in collection_path.read_text() or None
    return None


def _fixtures(item):
    return [each[-1] for each in item._fixtureinfo.name2fixturedefs.values()]


def _has_cluster(item):
    functions = [item.function, *(each.func for each in _fixtures(item))]
    return "new_cluster" in item.fixturenames or any(
        "Cluster" in function.__code__.co_names for function in functions
    )


def _rank(item):
    return [not item.get_closest_marker(name) for name in ("long", "xdist_group", "cluster")]


def _interleave(items):
    """Clusters mostly wait, tests on disk queue for it, and the others compute. One kind after the
    other would first leave the processors idle, and then overload them."""
    # Over how much of the run each kind is spread. The slower ones must not come last.
    shares = {"long": 0, "xdist_group": 0, "cluster": 0.8, "on_disk": 0.9, None: 1}
    kinds = {kind: [] for kind in shares}
    for item in items:
        kind = next(each for each in shares if each is None or item.get_closest_marker(each))
        kinds[kind].append(item)
    places = {
        item: shares[kind] * number / len(tests)
        for kind, tests in kinds.items()
        for number, item in enumerate(tests)
    }
    items.sort(key=places.get)


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config, items):
    for item in items:
        if _has_cluster(item):
            item.add_marker("cluster")
        # Tests are handed out singly. Those that share a fixture stay together, so it starts once.
        shared = {each.argname for each in _fixtures(item) if each.scope == "module"}
        if shared := sorted(shared - {"authority"}):
            item.add_marker(pytest.mark.xdist_group("-".join([item.path.stem, *shared])))
    if hasattr(config, "workerinput"):
        items.sort(key=_rank)
        if not node.DEFAULTS:  # The default election timeout needs a calm machine.
            _interleave(items)
    if node.SANITIZED:
        left_out = [item for item in items if item.get_closest_marker("release_only")]
        config.hook.pytest_deselected(items=left_out)
        items[:] = [item for item in items if item not in left_out]


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    """In memory a sync takes no time, and a direct write needs no alignment. With default segments
    a new node writes 128 MiB."""
    real = node.DEFAULTS or item.get_closest_marker("on_disk")
    node.DATA = None if real else os.environ.get("POSTOFFICE_TEST_DATA")
    node.SEGMENT_BYTES = None if real or item.get_closest_marker("large_entries") else "4MiB"
    node.KEY_FILE = None if item.get_closest_marker("no_key") else node.KEY_FOR_ALL
