#!/bin/bash
# The suites of `scripts/test --nightly`.

new_seeds_of_the_law_of_pull() {
    build release delivery_test_pull_law &&
        POSTOFFICE_SEED=$POSTOFFICE_SEED-$((POSTOFFICE_SEED + 999)) \
            build-release/tests/delivery_test_pull_law
}

new_seeds_of_the_law_of_replays() {
    build release delivery_test_replay_law &&
        POSTOFFICE_SEED=$POSTOFFICE_SEED-$((POSTOFFICE_SEED + 499)) \
            build-release/tests/delivery_test_replay_law
}

new_seeds_of_the_law_of_mirrors() {
    build release delivery_test_latest_law delivery_test_url_law &&
        POSTOFFICE_SEED=$POSTOFFICE_SEED-$((POSTOFFICE_SEED + 499)) \
            build-release/tests/delivery_test_latest_law &&
        POSTOFFICE_SEED=$POSTOFFICE_SEED-$((POSTOFFICE_SEED + 499)) \
            build-release/tests/delivery_test_url_law
}

fixed_seeds_of_the_laws() {
    build release delivery_test_laws &&
        POSTOFFICE_SEED=1-200 build-release/tests/delivery_test_laws
}

suite_simulation() {
    local script
    step "build release" build release sim storage_test_twists || return
    # Not every seed finds each broken rule.
    (unset POSTOFFICE_SEED && tests "rules off, the rare ones" unit_tests release 2 -L simulation -L heavy)
    step "fixed seeds on release" simulate release --seeds 300 --from 1100
    step "fixed seeds of the laws of delivery" fixed_seeds_of_the_laws
    step "new seeds on release" simulate release --seeds 1000 --from "$POSTOFFICE_SEED"
    for script in link link_copies link_both_ways pull compress collapse batch; do
        step "new seeds of the script $script" \
            simulate release --script "$script" --seeds 200 --from "$POSTOFFICE_SEED"
    done
    step "new seeds of the law of pull" new_seeds_of_the_law_of_pull
    step "new seeds of the law of replays" new_seeds_of_the_law_of_replays
    step "new seeds of the law of mirrors" new_seeds_of_the_law_of_mirrors
}

suite_blackbox() {
    export POSTOFFICE_SLOW=yes POSTOFFICE_IMAGE_LIBRARIES=yes
    step "update the image's libraries" scripts/with-image-libraries --update || return
    step "build lto" build lto postoffice || return
    tests "black box on lto" black_box lto 8 -m "not solo and not own_suite" tests/blackbox
    tests "solo black box on lto" black_box lto 3 -m "solo and not own_suite" tests/blackbox
}

suite_asan() {
    step "build asan" build asan || return
    all_unit_tests asan 6
    tests "black box on asan" black_box asan 8 -m "not solo" tests/blackbox
    tests "solo black box on asan" black_box asan 3 -m solo tests/blackbox
}

suite_delays() {
    step "build lto" build lto postoffice || return
    step "the benchmark of delays" scripts/bench delays --binary build-lto/postoffice
}

suite_browser() {
    build_program || return
    tests "web admin without a browser" node_tests 'ui/tests/*.test.mjs'
    browser_tests 3
}
