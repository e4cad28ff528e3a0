"""Runs rustc and rustdoc on Rove's public crates, against the libraries that cargo has built.

Only metadata is compiled, so nothing is optimised or linked. rustdoc's JSON needs RUSTC_BOOTSTRAP,
which would make cargo rebuild many dependencies. So rustdoc is called directly.
"""

import json
import os
import subprocess
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

Json = dict[str, Any]

# The public crates, and the crates whose items they export. Each one follows its dependencies.
PACKAGES = ("rove-protocol", "rove-quic", "rove-mls-api", "rove-client-core", "rove-client")


def cargo(root: Path, *arguments: str) -> str:
    return subprocess.run(["cargo", *arguments], cwd=root, check=True, stdout=subprocess.PIPE, text=True).stdout


def manifests(checkout: Path) -> list[Json]:
    packages = json.loads(cargo(checkout, "metadata", "--format-version=1", "--no-deps"))["packages"]
    return [package for name in PACKAGES for package in packages if package["name"] == name]


def sources(checkout: Path) -> dict[str, Path]:
    """Returns the root file of each crate of PACKAGES."""
    targets = [target for package in manifests(checkout) for target in package["targets"]]
    return {target["name"]: Path(target["src_path"]) for target in targets if "lib" in target["kind"]}


def built_libraries(root: Path, checkout: Path) -> dict[str, Path]:
    """Builds `root`. Returns the libraries that PACKAGES need in `checkout`, by crate name."""
    # The selection of `make run`, so that nothing is compiled twice.
    build = ["build", "--locked", "--quiet", "--workspace", "--bin=rove", "--message-format=json-render-diagnostics"]
    files: dict[str, list[Path]] = {}
    for message in map(json.loads, cargo(root, *build).splitlines()):
        if message["reason"] == "compiler-artifact":
            # A crate that is also a C library has no separate metadata.
            suffix = ".rmeta" if any(name.endswith(".rmeta") for name in message["filenames"]) else ".rlib"
            names = [name for name in message["filenames"] if name.endswith(suffix)]
            files.setdefault(message["package_id"], []).extend(map(Path, names))
    host = cargo(root, "--version", "--verbose").split("host: ")[1].split()[0]
    metadata = json.loads(cargo(root, "metadata", "--format-version=1", "--locked", f"--filter-platform={host}"))
    ours = {package["id"]: package["name"] for package in metadata["packages"] if package["name"] in PACKAGES}
    libraries = {name.replace("-", "_"): files[package][0] for package, name in ours.items()}
    for node in metadata["resolve"]["nodes"]:
        if node["id"] in ours:
            # Cargo builds a library twice if a build script uses it too. The metadata of a crate
            # contains the file suffixes of the libraries that it was compiled with.
            user = files[node["id"]][0].read_bytes()
            for dependency in node["deps"]:
                if any(kind["kind"] is None for kind in dependency["dep_kinds"]):
                    for file in files.get(dependency["pkg"], []):
                        if dependency["name"] not in libraries or file.stem.split("-")[-1].encode() in user:
                            libraries[dependency["name"]] = file
    # An older release may use a library that is now only an indirect dependency.
    wanted = {it["name"] for package in manifests(checkout) for it in package["dependencies"] if it["kind"] is None}
    for package in metadata["packages"]:
        if package["name"] in wanted and files.get(package["id"]):
            libraries.setdefault(package["name"].replace("-", "_"), files[package["id"]][0])
    return libraries


@dataclass
class Compiler:
    """Compiles into `directory`. Each crate can use `libraries`."""

    directory: Path
    libraries: dict[str, Path] = field(default_factory=dict)

    def library(self, name: str, source: Path, *flags: str) -> "Compiler":
        """Compiles a crate, and returns a compiler that uses it in place of its namesake."""
        directory = self.directory / name
        directory.mkdir(parents=True, exist_ok=True)
        output = directory / f"lib{name}.rmeta"
        self._run("rustc", name, source, "--emit=metadata", "-o", str(output), *flags).check_returncode()
        return Compiler(directory, self.libraries | {name: output})

    def document(self, name: str, source: Path, *flags: str) -> Json:
        """Returns rustdoc's description of a crate."""
        json_flags = ("-Zunstable-options", "--output-format=json", "--document-hidden-items")
        self._run("rustdoc", name, source, *json_flags, "-o", str(self.directory), *flags).check_returncode()
        description: Json = json.loads((self.directory / f"{name}.json").read_text(encoding="utf-8"))
        return description

    def errors(self, lines: list[str], *flags: str) -> dict[int, str]:
        """Compiles a program. Returns the first error of each line, by the index of the line."""
        self.directory.mkdir(parents=True, exist_ok=True)
        source = self.directory / "program.rs"
        source.write_text("\n".join(lines), encoding="utf-8")
        output = ("--emit=metadata", "--error-format=json", "--out-dir", str(self.directory))
        result = self._run("rustc", "program", source, *output, *flags, stderr=subprocess.PIPE)
        errors: dict[int, str] = {}
        for message in (json.loads(line) for line in result.stderr.splitlines() if line.startswith("{")):
            for span in message["spans"]:
                if message["level"] == "error" and span["is_primary"] and span["file_name"] == str(source):
                    errors.setdefault(
                        span["line_start"] - 1, f"{message['message']}: {span['label'] or ''}".strip(": ")
                    )
        if result.returncode != 0 and not errors:
            raise RuntimeError(f"rustc failed:\n{result.stderr}")
        return errors

    def _run(
        self, tool: str, name: str, source: Path, *flags: str, stderr: int | None = None
    ) -> subprocess.CompletedProcess[str]:
        command = [tool, "--edition=2024", "--crate-type=lib", f"--crate-name={name}", "-Awarnings", str(source)]
        command += [f"--extern={other}={file}" for other, file in self.libraries.items() if other != name]
        command += [f"-Ldependency={folder}" for folder in sorted({file.parent for file in self.libraries.values()})]
        environment = os.environ | {"CARGO_PKG_VERSION": "0.0.0"}
        if tool == "rustdoc":
            environment["RUSTC_BOOTSTRAP"] = "1"
        return subprocess.run([*command, *flags], env=environment, stderr=stderr, encoding="utf-8", check=False)
