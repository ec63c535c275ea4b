"""`scripts/check layers` on a small tree of black-box tests."""

import shutil
import subprocess

import pytest

from node import ROOT

pytestmark = pytest.mark.release_only("it tests scripts")

SOUND = {
    "conftest.py": "import node",
    "harness/node.py": "import json",
    "harness/steps/api.py": "from node import Node",
    "api/test_a.py": "from steps.api import send",
    "api/test_b.py": "import node, test_a",
}


@pytest.mark.parametrize(
    ("file", "text", "fault"),
    [
        ("cli/test_c.py", "import node", None),
        ("cli/test_c.py", "from test_a import send", "imports test_a"),
        ("cli/test_c.py", "def test():\n    import json, test_a", "imports test_a"),
        ("cli/test_c.py", "from api.test_a import send", "imports api"),
        ("cli/test_c.py", "from tests.blackbox.api import test_a", "imports tests"),
        ("harness/steps/cli.py", "import test_a", "imports test_a"),
        ("cli/test_a.py", "", "has the name of a file in api/"),
        ("test_c.py", "", "is not in the folder of a subject"),
    ],
)
def test_a_test_may_import_only_the_harness_and_its_folder(tmp_path, file, text, fault):
    shutil.copytree(ROOT / "scripts", tmp_path / "scripts")
    (tmp_path / "CMakeLists.txt").touch()
    for name, content in {**SOUND, file: text}.items():
        path = tmp_path / "tests/blackbox" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(content)
    done = subprocess.run([tmp_path / "scripts/check", "layers"], capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (1 if fault else 0, "")
    assert f"tests/blackbox/{file} {fault}" in done.stdout if fault else not done.stdout
