/* Runs seeds of the simulated world: one with a trace, or many on all cores. */
#include "base/logger.h"
#include "directory.h"
#include "runner.h"

#include <errno.h>
#include <getopt.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void usage(FILE *to)
{
    fprintf(to, "usage: sim [--seeds N] [--from S] [--seconds T] [--nodes 1..5]\n"
                "           [--members stay|change] [--mutant NAME [--expect-red]]\n"
                "           [--script NAME] [--jobs J] [--twice]\n"
                "       sim --seed S [--nodes N] [--members stay|change]\n"
                "           [--mutant NAME] [--script NAME] [--trace]\n"
                "       sim --list-scripts | --list-mutants\n"
                "rules that can be turned off:\n");
    for (int i = 1; i < MUTANT_COUNT; i++)
        fprintf(to, "    %-22s %s\n", mutant_name((enum mutant)i),
                mutant_description((enum mutant)i));
}

/* These two print a line for each test that tests/CMakeLists.txt makes. */
static void list_scripts(void)
{
    for (const struct sim_script_row *row = sim_scripts; row->name != NULL; row++)
        printf("%s %u\n", row->name, row->seeds);
}

static void list_mutants(void)
{
    for (enum mutant mutant = MUTANT_NONE + 1; mutant < MUTANT_COUNT; mutant++) {
        const struct mutant_search *search = mutant_search(mutant);
        for (const char *const *option = search->options; *option != NULL; option++)
            printf("%s %s simulation%s\n", mutant_name(mutant), *option,
                   search->is_long ? ";heavy" : "");
    }
}

struct arguments {
    struct runner_options runner;
    uint64_t seed;
    bool one;
    bool trace;
    bool twice;
    bool expect_red;
};

static uint64_t number(const char *text)
{
    char *end;
    errno = 0;
    unsigned long long value = strtoull(text, &end, 10);
    if (errno != 0 || end == text || *end != '\0') {
        fprintf(stderr, "not a number: %s\n", text);
        exit(2);
    }
    return value;
}

static void read_choice(struct arguments *arguments, int option)
{
    switch (option) {
    case 'm':
        arguments->runner.mutant = mutant_named(optarg);
        if (arguments->runner.mutant != MUTANT_COUNT)
            return;
        break;
    case 'x':
        arguments->runner.script = sim_script_named(optarg);
        arguments->runner.script_name = optarg;
        if (arguments->runner.script != NULL)
            return;
        break;
    case 'b':
        arguments->runner.members = strcmp(optarg, "stay") == 0 ? MEMBERS_STAY : MEMBERS_CHANGE;
        if (arguments->runner.members == MEMBERS_STAY || strcmp(optarg, "change") == 0)
            return;
        break;
    case 'S':
        list_scripts();
        exit(0);
    case 'M':
        list_mutants();
        exit(0);
    case 'h':
        usage(stdout);
        exit(0);
    default:
        break;
    }
    usage(stderr);
    exit(2);
}

static void read_arguments(int argc, char **argv, struct arguments *arguments)
{
    static const struct option options[] = {
        {"seeds", required_argument, NULL, 'n'},   {"from", required_argument, NULL, 'f'},
        {"seconds", required_argument, NULL, 't'}, {"nodes", required_argument, NULL, 'c'},
        {"members", required_argument, NULL, 'b'}, {"jobs", required_argument, NULL, 'j'},
        {"seed", required_argument, NULL, 's'},    {"mutant", required_argument, NULL, 'm'},
        {"script", required_argument, NULL, 'x'},  {"trace", no_argument, NULL, 'v'},
        {"twice", no_argument, NULL, '2'},         {"expect-red", no_argument, NULL, 'r'},
        {"list-scripts", no_argument, NULL, 'S'},  {"list-mutants", no_argument, NULL, 'M'},
        {"help", no_argument, NULL, 'h'},          {NULL, 0, NULL, 0},
    };
    int option;
    bool seeds = false;
    while ((option = getopt_long(argc, argv, "", options, NULL)) != -1) {
        if (option == 'n') {
            arguments->runner.seeds = number(optarg);
            seeds = true;
        } else if (option == 'f') {
            arguments->runner.from = number(optarg);
        } else if (option == 't') {
            arguments->runner.seconds = number(optarg);
        } else if (option == 'c') {
            arguments->runner.nodes = (unsigned)number(optarg);
        } else if (option == 'j') {
            arguments->runner.jobs = (unsigned)number(optarg);
        } else if (option == 's') {
            arguments->seed = number(optarg);
            arguments->one = true;
        } else if (option == '2') {
            arguments->twice = true;
        } else if (option == 'v') {
            arguments->trace = true;
        } else if (option == 'r') {
            arguments->expect_red = true;
        } else {
            read_choice(arguments, option);
        }
    }
    if (!seeds && arguments->runner.seconds != 0)
        arguments->runner.seeds = UINT64_MAX;
    if (optind < argc || arguments->runner.nodes > 5 || arguments->runner.jobs == 0 ||
        arguments->runner.jobs > 64) {
        usage(stderr);
        exit(2);
    }
    arguments->runner.first_red = arguments->expect_red;
}

