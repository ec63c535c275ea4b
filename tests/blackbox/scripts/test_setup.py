"""scripts/setup, scripts/sources and CMake on machines that lack something."""

import fcntl
import hashlib
import http.server
import os
import shutil
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import unquote

import pytest

from node import PATIENCE, ROOT, wait_until

RAFT = "raft_0.22.1.orig.tar.gz"
CODENAME = subprocess.run(
    ["sh", "-c", '. /etc/os-release && printf %s "$VERSION_CODENAME"'],
    capture_output=True, text=True, check=True,
).stdout  # fmt: skip


def run(*command, **variables):
    return subprocess.run(
        [str(word) for word in command],
        env={**os.environ, **{name: str(value) for name, value in variables.items()}},
        capture_output=True, text=True, timeout=PATIENCE, check=False,
    )  # fmt: skip


@pytest.fixture(scope="module")
def archives():
    """As the build has downloaded them."""
    return Path(run(ROOT / "scripts/sources").stdout.strip())


# ---- scripts/sources ----


class Mirror(http.server.ThreadingHTTPServer):
    """Plays Debian's pool under /debian, and the snapshot service under /file."""

    def __init__(self, archives):
        self.files, self.asked = {}, []
        for file in archives.iterdir():
            data = file.read_bytes()
            name = file.name.partition("_")[0]
            self.files[f"/debian/pool/main/{name[0]}/{name}/{file.name}"] = data
            self.files[f"/file/{hashlib.sha1(data).hexdigest()}"] = data
        super().__init__(("127.0.0.1", 0), Answer)
        self.url = f"http://127.0.0.1:{self.server_port}"

    def change(self, prefix, data):
        self.files.update({path: data for path in self.files if path.startswith(prefix)})


