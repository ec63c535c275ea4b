#!/bin/bash
# Chooses, runs and times the suites of `scripts/test --nightly` and `--release`. The suite NAME is
# the function suite_NAME. It builds what it needs, so that it can run alone.

# shellcheck source=scripts/test-tools/nightly.sh
. scripts/test-tools/nightly.sh
# shellcheck source=scripts/test-tools/release.sh
. scripts/test-tools/release.sh

nightly_suites=(simulation blackbox asan delays browser)
release_suites=(manifests laws released senders threads newest arm64 fuzz packages image machines
    kubernetes)

build_program() { step "build release" build release postoffice; }

run_suites() { # $1: the suites to choose from, then the chosen ones; none: all
    local known=$1 suite began
    local -a chosen=("${@:2}")
    [ $# -gt 1 ] || read -ra chosen <<<"$known"
    for suite in "${chosen[@]}"; do
        [[ "$suite" != *' '* && " $known " == *" $suite "* ]] ||
            refuse "'$suite' is none of these suites: $known"
    done
    export POSTOFFICE_SEED=${POSTOFFICE_SEED:-$((RANDOM << 15 | RANDOM))}
    [[ "$POSTOFFICE_SEED" != *[!0-9]* ]] || refuse "POSTOFFICE_SEED must be one number for a suite"
    POSTOFFICE_TEST_DEFAULTS=yes begin slow
    echo "POSTOFFICE_SEED=$POSTOFFICE_SEED repeats this run"
    for suite in "${chosen[@]}"; do
        began=$SECONDS
        # In a subshell, so that its variables reach neither the next suite nor the reruns.
        (export POSTOFFICE_TEST_DEFAULTS=yes && "suite_$suite")
        echo "suite   $suite took $((SECONDS - began)) s"
    done
}

nightly() { run_suites "${nightly_suites[*]}" "$@"; }
release() { run_suites "${release_suites[*]}" "$@"; }
