"""Creates the files that a page tells its reader to obtain."""

import json
import secrets
import subprocess
from collections.abc import Iterator, Mapping
from pathlib import Path

from toml_blocks import explains, toml_blocks

SECRETS = ("oidc.web_secret_file", "proxy.password_file")
FILE_KEYS = ("ca", "ca_key", "certificate", "key", "tls_cert", "tls_key")


def named_files(table: Mapping[str, object], prefix: str = "") -> Iterator[tuple[str, str]]:
    """Yields each setting that names a file, with that name."""
    for key, value in table.items():
        if isinstance(value, dict):
            yield from named_files(value, f"{prefix}{key}.")
        elif isinstance(value, str) and (key.endswith("_file") or key in FILE_KEYS):
            yield prefix + key, value


def output(*command: str | Path, cwd: Path | None = None) -> str:
    return subprocess.run(command, cwd=cwd, check=True, capture_output=True, text=True).stdout


def stand_in(setting: str, folder: Path) -> str | None:
    """Returns valid contents, but never for the push key: a new one ends all registrations."""
    if setting in SECRETS:
        return secrets.token_hex(32)
    if setting == "oidc.ca" or setting.endswith(".ca_file"):
        return (folder / "cert.pem").read_text()
    if setting == "push.apns.key_file":
        return output("openssl", "genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256")
    if setting == "push.fcm.service_account_file":
        account = {
            "project_id": "manual",
            "private_key_id": "1",
            "private_key": output("openssl", "genpkey", "-algorithm", "RSA"),
            "client_email": "manual@chat.example",
            "token_uri": "https://chat.example/token",
        }
        return json.dumps(account)
    return None


def run_pki(server: Path, page: str, folder: Path) -> None:
    """Runs the page's `pki` commands beside `folder`, which they call `node-1`."""
    for line in page.splitlines():
        words = line.partition("#")[0].split()
        if words[:2] == ["rove-server", "pki"] and not any(word.startswith("/") for word in words):
            output(server, *words[1:], cwd=folder.parent)


def provide(server: Path, page: str, files: Mapping[str, str], folder: Path) -> None:
    printed = {block.file: block.text for block in toml_blocks(page)}
    for setting, name in files.items():
        path = folder / name
        if not path.resolve().is_relative_to(folder.resolve()) or path.exists():
            continue
        if setting.startswith("cluster."):
            run_pki(server, page, folder)
        elif name in printed:
            # An ellipsis stands for the reader's own secret.
            path.write_text(printed[name].replace("…", "secret"), encoding="utf-8")
        elif explains(page, name) and (contents := stand_in(setting, folder)):
            path.write_text(contents)
