#!/bin/bash
# The steps that the suites of scripts/test are made of. Each leaves its output and its result in
# the folder $logs, which results.py reads.

failed_list=.cache/failed-tests # The commands of --failed.

begin() { # $1: what scripts/setup installs
    local cache=${XDG_CACHE_HOME:-$HOME/.cache}/postoffice
    logs=${POSTOFFICE_RESULTS:-$(mktemp -d /tmp/postoffice-test.XXXXXX)}
    touch -a "$logs/began"
    scripts/setup "$1" || exit 1
    [ ! -f "$cache/installed.json" ] ||
        export POSTOFFICE_NODE_MODULES=${POSTOFFICE_NODE_MODULES:-$cache/node_modules}
    [ -n "${POSTOFFICE_TEST_DEFAULTS:-}${POSTOFFICE_TEST_DATA:-}" ] || data_in_memory
}

# On a disk, the syncs of one node stall the others for seconds.
data_in_memory() {
    if [ -w /dev/shm ] && (($(df -BG --output=avail /dev/shm | tr -dc 0-9) >= 6)); then
        export POSTOFFICE_TEST_DATA=/dev/shm
    else
        echo "note    /dev/shm has less than 6 GiB free, so nodes use the disk, which is slower"
    fi
}

sum_up() { /usr/bin/python3 -B scripts/test-tools/sum_up.py "$logs" "$1"; }

end() {
    # Shaking is there to find flaky tests.
    [ -n "${POSTOFFICE_SHAKE:-}" ] || eval "$(sum_up --reruns)"
    sum_up "$failed_list"
}

begin_rerun() { # $1: the folder of its results, $2: the test
    logs=$1
    echo "rerun   $2"
    mkdir "$logs"
}

# Notes what is needed to run tests of this step again.
remember() { # $1: the function that runs them, $2: its build or files
    printf '%s\n' "$@" >"$report.runner"
    # Not all of them: a person's own may hold a token.
    # shellcheck disable=SC2153 # No misspelling.
    declare -p TSAN_OPTIONS POSTOFFICE_{ARM64,SEED,SHAKE,SLOW,TEST_DEFAULTS,TEST_DATA} \
        POSTOFFICE_{IMAGE_LIBRARIES,KUBERNETES_TOOLS,MANIFESTS,PRESSED,RELEASE,RELEASED} \
        POSTOFFICE_TEST_SECRETS_KEY \
        >"$report.variables" 2>/dev/null
}

# Runs a command, and shows its output only if it fails. It may write its results to $report.xml or
# $report.tap. Exit code 77 means that it skipped itself, for the reason in its last line.
# $1: step (counts as one test) or tests (those of its report count), $2: its name.
run() {
    local kind=$1 name=$2 report code TIMEFORMAT='%0R %0U %0S' wall user system
    shift 2
    report=${name//[^a-zA-Z0-9]/-}
    report=$(mktemp "$logs/${report:0:80}.XXX")
    printf '%q ' "$kind" "$name" "$@" >"$report.command"
    remember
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
        grep -avE ' info  http: |^ *Start +[0-9]+: |Test +#[0-9]+: .* Passed ' "$report" | tail -n 500
        echo "FAILED  $name ($wall s), whole output in $report"
        ;;
    esac
    return "$code"
}

step() { run step "$@"; }
tests() { run tests "$@"; }

# Only the gate makes warnings errors, because other compilers and libraries have other warnings.
# The folder keeps that setting, since each change of it compiles everything again.
configure() { # $1: the preset
    local strict=CMAKE_COMPILE_WARNING_AS_ERROR
    if [ -n "${POSTOFFICE_WERROR:-}" ] && ! grep -qsx "$strict:.*=ON" "build-$1/CMakeCache.txt"; then
        cmake --preset "$1" "-D$strict=ON"
    else
        [ "build-$1/build.ninja" -nt CMakePresets.json ] || cmake --preset "$1"
    fi
}

build() { # $1: the preset, then the targets; none: all
    local preset=$1
    shift
    mkdir -p "build-$preset"
    # Two runs may want the same folder.
    {
        flock 9 && configure "$preset" &&
            cmake --build "build-$preset" -j "$(nproc)" ${1:+--target "$@"}
    } 9>"build-$preset/lock"
}

rebuild() { # $@: as for remember
    case "$1" in
    unit_tests) step "build $2" build "$2" ;;
    black_box) step "build $2" build "$2" postoffice ;;
    node_tests) step "build release" build release postoffice ;;
    esac || { touch "$logs/unbuilt" && return 1; }
}

