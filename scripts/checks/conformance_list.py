#!/usr/bin/env python3
"""Writes the figures and tables of spec/conformance.md, from the schema and rove-check's checks.

It keeps the column of tests. With --check, it changes nothing, and fails if the page is outdated.
"""

import importlib
import itertools
import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "spec/conformance.md"
FIGURES = "| side | requirements | checked from outside |"


def generate(old: str) -> str:
    sys.path.insert(0, str(ROOT / "tests/conformance"))
    requirements = importlib.import_module("rove_check.schema").REQUIREMENTS
    checked = {side: it.requirements() for side, it in importlib.import_module("rove_check.cli").suites().items()}
    tests = dict(re.findall(r"^\| (ROVE-\S+) \|.*\| ([^|]+) \|$", old, re.MULTILINE))
    lines = [FIGURES, "|---|---|---|"]
    for side, names in checked.items():
        lines.append(
            f"| {side} | {sum(it['binds'] in (side, 'both') for it in requirements.values())} | {len(names)} |"
        )
    for document, names in itertools.groupby(requirements, lambda name: requirements[name]["document"]):
        title = (ROOT / "spec" / document).read_text(encoding="utf-8").splitlines()[0]
        lines += ["", f"#{title}", "", "| requirement | binds | checked from outside | tests |", "|---|---|---|---|"]
        for name in names:
            sides = ", ".join(side for side in checked if name in checked[side]) or "no"
            lines.append(f"| {name} | {requirements[name]['binds']} | {sides} | {tests.get(name, 'none')} |")
    return old[: old.index(FIGURES)] + "\n".join(lines) + "\n"


if __name__ == "__main__":
    page = PAGE.read_text(encoding="utf-8")
    if sys.argv[1:] == ["--check"]:
        sys.exit(0 if generate(page) == page else "spec/conformance.md is outdated: run `make fix`")
    elif sys.argv[1:]:
        sys.exit(__doc__)
    PAGE.write_text(generate(page), encoding="utf-8")
