"""The page of the alerts, from the rules for Prometheus and their comments."""

import re
from collections.abc import Iterator

import yaml  # type: ignore[import-untyped, unused-ignore]
from pages import fence, paragraph, plain, read, sentence

INTRODUCTION = """\
This page says what each Prometheus alert in [alerts.yml](../alerts.yml) means, and what to do when it fires. The rules
expect one scrape job for each cluster, with a name that begins with `rove` and an interval of 15 s.
[Monitoring](../operating/monitoring.md) has the setup, and [Metrics](metrics.md) describes the values."""

GROUPS = {"rove-node": "Alerts about one node", "rove-cluster": "Alerts about the cluster"}


def readable(template: str) -> str:
    """Replaces the variables of an annotation by their names."""
    text = re.sub(r"\{\{ \$(?:labels\.)?(\w+).*?\}\}", lambda found: f"`{found[1].upper()}`", template)
    return sentence(plain(text[0].upper() + text[1:]))


def page() -> Iterator[str]:
    source = read("docs/alerts.yml")
    comments = {part.split()[0]: re.findall(r"(?m)^ +# (.*)", part) for part in source.split("- alert: ")}
    yield from ("# Alerts", INTRODUCTION)
    for group in yaml.safe_load(source)["groups"]:
        yield f"## {GROUPS.get(group['name'], group['name'])}"
        for rule in group["rules"]:
            when = f"when this condition has held for `{rule['for']}`" if "for" in rule else "as soon as this holds"
            yield f"### {rule['alert']}"
            yield paragraph(readable(rule["annotations"]["summary"]))
            yield paragraph(f"**What to do:** {readable(rule['annotations']['action'])}")
            yield f"The alert has the severity `{rule['labels']['severity']}`, and fires {when}:"
            yield fence("promql", paragraph(rule["expr"]))
            yield paragraph(plain(" ".join(comments[rule["alert"]])))
