#!/bin/bash
# The suites of `scripts/test --slow` and `--kubernetes`. They need Debian 12 and root.

slow_suites=(analyzer builds blackbox weather released manifests newest release image machines)

# Prints the folder that has these packages of conda-forge.
from_conda() { # $1: a name for it, then the packages
    local folder=${XDG_CACHE_HOME:-$HOME/.cache}/postoffice/$1
    micromamba create -q -y -p "$folder" -c conda-forge "${@:2}" >&2 && echo "$folder"
}

slow_analyzer() {
    step "linters with the static analyzer" scripts/lint
}

plain_build() { cmake -B build && cmake --build build -j "$(nproc)"; }

# The other suites compile the other presets.
slow_builds() {
    step "build debug" build debug
    step "build without a preset" plain_build
}

slow_blackbox() {
    tests "black box with the slow tests" black_box release 4 -m "not own_suite" tests/blackbox
}

slow_weather() {
    POSTOFFICE_WEATHER=${POSTOFFICE_WEATHER:-1-24} tests "many seeds of the weather" \
        black_box release 4 tests/blackbox/test_weather.py
}

beside_released() {
    POSTOFFICE_RELEASED=$(scripts/released) || return
    export POSTOFFICE_RELEASED
    black_box release 1 tests/blackbox/test_{released,link_released,aged_data}.py
}

slow_released() {
    tests "the released programs beside today's" beside_released
}

# Against the schemas of Kubernetes and of the Prometheus operator.
check_manifests() {
    POSTOFFICE_KUBERNETES_TOOLS=$(tests/kubernetes/tools) || return
    # Beside its packages, which are in no folder that the checks look through.
    export POSTOFFICE_KUBERNETES_TOOLS POSTOFFICE_MANIFESTS=$PWD/build-released/manifests
    mkdir -p "$POSTOFFICE_MANIFESTS" &&
        cp tests/kubernetes/{check.mjs,package*.json} "$POSTOFFICE_MANIFESTS" &&
        npm ci --prefix "$POSTOFFICE_MANIFESTS" --ignore-scripts --no-audit --no-fund &&
        black_box release 1 tests/blackbox/test_{manifests,chart}.py
}

check_workflows() {
    local tools
    tools=$(from_conda workflows actionlint docker-compose) &&
        "$tools/bin/actionlint" .github/workflows/*.yml &&
        "$tools/bin/docker-compose" config --quiet
}

slow_manifests() {
    tests "the manifests for Kubernetes" check_manifests
    step "the workflows and compose.yaml" check_workflows
}

build_newest() {
    local newest
    newest=$(from_conda newest gcc cmake pkg-config libcurl c-ares libuv 'lmdb<1' jansson xxhash \
        zlib openssl) || return
    # LMDB itself has no such file; distributions add one.
    printf '%s\n' 'Name: lmdb' 'Description: LMDB' "Libs: -L$newest/lib -llmdb" \
        "Version: $("$newest/bin/mdb_stat" -V | grep -oE '[0-9]+(\.[0-9]+)+')" \
        "Cflags: -I$newest/include" >"$newest/lib/pkgconfig/lmdb.pc"
    PATH=$newest/bin:$PATH PKG_CONFIG_LIBDIR=$newest/lib/pkgconfig \
        cmake --fresh -B build-newest -G Ninja "-DCMAKE_C_COMPILER=$newest/bin/gcc" \
        "-DCMAKE_PREFIX_PATH=$newest" -DCMAKE_COMPILE_WARNING_AS_ERROR=ON &&
        ninja -C build-newest -j "$(nproc)" postoffice
}

slow_newest() {
    step "build with the newest compiler and libraries" build_newest || return
    tests "black box with the newest libraries" black_box newest 4 -m libraries tests/blackbox
}

check_release() {
    POSTOFFICE_RELEASE=$(scripts/release) || return
    export POSTOFFICE_RELEASE
    lintian --allow-root --fail-on error,warning "$POSTOFFICE_RELEASE"/*.deb &&
        black_box release 1 tests/blackbox/test_{release,package}.py
}

slow_release() {
    tests "the archive, the packages and the image of a release" check_release
}

slow_image() {
    tests "the Dockerfile on both architectures" black_box release 1 tests/blackbox/test_image.py
}

slow_machines() {
    tests "both commands on clean machines" \
        black_box release 1 -rP tests/blackbox/test_fresh_machine.py
}

slow() { # $@: the suites; none: all
    local suite
    [ $# -gt 0 ] || set -- "${slow_suites[@]}"
    for suite in "$@"; do
        [[ " ${slow_suites[*]} " == *" $suite "* ]] || refuse "there is no slow suite '$suite'"
    done
    export POSTOFFICE_SLOW=yes POSTOFFICE_TEST_DEFAULTS=yes
    begin slow
    step "build release" build release postoffice || return
    for suite in "$@"; do
        "slow_$suite"
    done
}

# shellcheck disable=SC2154 # $logs and $report are those of steps.sh.
operators_life() {
    local cluster=tests/kubernetes/cluster released
    released=$(scripts/released) && git show 92721136:Dockerfile >"$logs/Dockerfile" &&
        $cluster image build-release/postoffice Dockerfile 0.5.0 &&
        $cluster image "$released/0.4.0/postoffice" "$logs/Dockerfile" 0.4.0 &&
        POSTOFFICE_BINARY=$PWD/build-release/postoffice $cluster run /usr/bin/python3 \
            -m pytest -qs -p no:cacheprovider --junitxml="$report.xml" \
            tests/kubernetes/test_life.py
}

real_kubernetes() {
    begin all
    step "programs of Kubernetes" tests/kubernetes/tools cluster || return
    step "build release" build release postoffice || return
    trap 'tests/kubernetes/cluster down' EXIT
    step "a cluster of three machines" tests/kubernetes/cluster up &&
        tests "an operator's life" operators_life
    grep -hs '^|' "$logs"/an-operator-s-life.???
}
