#!/bin/bash
# The steps that the suites of scripts/test are made of. Each leaves its output and its result in
# the folder $logs, which sum_up.py reads.

begin() { # $1: what scripts/setup installs
    local cache=${XDG_CACHE_HOME:-$HOME/.cache}/postoffice
    logs=${POSTOFFICE_RESULTS:-$(mktemp -d /tmp/postoffice-test.XXXXXX)}
    touch -a "$logs/began"
    scripts/setup "$1" || exit 1
    [ ! -f "$cache/installed.json" ] ||
        export POSTOFFICE_NODE_MODULES=${POSTOFFICE_NODE_MODULES:-$cache/node_modules}
}

# Runs a command, and shows its output only if it fails. It may write its results to $report.xml or
# $report.tap. Exit code 77 means that it skipped itself, for the reason in its last line.
# $1: step (counts as one test) or tests (those of its report count), $2: its name.
run() {
    local kind=$1 name=$2 report code TIMEFORMAT='%0R %0U %0S' wall user system
    shift 2
    report=$(mktemp "$logs/${name//[^a-zA-Z0-9]/-}.XXX")
    # It has failed, should this shell be killed meanwhile.
    printf '%s\n' "$kind" 1 "$name" >"$report.result"
    { time ("$@" >"$report" 2>&1); } 2>"$report.time"
    code=$?
    # Of a crash the shell tells first.
    read -r wall user system < <(tail -n 1 "$report.time")
    printf '%s\n' "$kind" "$code" "$name" >"$report.result"
    case "$code" in
    0) echo "ok      $name ($wall s, $((user + system)) s of processor)" ;;
    77) echo "skipped $name: $(tail -n 1 "$report")" ;;
    *)
        grep -vE ' info  http: |^ *Start +[0-9]+: |Test +#[0-9]+: .* Passed ' "$report" | tail -n 200
        echo "FAILED  $name ($wall s), whole output in $report"
        ;;
    esac
    return "$code"
}

step() { run step "$@"; }
tests() { run tests "$@"; }

build() { # $1: the preset, then the targets; none: all
    local preset=$1
    shift
    mkdir -p "build-$preset"
    # Two lanes may want the same folder.
    {
        flock 9 && { [ -f "build-$preset/build.ninja" ] || cmake --preset "$preset"; } &&
            cmake --build --preset "$preset" -j "$(nproc)" ${1:+--target "$@"}
    } 9>"build-$preset/lock"
}

run_ctest() { # $1: the preset, then which tests
    ctest --test-dir "build-$1" --output-on-failure --no-tests=error -j "$(nproc)" \
        --test-output-size-passed 1000000 --output-junit "$report.xml" "${@:2}"
}

unit_tests() { run_ctest "$1" -LE simulation; }
simulation_tests() { run_ctest release -L simulation -j 1; }

seeds() { # $1: the preset
    ASAN_OPTIONS=malloc_context_size=5:quarantine_size_mb=8 \
        "build-$1/tests/sim" --seeds 40 --jobs "$(nproc)" | tee "build-$1/seeds"
}

# The line that sums up the traces must not depend on the build.
same_traces() {
    { [ build-release/seeds -nt build-release/tests/sim ] || seeds release; } && seeds asan &&
        grep ^traces build-release/seeds >"$report.traces" &&
        grep ^traces build-asan/seeds | diff "$report.traces" -
}

# These tests wait more than they compute, so several run for each two processors.
black_box() { # $1: the build's folder is build-$1, $2: how many, then arguments of pytest
    local sanitized=0 workers=$(($2 * (($(nproc) + 1) / 2)))
    if [[ "$1" == ?san ]]; then
        sanitized=1
        # Each new node writes 128 MiB of log files. On a disk that doubles the time, and stalls the
        # other nodes for seconds. Tests on release, and those with the mark on_disk, have the disk.
        (($(df -BG --output=avail /dev/shm | tr -dc 0-9) < 4 * workers)) ||
            local -x POSTOFFICE_TEST_DATA=${POSTOFFICE_TEST_DATA:-/dev/shm}
    fi
    POSTOFFICE_BINARY=$PWD/build-$1/postoffice POSTOFFICE_SANITIZED=$sanitized \
        /usr/bin/python3 -m pytest -q -rfE -n "$((workers < 16 ? workers : 16))" --dist loadfile \
        -p no:cacheprovider --durations=5 --junitxml="$report.xml" "${@:3}"
}

# Chromium aborts all its requests when any address of its machine comes or goes, as in the
# black-box tests that lay a network. So it gets a network of its own. That needs root, as those
# tests do.
node_tests() {
    local alone=(unshare --net sh -c 'ip link set lo up && exec "$@"' sh)
    "${alone[@]}" true 2>/dev/null || alone=()
    POSTOFFICE_BINARY=$PWD/build-release/postoffice "${alone[@]}" \
        node --test --test-reporter=spec --test-reporter-destination=stdout \
        --test-reporter=tap --test-reporter-destination="$report.tap" "$@"
}