# Tests with real clocks wait more than they compute, so several run for each two processors.
jobs_for() { # $1: how many
    local jobs=$(($1 * (($(nproc) + 1) / 2))) most=${POSTOFFICE_JOBS:-16}
    echo $((jobs < most ? jobs : most))
}

shaken() { ${POSTOFFICE_SHAKE:+/usr/bin/python3 scripts/test-tools/shake.py} "$@"; }

unit_tests() { # $1: the preset, $2: as for jobs_for, then arguments of ctest
    remember unit_tests "$1"
    local -x ASAN_OPTIONS=${ASAN_OPTIONS:-malloc_context_size=8:quarantine_size_mb=32}
    shaken ctest --test-dir "build-$1" --output-on-failure --no-tests=error -j "$(jobs_for "$2")" \
        --test-output-size-passed 1000000 --test-output-size-failed 10000000 \
        --output-junit "$report.xml" "${@:3}"
}

# The laws of delivery keep their usual seeds, because the suite's seed would be their only one.
all_unit_tests() { # $1: the preset, $2: as for jobs_for
    tests "unit tests on $1" unit_tests "$1" "$2" -LE simulation -E '^delivery/'
    (unset POSTOFFICE_SEED && tests "unit tests of delivery on $1" unit_tests "$1" "$2" -R '^delivery/')
}

simulate() { # $1: the preset, then arguments of the simulation
    build "$1" sim >&2 && ASAN_OPTIONS=malloc_context_size=5:quarantine_size_mb=8 \
        "build-$1/tests/sim" --jobs "$(nproc)" "${@:2}"
}

# The line that sums up the traces must not depend on the build.
same_traces() {
    local preset
    for preset in release asan; do
        simulate "$preset" --seeds 40 | tee "$report.$preset" || return
    done
    grep -xF "$(grep ^traces "$report.release" || echo none)" "$report.asan"
}

# Leaves the compiled tests behind, so that not each worker compiles them.
collect_black_box() { # $@: arguments of pytest
    env -u PYTHONDONTWRITEBYTECODE /usr/bin/python3 -m pytest --co -qq -p no:cacheprovider "$@"
}

black_box() { # $1: the build's folder is build-$1, $2: as for jobs_for, then arguments of pytest
    local sanitized=0 program=$PWD/build-$1/postoffice
    [[ "$1" != ?san ]] || sanitized=1
    remember black_box "$1"
    if [ -n "${POSTOFFICE_IMAGE_LIBRARIES:-}" ]; then
        program=$PWD/build-$1/image/postoffice
        scripts/with-image-libraries "build-$1/postoffice" "$program" || return
    fi
    unset PYTHONDONTWRITEBYTECODE
    (($(jobs_for "$2") < 3)) || collect_black_box "${@:3}" >/dev/null
    POSTOFFICE_BINARY=$program POSTOFFICE_SANITIZED=$sanitized \
        shaken /usr/bin/python3 -m pytest -q -rfE --tb=short -n "$(jobs_for "$2")" --dist loadgroup \
        --rootdir=. -p no:cacheprovider --strict-markers --durations=5 --junitxml="$report.xml" "${@:3}"
}

# The image ships the libraries of Debian 13, and the archive those of Debian 12.
as_in_image() { POSTOFFICE_IMAGE_LIBRARIES=yes "$@"; }

# Chromium aborts all its requests when any address of its machine comes or goes, as in the
# black-box tests that lay a network. So it gets a network of its own. That needs root, as those
# tests do.
node_tests() { # $1: the files, then arguments of node
    local alone=(unshare --net sh -c 'ip link set lo up && exec "$@"' sh)
    "${alone[@]}" true 2>/dev/null || alone=()
    remember node_tests "$1"
    # shellcheck disable=SC2086 # A list.
    POSTOFFICE_BINARY=$PWD/build-release/postoffice shaken "${alone[@]}" \
        timeout --foreground --verbose 30m node --test --test-reporter=spec --test-reporter-destination=stdout \
        --test-reporter=tap --test-reporter-destination="$report.tap" "${@:2}" $1
}

by_name() { # $1 and $2: as for remember, then the names of tests
    local pattern
    pattern="^($(printf '%s\n' "${@:3}" | sed 's/[][\\.*+?^(){}|$]/\\&/g' | paste -sd '|'))\$"
    case "$1" in
    unit_tests) unit_tests "$2" 4 -R "$pattern" ;;
    black_box) black_box "$2" $(($# > 3 ? 6 : 0)) "${@:3}" ;;
    node_tests) node_tests "$2" "--test-name-pattern=$pattern" ;;
    esac
}
