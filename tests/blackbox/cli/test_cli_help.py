"""--help, the manual page and the completions tell the same: all are compared
with what --help says, command by command."""

import os
import re
import shlex
import shutil
import subprocess
from functools import cache

import pytest

from marks import release_only
from node import BINARY, environment, run_program
from steps.process import settings
from terminal import run_on_terminal

pytestmark = release_only

FLAG = re.compile(r"^  (?:-(\w), |    )--([a-z0-9-]+)(?:=(\S+))?", re.MULTILINE)
COMMAND = re.compile(r"^  ([a-z-]+) ", re.MULTILINE)
COMMON = {"url", "token", "ca-file", "json"}


@cache
def help_of(*path):
    done = run_program(*path, "--help")
    assert done.returncode == 0, done
    assert not done.stderr
    return done.stdout


@cache
def children(*path):
    text = help_of(*path)
    return COMMAND.findall(text) if " COMMAND [OPTION...]" in text else []


@cache
def flags(*path):
    """{name: (letter, value)} of a command, as --help has them."""
    return {name: (letter, value) for letter, name, value in FLAG.findall(help_of(*path))}


def commands(*path):
    """Every path that leads to a command, and to a group."""
    yield path
    for child in children(*path):
        yield from commands(*path, child)


def leaves():
    return [path for path in commands() if not children(*path)]


def test_every_command_is_there():
    assert set(children()) >= {
        "serve", "status", "recover", "topic", "publisher", "send", "search", "tail",
        "replay", "cluster", "backup", "restore", "check", "token", "audit", "explain",
        "version",
    }
    assert len(leaves()) > 30


@pytest.mark.parametrize("arguments", [["version"], ["manual"], ["completion", "bash"]])
def test_output_that_is_lost_is_no_success(arguments):
    with open("/dev/full", "w") as full:
        done = subprocess.run(
            [BINARY, *arguments], stdout=full, stderr=subprocess.PIPE, text=True, check=False
        )
    assert done.returncode == 1
    assert "No space left" in done.stderr


def test_every_command_refuses_unknown_flags():
    for path in commands():
        done = run_program(*path, "--no-such-flag")
        assert done.returncode == 2, done
        assert "--no-such-flag" in done.stderr


def test_help_is_found_however_it_is_asked_for():
    for path in commands():
        wanted = help_of(*path)
        assert run_program(*path, "-h").stdout == wanted, path
        assert run_program("help", *path).stdout == wanted, path
        if children(*path):
            assert run_program(*path, "help").stdout == wanted, path
    assert run_program("publisher", "create", "--usage").stdout == (
        "Usage: postoffice publisher create --topic=NAME --target=URL [OPTION...]\n"
    )
    done = run_program("topic", "craete")
    assert (done.returncode, "postoffice topic --help" in done.stderr) == (2, True)


def test_every_command_has_examples_that_work():
    """They name the command, its arguments and flags as --help has them."""
    for path in leaves():
        examples = help_of(*path).split("\nExamples:\n")[1].splitlines()
        for example in examples:
            words = shlex.split(example.replace("<(", "").replace(")", "").split("|")[0])
            words = words[words.index("postoffice") + 1 :]
            assert tuple(words[: len(path)]) == path, example
            known = flags(*path)
            letters = {flag[0] for flag in known.values()}
            for word in words[len(path) :]:
                if word.startswith("--"):
                    assert word[2:].split("=")[0] in known, example
                elif re.fullmatch(r"-\w", word):
                    assert word[1:] in letters, example


def test_help_has_the_defaults_of_the_node(node):
    """What `publisher create --help' promises is what the API gives."""
    node.topic()
    made = node.post(
        "/api/publishers",
        {"topic": "orders", "target": "http://x.example/", "type": "http", "active": False},
    ).json()["data"]
    words = {"never": None, "no limit": None, "all": None, "30s": 30, "1h": 3600, "false": False}
    words["true if the URL looks like a credential"] = False
    text = " ".join(help_of("publisher", "create").split())
    told = dict(re.findall(r" --([a-z0-9-]+)=\S+ (?:(?! --).)*?\(default: ([^)]+)\)", text))
    told = {name: default for name, default in told.items() if name.replace("-", "_") in made}
    assert len(told) > 12
    for name, default in told.items():
        value = made[name.replace("-", "_")]
        assert str(words.get(default, default)) == str(value), name


def test_lines_of_help_fit():
    for path in leaves():
        for line in help_of(*path).split("\nExamples:")[0].splitlines():
            assert len(line) <= 80 or line.startswith("Usage: "), line
            assert "(null)" not in line


def test_help_of_serve_has_every_setting():
    assert set(settings(run_program("serve", "--print-config").stdout)) == (
        set(flags("serve")) - {"help"}
    )


# ---- The manual page ----


