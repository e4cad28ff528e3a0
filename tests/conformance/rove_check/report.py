"""Results as lines for people and as JUnit XML, and the list of known failures."""

import codecs
import collections
import re
import textwrap
from pathlib import Path
from xml.etree import ElementTree

from .carriers.link import CARRIERS
from .checks import full_name, order
from .errors import SetupError
from .runner import Result
from .schema import REQUIREMENTS

# The summary names this many causes.
CAUSES = 8


def printable(text: str) -> str:
    """Escapes control characters: a reason may quote the peer."""
    return "".join(it if it.isprintable() else repr(it)[1:-1] for it in text)


def read_known(path: Path) -> set[tuple[str, str]]:
    """Reads lines such as `ROVE-6.4-2` and `6.4-2 websocket  # why`. No carrier means all."""
    try:
        data = path.read_bytes()
    except OSError as error:
        raise SetupError(f"cannot read {path}: {error.strerror}") from None
    is_wide = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    known = set()
    for number, line in enumerate(data.decode("utf-16" if is_wide else "utf-8-sig", "replace").splitlines(), 1):
        if words := line.partition("#")[0].split():
            requirement, carrier = full_name(words[0].rstrip(",:")), " ".join(words[1:]).lower()
            if requirement not in REQUIREMENTS or carrier not in ("", *CARRIERS):
                what = "has an unknown carrier" if requirement in REQUIREMENTS else "names no requirement"
                raise SetupError(f"{path}:{number}: {line.strip()!r:.80} {what}; write ROVE-6.4-2, or ROVE-6.4-2 quic")
            known.add((requirement, carrier))
    return known


class Report:
    def __init__(self, suite: str, known: set[tuple[str, str]], is_strict: bool) -> None:
        self._suite, self._known, self._is_strict = suite, known, is_strict
        self._results: list[Result] = []
        self._failing: set[tuple[str, str]] = set()

    def _entries(self, result: Result) -> set[tuple[str, str]]:
        return self._known & {(it, carrier) for it in result.requirements for carrier in ("", result.carrier)}

    def add(self, result: Result) -> None:
        result.reason = printable(result.reason)
        if result.status == "skipped" and self._is_strict:
            result.status, result.reason = "FAILED", f"--strict allows no skipped check: {result.reason}"
        if result.status == "FAILED" and self._entries(result):
            result.status = "known"
            self._failing |= self._entries(result)
        self._results.append(result)
        for requirement in sorted(result.requirements, key=order):
            reason = f": {result.reason:.160}" if result.reason else ""
            print(f"{result.status:<8}{requirement:<14}{result.carrier:<13} {result.check.name}{reason}", flush=True)

    def _outdated(self) -> list[str]:
        """Returns the known failures that have passed."""
        passed = {entry for it in self._results if it.status == "ok" for entry in self._entries(it)} - self._failing
        return [f"{requirement} {carrier}".strip() for requirement, carrier in sorted(passed)]

    def finish(self, seconds: float) -> bool:
        """Prints the failures and the sums. Returns whether the run has passed."""
        self._results.sort(key=lambda it: (min(map(order, it.requirements)), it.carrier))
        failed = [it for it in self._results if it.status == "FAILED"]
        for result in failed:
            print(f"\nFAILED  {result.check.name} ({result.carrier})\n{textwrap.indent(_details(result), '  ')}")
        for entry in self._outdated():
            print(f"\nFAILED  {entry} passes now: remove it from the known failures")
        if not self._results:
            return False
        causes = collections.Counter(re.sub(r"\b[0-9a-f]{8,}\b", "…", it.reason)[:140] for it in failed)
        if shared := [f"{count:5}  {cause}" for cause, count in causes.most_common(CAUSES) if count > 1]:
            print("\nCauses that several checks share:", *shared, sep="\n")
        counts = collections.Counter(it.status for it in self._results for _ in it.requirements)
        sums = [f"{counts['ok']} ok", f"{counts['FAILED']} failed", f"{counts['skipped']} skipped"]
        sums += [f"{counts['known']} known to fail"] * bool(self._known)
        print(f"\n{', '.join(sums)}; requirements checked: {len(self.examined())}; {seconds:.0f} s")
        return not failed and not self._outdated()

    def examined(self) -> set[str]:
        return {name for it in self._results if it.status != "skipped" for name in it.requirements}

    def write_failing(self, path: Path) -> None:
        """Writes a list of known failures with which the same results would pass."""
        failing = {name: it for it in self._results if it.status in ("FAILED", "known") for name in it.requirements}
        write(path, "".join(f"{it}  # {failing[it].check.name}\n" for it in sorted(failing, key=order)).encode())

    def write_junit(self, path: Path, error: str = "") -> None:
        """`error` is the reason for which the run has ended early."""
        suite = ElementTree.Element("testsuite", name=self._suite)

        def case(group: str, name: str, seconds: float = 0) -> ElementTree.Element:
            return ElementTree.SubElement(suite, "testcase", classname=group, name=name, time=f"{seconds:.3f}")

        for result in self._results:
            for requirement in result.requirements:
                element = case(requirement, f"{result.check.name} ({result.carrier})", result.seconds)
                if result.status == "FAILED":
                    ElementTree.SubElement(element, "failure", message=result.reason).text = _details(result)
                elif result.status != "ok":
                    prefix = "known to fail: " if result.status == "known" else ""
                    ElementTree.SubElement(element, "skipped", message=prefix + result.reason)
        for entry in self._outdated():
            ElementTree.SubElement(case(entry, "is known to fail"), "failure", message="it passes now")
        if error:
            ElementTree.SubElement(case(self._suite, "runs to its end"), "error", message=printable(error))
        suite.set("tests", str(len(suite)))
        for name, tag in (("failures", "failure"), ("errors", "error"), ("skipped", "skipped")):
            suite.set(name, str(len(suite.findall(f"testcase/{tag}"))))
        suites = ElementTree.Element("testsuites")
        suites.append(suite)
        ElementTree.indent(suites)
        write(path, ElementTree.tostring(suites, encoding="utf-8", xml_declaration=True))


def write(path: Path, data: bytes) -> None:
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(data)
    except OSError as error:
        raise SetupError(f"cannot write {path}: {error.strerror}") from None


def _details(result: Result) -> str:
    rules = [
        f"{it} ({REQUIREMENTS[it]['document']}, binds {REQUIREMENTS[it]['binds']}): {REQUIREMENTS[it]['text']}"
        for it in result.requirements
    ]
    lines = [line for rule in rules for line in textwrap.wrap(rule, 116, subsequent_indent="  ")]
    frames = ["The last frames:", *map(printable, result.frames)] if result.frames else []
    return "\n".join([*lines, f"Seen: {result.reason}", *frames])
