"""The machine-readable parts of the specification: schema.json and the invalid vectors."""

import json
from pathlib import Path
from typing import Any

_HERE = Path(__file__).resolve().parent
# An installed package has copies of the files. In a checkout, they are in spec/.
SPEC = _HERE / "spec" if (_HERE / "spec").is_dir() else _HERE.parents[2] / "spec"


def _load(name: str) -> Any:
    return json.loads((SPEC / name).read_text(encoding="utf-8"))


_SCHEMA = _load("schema.json")
MINOR: int = _SCHEMA["protocol"]["minor"]
GREASE: int = _SCHEMA["protocol"]["grease"]["first"]
TYPES: dict[str, str] = _SCHEMA["types"]
STREAMS: dict[str, Any] = _SCHEMA["streams"]
FRAMES: dict[str, int] = _SCHEMA["frames"]
METHODS: dict[str, Any] = _SCHEMA["methods"]
STRUCTS: dict[str, Any] = _SCHEMA["structs"]
LIMITS: dict[str, int] = _SCHEMA["limits"]
REQUIREMENTS: dict[str, dict[str, str]] = _SCHEMA["requirements"]

_REGISTRIES: dict[str, list[Any]] = {name: it["values"] for name, it in _SCHEMA["registries"].items()}
NUMBERS: dict[str, dict[str, int]] = {name: {v["name"]: v["value"] for v in it} for name, it in _REGISTRIES.items()}
NAMES: dict[str, dict[int, str]] = {name: {v["value"]: v["name"] for v in it} for name, it in _REGISTRIES.items()}
# For each struct with extensions: the name and the type of each id.
EXTENSIONS: dict[str, dict[int, tuple[str, str]]] = {
    name: {v["value"]: (v["name"], v["type"]) for v in _REGISTRIES[struct["extensions"]]}
    for name, struct in STRUCTS.items()
    if struct["extensions"]
}
# messages.md, "Errors".
TEMPORARY = ("Busy", "RateLimited", "Unavailable", "GoingAway", "Internal")
# messages.md, 4.16.
STREAMED = ("WatchStreamed", "StopStreamed", "StreamedList", "StreamedText")


def refused_vectors() -> list[dict[str, Any]]:
    """Returns the vectors that a receiver must reject, and the valid ones beside them."""
    return [
        vector for part in ("each", "framing", "limits", "values") for vector in _load(f"vectors/refused-{part}.json")
    ]


def minor_of(vector: dict[str, Any]) -> int:
    """Returns the minor version from which a receiver reads the frame of an invalid vector."""
    return 5 if vector["name"].startswith(STREAMED) else 0