@cache
def manual():
    done = run_program("manual")
    assert done.returncode == 0
    return done.stdout


def flags_of_manual(text):
    """The same as flags(), of one section."""
    text = text.replace("\\-", "-")
    pattern = re.compile(r"^(?:\\fB-(\w)\\fR, )?\\fB--([a-z0-9-]+)\\fR(?:=\\fI(\S+)\\fR)?$", re.M)
    return {name: (letter, value) for letter, name, value in pattern.findall(text)}


def test_manual_has_every_flag():
    common = flags_of_manual(manual().split(".SH COMMON OPTIONS")[1].split(".SH")[0])
    assert set(common) == COMMON
    body = manual().split(".SH COMMANDS")[1].split(".SH EXIT")[0]
    sections = {}
    for section in body.split(".SS ")[1:]:
        title, rest = section.split("\n", 1)
        words = title.replace("\\-", "-").strip('"').split(" [OPTION...]")[0].split()
        found = flags_of_manual(rest)
        sections[tuple(words[1:])] = found | (common if "common options" in rest else {})
    assert set(sections) == set(leaves())
    for path, found in sections.items():
        wanted = {name: flag for name, flag in flags(*path).items() if name != "help"}
        assert found == wanted, path


def test_manual_is_sound():
    done = subprocess.run(
        ["mandoc", "-T", "lint", "-W", "warning"], input=manual(), text=True,
        capture_output=True, check=False,
    )
    # A date would differ between two builds of the same source.
    remarks = [line for line in done.stdout.splitlines() if "missing date" not in line]
    assert not remarks
    shown = subprocess.run(
        ["mandoc", "-T", "utf8"], input=manual(), text=True, capture_output=True, check=True
    ).stdout
    assert "postoffice publisher rotate-secret" in re.sub(".\b", "", shown)


# ---- Completions ----


@pytest.fixture(scope="module")
def scripts(tmp_path_factory):
    folder = tmp_path_factory.mktemp("completions")
    for shell in ("bash", "zsh", "fish"):
        done = run_program("completion", shell)
        assert done.returncode == 0
        (folder / shell).write_text(done.stdout)
        if shutil.which(shell):
            subprocess.run([shell, "-n", folder / shell], check=True)
    return folder


def bash_completes(scripts, line, folder=None, env=None):
    """What bash offers at the end of the line. It passes the word after the last = or space."""
    script = f"""
        compopt() {{ :; }}
        source {scripts}/bash
        COMP_LINE="postoffice $2" COMP_POINT=$((${{#2}} + 11))
        _postoffice "$1" "${{2##*[ =]}}"
        printf '%s\\n' "${{COMPREPLY[@]}}"
    """
    done = subprocess.run(
        ["bash", "-c", script, "bash", BINARY, line],
        capture_output=True, text=True, check=True, cwd=folder, env=env or environment(),
    )
    assert not done.stderr
    return set(done.stdout.splitlines()) - {""}


def test_the_candidates_are_those_of_the_help():
    for path in [(), ("publisher",), ("publisher", "create"), ("serve",), ("send",)]:
        typed = "\n".join([*path, "" if children(*path) else "-", ""])
        lines = run_program("completion", "candidates", stdin=typed).stdout.splitlines()
        wanted = children(*path) or [f"--{name}" for name in flags(*path)]
        assert [line.split("\t")[0] for line in lines] == wanted, path


def test_bash_completes_values(scripts, tmp_path):
    (tmp_path / "a file").touch()
    (tmp_path / "folder").mkdir()
    some = {"delivered", "dead", "discarded"}
    assert bash_completes(scripts, "search --state d") == some
    assert bash_completes(scripts, "search -s d") == some
    assert bash_completes(scripts, "search --all --state=d") == some
    assert bash_completes(scripts, "search --state=") > some
    assert bash_completes(scripts, "search --q --state --sta") == {"--state", "--status"}
    assert bash_completes(scripts, "search --key ") == set()
    assert bash_completes(scripts, "send --resume a", tmp_path) == {"a file"}
    assert bash_completes(scripts, "serve --data-dir=", tmp_path) == {"folder"}
    assert bash_completes(scripts, "backup fo", tmp_path) == {"folder"}
    assert bash_completes(scripts, "serve --target-policy s") == {"strict"}
    assert bash_completes(scripts, "pub") == {"publisher"}


def typed_in(shell, lines, folder):
    """A person types the lines, with tab keys, into an interactive shell."""
    env = {"PATH": f"{BINARY.parent}:{os.environ['PATH']}", "TERM": "dumb", "HOME": str(folder)}
    answer = "\n".join([f"cd {folder}", *lines, "exit 0"])
    flag = "-f" if shell == "zsh" else "--norc"
    code, text = run_on_terminal(flag, program=shell, answer=answer, env=env, columns=200)
    assert code == 0, text
    return text


