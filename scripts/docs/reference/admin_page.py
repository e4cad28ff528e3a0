"""The page of the admin API, from the descriptions beside its routes."""

from collections.abc import Iterator

import yaml  # type: ignore[import-untyped, unused-ignore]
from pages import IncompleteError, code, fence, paragraph, read, table

SOURCE = "server/api/src/admin/routes.yml"


def page(served: set[str]) -> Iterator[str]:
    source = yaml.safe_load(read(SOURCE))
    described = {route for routes in source["sections"].values() for route in routes}
    if served != described:
        raise IncompleteError(f"{SOURCE}: add {sorted(served - described)}, and remove {sorted(described - served)}")
    yield from ("# Admin API", source["introduction"].strip())
    for title, routes in source["sections"].items():
        yield f"## {title}"
        for route, entry in routes.items():
            yield f"### `{route}`"
            yield paragraph(entry["about"])
            for key, head in (("query", "query parameter"), ("body", "field of the body")):
                yield table([head, "meaning"], ([code(name), text] for name, text in entry.get(key, {}).items()))
            yield fence("json", entry.get("example", ""))
            if "response" in entry:
                yield paragraph(f"**Response:** {entry['response']}")
            yield table(["field", "meaning"], ([code(name), text] for name, text in entry.get("fields", {}).items()))
