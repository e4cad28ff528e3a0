"""Prints the part of a server's OpenAPI document that a backend needs: `document.py URL`.

The other routes and the export have bodies about which a generator would warn.
"""

import json
import re
import sys

import httpx


def references(value: object) -> list[str]:
    return re.findall(r'"#/components/schemas/([^"]+)"', json.dumps(value))


document = httpx.get(f"{sys.argv[1]}/openapi.json").raise_for_status().json()
document["paths"] = {path: item for path, item in document["paths"].items() if path.startswith("/v1/app/")}
del document["paths"]["/v1/app/users/{id}/export"]
wanted = ["EventBatch", "CheckRequest", "CheckAnswer", *references(document["paths"])]
schemas = {}
while wanted:
    if (name := wanted.pop()) not in schemas:
        schemas[name] = document["components"]["schemas"][name]
        wanted += references(schemas[name])
document["components"]["schemas"] = schemas
print(json.dumps(document))
