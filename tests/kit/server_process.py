"""Starts a `rove-server` for scripts and benchmarks. `rove-check` does not use this module."""

import subprocess
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

# 60 s: many elections, also on a busy machine.
PATIENCE = 60


@dataclass(frozen=True)
class ListeningLine:
    address: str
    https_port: int


class ServerProcess:
    """A server that writes to the files `output` and `output.log`. The end of a `with` kills it."""

    def __init__(
        self, command: Sequence[str | Path], output: Path, cwd: Path | None = None, env: Mapping[str, str] | None = None
    ) -> None:
        self.output = output
        self.log = output.with_name(f"{output.name}.log")
        with output.open("w") as out, self.log.open("w") as log:
            self.process = subprocess.Popen(command, cwd=cwd, env=env, stdout=out, stderr=log)

    @classmethod
    def dev(cls, program: Path, folder: Path) -> "ServerProcess":
        """Starts a development server on a free port of loopback. Its data is in `folder/data`."""
        return cls([program, "dev", "--listen", "127.0.0.1:0", "--data-dir", folder / "data"], folder / "server")

    def __enter__(self) -> "ServerProcess":
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()

    def listening(self) -> ListeningLine:
        """Waits until the server listens. Fails with the end of its log."""
        deadline = time.monotonic() + PATIENCE
        while self.process.poll() is None and time.monotonic() < deadline:
            line, end, _ = self.output.read_text(encoding="utf-8").partition("\n")
            if end:
                fields = dict(field.split("=", 1) for field in line.split()[1:])
                port = int(fields["https"].rpartition(":")[2])
                return ListeningLine(f"rove://{fields['quic']}?pin={fields['pin']}", port)
            time.sleep(0.05)
        state = "does not listen" if self.process.returncode is None else "has stopped"
        last = self.log.read_text(encoding="utf-8").splitlines()[-20:]
        raise RuntimeError("\n".join([f"the server {state}; {self.log} ends with:", *last]))
