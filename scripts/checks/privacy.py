"""Compares a privacy manifest with the imports of a library for iOS: privacy.py MANIFEST IMPORTS.

The App Store refuses an app that imports one of the functions below without a declared reason.
IMPORTS has one symbol in each line, as `nm` prints it.
"""

import plistlib
import sys
from pathlib import Path

PREFIX = "NSPrivacyAccessedAPICategory"
ATTRIBUTES = {"getattrlist", "fgetattrlist", "getattrlistat"}
# The C functions of Apple's list "required reason API". Its other categories have none.
CATEGORIES = {
    "FileTimestamp": {"stat", "fstat", "fstatat", "lstat", "getattrlistbulk"} | ATTRIBUTES,
    "DiskSpace": {"statfs", "statvfs", "fstatfs", "fstatvfs"} | ATTRIBUTES,
    "SystemBootTime": {"mach_absolute_time"},
}


def main(manifest: Path, imports: Path) -> int:
    entries = plistlib.loads(manifest.read_bytes())["NSPrivacyAccessedAPITypes"]
    declared = {entry["NSPrivacyAccessedAPIType"] for entry in entries if entry["NSPrivacyAccessedAPITypeReasons"]}
    symbols = {line.removeprefix("_").partition("$")[0] for line in imports.read_text().split()}
    differences = 0
    for category, functions in CATEGORIES.items():
        used, is_declared = sorted(functions & symbols), PREFIX + category in declared
        differences += bool(used) != is_declared
        print(f"{category}: {'declared' if is_declared else 'not declared'}; imports: {', '.join(used) or 'none'}")
    return 1 if differences else 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1]), Path(sys.argv[2])))