@pytest.fixture(scope="module")
def named(shared):
    """A node with a topic and a publisher, and what is offered for them."""
    shared.topic("completed.topic-1")
    made = shared.publisher("http://x.example/a", topic="completed.topic-1", active=False)
    return shared, str(made["id"])


# What stands before the cursor, and what of the node belongs there.
NAMED = [
    ("topic show ", "topic"), ("topic delete compl", "topic"), ("send --topic ", "topic"),
    ("search -t comp", "topic"), ("publisher pause ", "publisher"),
    ("replay start ", "publisher"), ("explain 7 --publisher ", "publisher"),
    ("topic create ", None), ("message show ", None),
]  # fmt: skip


def test_bash_completes_what_the_node_has(scripts, named):
    node, publisher = named
    wanted = {"topic": "completed.topic-1", "publisher": publisher, None: None}
    for text, kind in NAMED:
        verb, rest = text.rsplit(" ", 1)
        at = {**environment(), "POSTOFFICE_URL": node.url}
        offers = [bash_completes(scripts, text, env=at)]
        if " -" not in text:
            offers.append(bash_completes(scripts, f"{verb} --url {node.url} {rest}"))
            offers.append(bash_completes(scripts, f"{verb} --url={node.url} {rest}"))
        for offered in offers:
            assert wanted[kind] in offered if kind else not offered, text


@pytest.mark.parametrize("shell", ["bash", "zsh"])
def test_the_tab_key_in_a_real_shell(scripts, named, tmp_path, shell):
    node, publisher = named
    shutil.copy(scripts / shell, tmp_path / "_postoffice")
    (tmp_path / "payload.json").write_text("7")
    load = f"fpath=({tmp_path} $fpath); autoload -Uz compinit; compinit -u -d dump"
    typed = [
        load if shell == "zsh" else "source ./_postoffice",
        f"postoffice top\tsh\t --url={node.url} completed.to\t",
        f"postoffice search --url {node.url} --state=dea\t --topic completed.to\t",
        f"postoffice publisher show --url {node.url} {publisher}\t",
        f"postoffice send --url {node.url} --js\t --topic=completed.to\t --file=payl\t",
    ]
    text = typed_in(shell, typed, tmp_path)
    assert re.search(r"^name +completed.topic-1$", text, re.M), text
    assert "no message matches" in text
    assert re.search(r"^topic +completed.topic-1$", text, re.M), text
    assert '"public_id"' in text


@pytest.mark.skipif(shutil.which("fish") is None, reason="fish is not installed")
def test_fish_completes(scripts, named, tmp_path):
    node, publisher = named

    def offered(line):
        done = subprocess.run(
            ["fish", "--no-config", "-c", f"source {scripts}/fish; complete -C $argv[1]", line],
            capture_output=True, text=True, check=True, cwd=tmp_path,
            env={**environment(), "PATH": f"{BINARY.parent}:{os.environ['PATH']}"},
        )  # fmt: skip
        assert not done.stderr, done
        return {each.split("\t")[0] for each in done.stdout.splitlines()}

    assert offered("postoffice topic ") == set(children("topic"))
    assert offered("postoffice send --") == {f"--{name}" for name in flags("send")}
    assert offered("postoffice search --state=dea") == {"--state=dead"}
    (tmp_path / "a-file").touch()
    assert offered("postoffice search --state d") == {"delivered", "dead", "discarded"}
    assert offered("postoffice send --topic x --file a") == {"a-file"}
    assert offered("postoffice send --file=a") == {"--file=a-file"}
    assert offered("postoffice backup a") == {"a-file"}
    assert "completed.topic-1" in offered(f"postoffice topic show --url {node.url} ")
    assert publisher in offered(f"postoffice explain 7 --url={node.url} --publisher ")


# ---- Installed ----


def test_install_puts_all_in_place(tmp_path):
    build = BINARY.parents[1] if BINARY.parent.name == "image" else BINARY.parent
    if not (build / "cmake_install.cmake").exists():
        pytest.skip(f"{build} is no build folder")
    subprocess.run(
        ["cmake", "--install", build, "--prefix", tmp_path], check=True, capture_output=True
    )
    share = tmp_path / "share"
    assert (share / "man/man1/postoffice.1").read_text() == manual()
    assert "_postoffice" in (share / "bash-completion/completions/postoffice").read_text()
    assert "__postoffice" in (share / "fish/vendor_completions.d/postoffice.fish").read_text()
    assert (share / "zsh/site-functions/_postoffice").read_text().startswith("#compdef")
    assert (tmp_path / "bin/postoffice").exists()
    assert sorted(os.listdir(share / "postoffice")) == ["alerts.yml", "postoffice.json"]