static void print_totals(const struct sim_totals *totals)
{
#define X(name, text) printf("    %12" PRIu64 " %s\n", totals->name, text);
    SIM_TOTALS(X)
#undef X
}

static int run_one(const struct arguments *arguments)
{
    char directory[64];
    struct sim_result result;
    directory_make(directory, sizeof directory);
    const struct sim_options options = {
        .seed = arguments->seed,
        .nodes = runner_nodes(&arguments->runner, arguments->seed),
        .members_change = runner_changes_members(&arguments->runner, arguments->seed),
        .mutant = arguments->runner.mutant,
        .trace = arguments->trace,
        .directory = directory,
    };
    if (arguments->runner.script != NULL)
        arguments->runner.script(&options, &result);
    else
        sim_run(&options, &result);
    directory_remove(directory);
    print_totals(&result.totals);
    printf("seed %" PRIu64 ", %u nodes: trace %016" PRIx64 "\n", options.seed, options.nodes,
           result.hash);
    if (result.violation[0] != '\0')
        printf("RED at %" PRIu64 " ms: %s\n", result.violation_ms, result.violation);
    return result.violation[0] != '\0';
}

/* Runs a mutant's red seed again with all rules. If it is still red, it has caught nothing. */
static bool is_red_by_itself(const struct runner_options *runner, uint64_t seed)
{
    struct runner_report report;
    struct runner_options control = *runner;
    control.mutant = MUTANT_NONE;
    control.from = seed;
    control.seeds = 1;
    control.jobs = 1;
    runner_run(&control, &report);
    printf("seed %" PRIu64 " with all rules: %s\n", seed, report.red != 0 ? "also red" : "green");
    return report.red != 0;
}

static int run_many(const struct arguments *arguments)
{
    struct runner_report report;
    const struct runner_options *runner = &arguments->runner;
    runner_run(runner, &report);
    if (arguments->twice) {
        struct runner_report again;
        runner_run(runner, &again);
        if (again.hash != report.hash) {
            printf("the same seeds have other traces the second time\n");
            return 1;
        }
    }
    if (runner->mutant == MUTANT_NONE)
        print_totals(&report.totals);
    bool whole = runner->mutant == MUTANT_NONE;
    if (whole)
        printf("traces %016" PRIx64 "\n", report.hash);
    printf("%" PRIu64 " seeds from %" PRIu64 "%s%s: %" PRIu64 " red\n", report.seeds, runner->from,
           whole ? "" : " without the rule: ", whole ? "" : mutant_description(runner->mutant),
           report.red);
    if (arguments->expect_red)
        return report.red == 0 || is_red_by_itself(runner, report.red_seed);
    return report.red != 0;
}

int main(int argc, char **argv)
{
    const char *shown = getenv("POSTOFFICE_SIM_COMMAND");
    long cores = sysconf(_SC_NPROCESSORS_ONLN);
    struct arguments arguments = {
        .runner = {.from = 1,
                   .seeds = 100,
                   .jobs = cores < 1    ? 1
                           : cores > 64 ? 64
                                        : (unsigned)cores,
                   .command = shown != NULL ? shown : argv[0]},
    };
    read_arguments(argc, argv, &arguments);
    /* Log nothing: the oracles report what goes wrong. */
    logger_setup((enum logger_level)LOGGER_LEVELS, LOGGER_TEXT);
    bool red = arguments.one ? run_one(&arguments) : run_many(&arguments);
    if (arguments.one && arguments.expect_red)
        red = !red || is_red_by_itself(&arguments.runner, arguments.seed);
    return red;
}
