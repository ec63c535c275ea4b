"""The series of /metrics. Quick tests use this, so it needs no package."""

import re

LINE = re.compile(
    r'^([a-z_]+)(\{[a-z_]+="[^"\\]*"(?:,[a-z_]+="[^"\\]*")*\})? (-?[0-9.]+)$'
)


def scrape(node):
    """{name and labels: value}, and that every family is in one piece."""
    answer = node.get("/metrics")
    assert answer.status == 200
    assert answer.headers["content-type"].startswith("text/plain; version=0.0.4")
    series, families, family, kinds = {}, [], None, {}
    for line in answer.body.decode().splitlines():
        if line.startswith("# TYPE "):
            _, _, family, kind = line.split(" ")
            assert family not in families, f"{family} stands twice"
            families.append(family)
            kinds[family] = kind
        elif not line.startswith("# HELP "):
            name, labels, value = LINE.match(line).groups()
            base = name
            if kinds[family] == "histogram":
                base = re.sub("_(bucket|sum|count)$", "", name)
            assert base == family, f"{name} stands under {family}"
            assert name + (labels or "") not in series
            series[name + (labels or "")] = float(value)
    return series