class Answer(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.asked.append(self.path)
        data = self.server.files.get(unquote(self.path))
        self.send_response(404 if data is None else 200)
        self.send_header("content-length", str(len(data or b"")))
        self.end_headers()
        self.wfile.write(data or b"")

    def log_message(self, *_):
        pass


@pytest.fixture
def mirror(archives):
    with Mirror(archives) as made:
        threading.Thread(target=made.serve_forever, args=(0.01,), daemon=True).start()
        yield made
        made.shutdown()


@pytest.fixture
def get(mirror, tmp_path):
    """Runs scripts/sources on a machine whose apt knows that mirror alone."""
    (tmp_path / "apt.conf").write_text(f'Dir::Etc "{tmp_path}";\n')

    def call(*arguments, address=f"{mirror.url}/debian"):
        (tmp_path / "sources.list").write_text(f"deb {address} {CODENAME} main\n")
        return run(
            ROOT / "scripts/sources", *arguments, APT_CONFIG=tmp_path / "apt.conf",
            POSTOFFICE_SOURCES=tmp_path / "my archives", POSTOFFICE_SNAPSHOT=mirror.url,
            no_proxy="*", http_proxy="",
        )  # fmt: skip

    return call


def test_sources_come_once_from_the_machines_mirror(get, mirror, tmp_path):
    assert get().returncode == 0
    assert [path.split("/")[1] for path in mirror.asked] == ["debian"] * 3
    assert get(tmp_path / "my build").returncode == 0
    assert len(mirror.asked) == 3
    patched = (tmp_path / "my build/h2o/include/h2o/http2_internal.h").read_text()
    assert "H2O_HTTP2_DEFAULT_OUTBUF_SOFT_MAX_SIZE" in patched


def test_a_list_of_mirrors_is_followed(get, mirror, tmp_path):
    """As in Debian's images for clouds."""
    (tmp_path / "mirrors").write_text(f"{mirror.url}/debian\n")
    assert get(address=f"mirror+file://{tmp_path}/mirrors").returncode == 0
    assert [path.split("/")[1] for path in mirror.asked] == ["debian"] * 3


@pytest.mark.parametrize("data", [None, b"something else"])
def test_the_snapshot_service_has_what_the_mirror_lacks(get, mirror, archives, tmp_path, data):
    mirror.change("/debian", data)
    assert get().returncode == 0
    assert (tmp_path / "my archives" / RAFT).read_bytes() == (archives / RAFT).read_bytes()


@pytest.mark.parametrize("data", [None, b"something else"])
def test_a_failed_download_says_what_to_do_and_leaves_nothing(get, mirror, tmp_path, data):
    mirror.change("/", data)
    done = get()
    assert done.returncode == 1
    assert f"sources.tar into {tmp_path}/my archives" in done.stderr
    assert list((tmp_path / "my archives").iterdir()) == []


def test_a_damaged_archive_is_downloaded_again(get, mirror, archives, tmp_path):
    shutil.copytree(archives, tmp_path / "my archives")
    (tmp_path / "my archives" / RAFT).write_bytes(b"half")
    assert get().returncode == 0
    assert mirror.asked == [f"/debian/pool/main/r/raft/{RAFT}"]


# ---- scripts/setup and CMake ----

PROGRAMS = """bash sh dirname sort id uname env cp sha256sum cc ar make cmake pkg-config patch tar
gzip xz curl""".split()


class Machine:
    """Has the programs of a build, all libraries but LMDB, and no package manager."""

    def __init__(self, folder):
        self.folder = folder
        for name in PROGRAMS:
            (folder / name).symlink_to(shutil.which(name))
        for place in run("pkg-config", "--variable=pc_path", "pkg-config").stdout.split(":"):
            for file in Path(place.strip()).glob("*.pc"):
                shutil.copy(file, folder)
        (folder / "lmdb.pc").rename(folder / "lmdb.absent")

    def program(self, name, text):
        (self.folder / name).unlink(missing_ok=True)
        (self.folder / name).write_text(f"#!/bin/sh\n{text}\n")
        (self.folder / name).chmod(0o755)

    def manager(self, name):
        """One that notes its arguments, and installs LMDB."""
        self.program("id", "echo 0")
        self.program("rpm", "true")
        self.program("dpkg-query", "printf installed")
        here = self.folder
        self.program(name, f'echo "$*" >>{here}/calls; cp -v {here}/lmdb.absent {here}/lmdb.pc')

    def setup(self):
        return run(ROOT / "scripts/setup", PATH=self.folder, PKG_CONFIG_LIBDIR=self.folder,
                   PKG_CONFIG_PATH="", POSTOFFICE_SNAPSHOT="")  # fmt: skip

    def configure(self):
        return run("cmake", "-S", ROOT, "-B", self.folder / "build",
                   PKG_CONFIG_LIBDIR=self.folder, PKG_CONFIG_PATH="")  # fmt: skip


@pytest.fixture
def lacking(tmp_path):
    return Machine(tmp_path)


@pytest.mark.parametrize("manager, package", [("apt-get", "liblmdb-dev"), ("dnf", "lmdb-devel")])
def test_only_what_is_missing_is_installed(lacking, manager, package):
    lacking.manager(manager)
    assert lacking.setup().stderr == f"setup: installing {package}\n"
    calls = (lacking.folder / "calls").read_text()
    assert calls.split()[-1] == package
    assert lacking.setup().returncode == 0
    assert (lacking.folder / "calls").read_text() == calls


def test_the_output_of_a_failed_installation_is_shown(lacking):
    lacking.manager("apt-get")
    lacking.program("apt-get", "echo the disk is full; exit 100")
    done = lacking.setup()
    assert done.returncode == 1
    assert "the disk is full\nsetup: cannot install liblmdb-dev" in done.stderr


def use_real_apt(machine):
    """In a root of its own, where LMDB counts as installed. Returns that root."""
    here, root = machine.folder, machine.folder / "root"
    for name in ("etc/apt", "var/lib/dpkg", "var/lib/apt/lists", "var/cache/apt/archives"):
        (root / name).mkdir(parents=True)
    (root / "var/lib/dpkg/status").write_text(
        "Package: liblmdb-dev\nStatus: install ok installed\nVersion: 1\nArchitecture: all\n"
    )
    (root / "apt.conf").write_text(f'Dir "{root}";\n')
    machine.manager("apt-get")
    machine.program(
        "apt-get",
        f'APT_CONFIG={root}/apt.conf PATH=/usr/bin apt-get "$@" || exit\n'
        f'case "$*" in *install*) cp {here}/lmdb.absent {here}/lmdb.pc; esac',
    )
    return root


@pytest.mark.parametrize("lock", ["apt/lists/lock", "dpkg/lock-frontend", "dpkg/lock"])
def test_setup_waits_for_a_lock_of_apt_and_says_so_once(lacking, lock):
    path, pauses = use_real_apt(lacking) / "var/lib" / lock, lacking.folder / "pauses"
    pauses.touch()
    lacking.program("sleep", f"echo >>{pauses}; {shutil.which('sleep')} 0.1")
    with ThreadPoolExecutor() as pool, path.open("w") as held:
        fcntl.lockf(held, fcntl.LOCK_EX)
        setup = pool.submit(lacking.setup)
        wait_until(lambda: setup.done() or len(pauses.read_text()) >= 2, "it has tried twice")
    done = setup.result()
    assert done.returncode == 0, done.stderr
    _, waiting = done.stderr.splitlines()
    assert waiting.startswith("setup: waiting") and f"process {os.getpid()}" in waiting


def test_setup_gives_up_on_a_lock_that_stays(lacking):
    lacking.manager("apt-get")
    lacking.program("apt-get", "echo E: Could not get lock /var/lib/dpkg/lock; exit 100")
    lacking.program("sleep", "true")
    done = lacking.setup()
    assert done.returncode == 1 and "apt is still in use: Could not get lock" in done.stderr


def test_without_a_package_manager_it_is_named_and_installing_helps(lacking):
    done = lacking.setup()
    assert done.returncode == 1 and done.stderr.endswith("again: lmdb (library)\n")
    (lacking.folder / "lmdb.absent").rename(lacking.folder / "lmdb.pc")
    assert lacking.setup().returncode == 0


def test_a_user_without_sudo_is_told_what_root_must_do(lacking):
    lacking.manager("apt-get")
    lacking.program("id", "echo 1000")
    done = lacking.setup()
    assert done.returncode == 1 and "As root, run: scripts/setup build" in done.stderr


@pytest.mark.parametrize(
    "name, says, told",
    [
        ("cc", "cc (Debian 12.2.0-14+deb12u1) 12.2.0", "cc 16 or later, and has found 12.2."),
        ("cc", "cc (GCC) 9.5.0", "cc 16 or later, and has found 9.5."),
        ("cmake", "cmake version 4.3.9", "cmake 4.4 or later, and has found 4.3."),
        ("cmake", None, "cmake 4.4 or later, and has found none."),
    ],
)
def test_an_old_or_missing_tool_is_named_before_anything_is_installed(lacking, name, says, told):
    lacking.manager("apt-get")
    lacking.program(name, f"echo '{says}'" if says else "exit 127")
    done = lacking.setup()
    assert done.returncode == 1 and told in done.stderr and "scripts/toolchain" in done.stderr
    assert not (lacking.folder / "calls").exists()


def test_a_later_cmake_is_accepted(lacking):
    lacking.manager("apt-get")
    lacking.program("cmake", "echo cmake version 4.10.0")
    assert lacking.setup().returncode == 0


def test_a_mac_is_sent_to_the_container(lacking):
    lacking.program("uname", "echo Darwin")
    done = lacking.setup()
    assert done.returncode == 1 and "docker compose up" in done.stderr


def test_cmake_refuses_lmdb_1_until_it_is_replaced(lacking):
    (lacking.folder / "lmdb.pc").write_text("Name: lmdb\nDescription: new\nVersion: 1.0.0\n")
    done = lacking.configure()
    assert done.returncode == 1
    assert "1.0 cannot read the files of 0.9" in " ".join(done.stderr.split())
    (lacking.folder / "lmdb.absent").rename(lacking.folder / "lmdb.pc")
    assert lacking.configure().returncode == 0
    assert "-Werror" not in (lacking.folder / "build/compile_commands.json").read_text()


# ---- The build of scripts/run ----


@pytest.fixture(params=["Unix Makefiles", "Ninja"])
def build(tmp_path, request):
    """Runs scripts/run on a project that has this one source, up to the start of its nodes."""
    (tmp_path / "scripts").mkdir()
    shutil.copy(ROOT / "scripts/run", tmp_path / "scripts")
    (tmp_path / "scripts/setup").symlink_to(shutil.which("true"))
    (tmp_path / "CMakeLists.txt").write_text(
        "cmake_minimum_required(VERSION 4.4)\nproject(p C)\nadd_executable(postoffice main.c)\n"
    )

    def call(source):
        (tmp_path / "main.c").write_text(source)
        return run(tmp_path / "scripts/run", "--nodes=3", "--", "--node-id=1",
                   POSTOFFICE_BINARY="", CMAKE_GENERATOR=request.param)  # fmt: skip

    return call


def test_a_build_prints_one_line_and_all_of_them_if_it_fails(build):
    done = build("int main(void) { return undeclared; }")
    assert done.returncode == 1
    assert "Configuring done" in done.stderr and "return undeclared" in done.stderr
    assert done.stderr.endswith("cannot build build/postoffice: see above, or build/run.log.\n")
    done = build("int main(void) { return 0; }")
    assert done.stdout.replace(" 50%", "") == "run: building build/postoffice: 100%\n"
    assert done.stderr == "run: --node-id cannot be the same on several nodes.\n"


def test_a_folder_with_link_time_optimization_is_built_without(build, tmp_path):
    """0.5.0 has left such folders."""
    cache = tmp_path / "build/CMakeCache.txt"
    cache.parent.mkdir()
    cache.write_text("POSTOFFICE_LTO:BOOL=ON\n")
    build("int main(void) { return 0; }")
    (line,) = (each for each in cache.read_text().splitlines() if "POSTOFFICE_LTO" in each)
    assert line.endswith("=OFF")
