"""Two programs, or one with and without TLS, on one machine whose pace changes from
minute to minute: their clusters run side by side, are measured in turns, two seconds
each, and only the ratios of neighbours count. On a disk the cluster that was started first
is up to 15 % slower in bulk, so after half of the turns both begin anew, the other one
first."""

import argparse
import contextlib
import io
import itertools
import math
import statistics
import subprocess
import sys
import tempfile

import publish
from nodes import Cluster

SLICE_SECONDS = 2
PUBLISHED = "postoffice_messages_published_total"
# Requests' connections and messages in each; 0: single ones.
ROWS = ((1, 0), (64, 0), (256, 0), (4, publish.CLUSTER_BULK))


def measure(cluster, connections, bulk):
    cluster.leader = cluster.find_leader()
    cluster.port = cluster.leader.port
    loop = cluster.leader.loop_seconds()
    messages = cluster.metric(PUBLISHED)
    with contextlib.redirect_stdout(io.StringIO()):
        rate, cpu, p50, p99 = publish.measure_publish(cluster, connections, SLICE_SECONDS, bulk)
    loop = (cluster.leader.loop_seconds() - loop) / (cluster.metric(PUBLISHED) - messages)
    return rate, cpu, loop * 1e6, p50 * 1000, p99 / p50


def measure_turns(clusters, connections, bulk, slices):
    """Returns the figures of both, turn by turn."""
    rows = []
    for turn in range(slices):
        order = (0, 1) if turn % 2 == 0 else (1, 0)
        found = {i: measure(clusters[i], connections, bulk) for i in order}
        rows.append((found[0], found[1]))
    return rows


def format_ratio(ratios: list[float]) -> str:
    """Returns the median and its 95 % confidence interval, which takes at least six ratios."""
    ordered, count = sorted(ratios), len(ratios)
    chances = itertools.accumulate(math.comb(count, below) / 2**count for below in range(count))
    rank = sum(chance <= 0.025 for chance in chances)
    interval = f" ({ordered[rank - 1]:.2f} to {ordered[-rank]:.2f})" if rank > 0 else ""
    return f"{statistics.median(ordered):.2f}{interval}"


def print_comparison(connections, bulk, rows):
    """Medians of both, and of the ratios of slices side by side."""
    ours, theirs = ([row[i] for row in rows] for i in (0, 1))
    cells = []
    for column, form in ((0, ",.0f"), (1, ".1f"), (2, ".1f"), (3, ",.0f")):
        ratios = [a[column] / b[column] for a, b in rows]
        for side in (theirs, ours):
            cells.append(format(statistics.median(row[column] for row in side), form))
        cells.append(format_ratio(ratios))
    for side in (theirs, ours):
        cells.append(f"{statistics.median(row[4] for row in side):.2f}")
    cells.append(format_ratio([a[3] * a[4] / (b[3] * b[4]) for a, b in rows]))
    what = f"bulk of {bulk}" if bulk else "single"
    print(f"| {what} | {connections} | {' | '.join(cells)} |", flush=True)


def chosen_rows(arguments: argparse.Namespace) -> list[tuple[int, int]]:
    return [(count, 0) for count in arguments.connections] or list(ROWS)


def measure_round(arguments, sides, first, slices):
    """All rows, with the clusters started one after the other, `first` first."""
    clusters = {}
    try:
        for i in (first, 1 - first):
            binary, flags = sides[i]
            clusters[i] = Cluster(
                binary, arguments.data_dir, [*flags, *arguments.flags], arguments.nodes
            )
            publish.run_wrk(clusters[i], 16, 1)
        return [measure_turns(clusters, *row, slices) for row in chosen_rows(arguments)]
    finally:
        for cluster in clusters.values():
            cluster.close()


def compare(arguments, sides):
    """`sides`: (binary, flags) of this and of what it is compared with."""
    slices = (arguments.seconds + 1) // 2
    rounds = [measure_round(arguments, sides, first, slices) for first in (0, 1)]
    print(
        "| requests | connections | msg/s: against | this | ratio "
        "| CPU µs/msg: against | this | ratio | the loop's: against | this | ratio "
        "| p50 µs: against | this | ratio | p99/p50: against | this | p99: ratio |"
    )
    print("|---" * 17 + "|")
    for (connections, bulk), *turns in zip(chosen_rows(arguments), *rounds):
        print_comparison(connections, bulk, turns[0] + turns[1])


def bench(arguments):
    if arguments.against is None:
        sys.exit("bench: compare needs --against FILE, the other program")
    print(f"\n{arguments.binary} against {arguments.against}, nodes each: {arguments.nodes}\n")
    compare(arguments, ((arguments.binary, []), (arguments.against, [])))


def make_certificate(place: str) -> tuple[str, str]:
    """Returns the files of a certificate for 127.0.0.1 and of its key."""
    certificate, key = f"{place}/cert.pem", f"{place}/key.pem"
    subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
         "-nodes", "-keyout", key, "-out", certificate, "-subj", "/CN=bench",
         "-addext", "subjectAltName=IP:127.0.0.1", "-days", "2"],
        check=True, capture_output=True,
    )  # fmt: skip
    return certificate, key


def bench_tls(arguments):
    """The nodes share one certificate, since they share an address."""
    print("\nTLS between three nodes against none\n")
    with tempfile.TemporaryDirectory(prefix="postoffice-bench-") as place:
        certificate, key = make_certificate(place)
        flags = [
            f"--cluster-tls-cert={certificate}",
            f"--cluster-tls-key={key}",
            f"--cluster-tls-ca={certificate}",
        ]
        compare(arguments, ((arguments.binary, flags), (arguments.binary, [])))
