"""Checks the manifest of the packed package: `manifest.py MAIN PART…`.

MAIN is its folder android/src/main. The manifest must have all entries of the manifests PART, and
the sources must have the class of each component.
"""

import re
import sys
from pathlib import Path
from xml.etree import ElementTree

NAME = "{http://schemas.android.com/apk/res/android}name"


def entries(manifest: Path) -> set[str]:
    parents = ElementTree.parse(manifest).iter()
    return {f"{parent.tag}/{child.tag} {child.attrib}" for parent in parents for child in parent}


def classes(folder: Path) -> set[str]:
    found = set()
    for source in folder.rglob("*.kt"):
        text = source.read_text(encoding="utf-8")
        package = re.findall(r"^package ([\w.]+)", text, re.MULTILINE)[0]
        found |= {f"{package}.{name}" for name in re.findall(r"\bclass (\w+)", text)}
    return found


def main() -> None:
    folder = Path(sys.argv[1])
    manifest = folder / "AndroidManifest.xml"
    expected = {entry for part in sys.argv[2:] for entry in entries(Path(part))}
    problems = [f"the manifest lacks {entry}" for entry in sorted(expected - entries(manifest))]
    components = {component.attrib[NAME] for component in ElementTree.parse(manifest).findall("application/*")}
    problems += [f"there is no class {name}" for name in sorted(components - classes(folder))]
    sys.exit("\n".join(problems) or None)


if __name__ == "__main__":
    main()
