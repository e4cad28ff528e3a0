"""The page of the HTTP API, from the OpenAPI document."""

import json
from collections.abc import Iterator
from typing import Any

from pages import code, codes, link, paragraph, sentence, table

INTRODUCTION = """\
This page describes the REST API that a node serves to backends and clients. A running node has the same description as
an OpenAPI document at `/openapi.json`, from which you can generate a client. The [backend guide](../backend/README.md)
shows the routes in use. Operators have a separate [admin API](admin-api.md).

Bodies are JSON unless another media type is given. The body of an error is an [`ErrorBody`](#errorbody)."""

TITLES = {"app": "Backend", "operation": "Health and discovery"}
CREDENTIALS = {"bearer": "access token", "key": "API key", "metrics": "metrics token"}
LIMITS = {
    "minimum": "Minimum",
    "maximum": "Maximum",
    "minLength": "Minimum length",
    "maxLength": "Maximum length",
    "maxItems": "Maximum number of items",
    "pattern": "Pattern",
    "default": "Default",
    "example": "Example",
}


def type_of(schema: Any) -> str:
    if "$ref" in schema:
        return link(code(schema["$ref"].rpartition("/")[2]))
    if "oneOf" in schema:
        return " or ".join(sorted(map(type_of, schema["oneOf"]), key=lambda name: name == "null"))
    if "enum" in schema:
        return " or ".join(code(json.dumps(value)) for value in schema["enum"])
    names = schema.get("type", "any value")
    details = {}
    if "items" in schema:
        details["array"] = f"array of {type_of(schema['items'])}"
    if isinstance(schema.get("additionalProperties"), dict):
        details["object"] = f"map to {type_of(schema['additionalProperties'])}"
    if schema.get("format") == "binary":
        details["string"] = "bytes"
    return " or ".join(details.get(name) or name for name in ([names] if isinstance(names, str) else names))


def meaning(schema: Any) -> str:
    texts = [sentence(part.get("description", "")) for part in (schema, *schema.get("oneOf", []))]
    for key, title in LIMITS.items():
        value = schema.get(key)
        # Nearly all numbers are unsigned.
        if value is not None and (key, value) != ("minimum", 0):
            texts.append(f"{title}: `{value if key == 'pattern' else json.dumps(value, ensure_ascii=False)}`.")
    return " ".join(texts)


def fields(schema: Any, prefix: str = "") -> Iterator[list[str]]:
    for name, field in schema.get("properties", {}).items():
        yield [code(prefix + name), type_of(field), "yes" if name in schema.get("required", []) else "", meaning(field)]
        yield from fields(field.get("items", field), f"{prefix}{name}.")


def definition(schema: Any) -> Iterator[str]:
    yield sentence(schema.get("description", ""))
    if "properties" in schema:
        yield table(["field", "type", "required", "meaning"], fields(schema))
    elif "allOf" in schema:
        for part in schema["allOf"]:
            yield from [f"It has all fields of {type_of(part)}."] if "$ref" in part else definition(part)
    elif any("properties" in part for part in schema.get("oneOf", [])):
        yield "It has one of the following forms."
        for part in schema["oneOf"]:
            yield from definition(part)
    else:
        yield paragraph(f"Its value is {type_of(schema)}. {meaning({**schema, 'description': ''})}")


def content(body: Any) -> str:
    forms = []
    for media_type, form in body.get("content", {}).items():
        name = type_of(form["schema"]) if "schema" in form else "bytes"
        forms.append(name if media_type == "application/json" else f"{name} as `{media_type}`")
    return " or ".join(forms)


def responses(listed: Any) -> str:
    rows = []
    for status, response in listed.items():
        text = sentence(response["description"])
        for name, header in response.get("headers", {}).items():
            text += " " + sentence(f"Header `{name}`: {header.get('description') or type_of(header['schema'])}")
        rows.append([status, content(response).replace(link("`ErrorBody`"), ""), text])
    return table(["status", "body", "meaning"], rows)


def parameter(it: Any) -> list[str]:
    text = meaning({**it["schema"], **it})
    return [code(it["name"]), it["in"], type_of(it["schema"]), "yes" if it.get("required") else "", text]


def operation(route: str, it: Any, shared: Any) -> Iterator[str]:
    yield f"### `{route}`"
    yield sentence(it.get("summary", ""))
    yield it.get("description", "")
    credentials = [
        CREDENTIALS[name] + (f" with the scope {codes(scopes)}" if scopes else "")
        for choice in it.get("security", [])
        for name, scopes in choice.items()
    ]
    yield f"**Authentication:** {' or '.join(credentials) or 'none'}."
    yield table(["parameter", "in", "type", "required", "meaning"], map(parameter, it.get("parameters", [])))
    if body := it.get("requestBody"):
        yield paragraph(f"**Body:** {content(body)}. {sentence(body.get('description', ''))}")
    yield responses({status: answer for status, answer in it["responses"].items() if status not in shared})


def shared_errors(operations: list[Any]) -> dict[str, Any]:
    """Returns the errors that all of several operations describe in the same words."""
    return {
        status: response
        for status, response in operations[0]["responses"].items()
        if len(operations) > 1 and status >= "400" and all(it["responses"].get(status) == response for it in operations)
    }


def page(document: Any) -> Iterator[str]:
    yield from ("# HTTP API", INTRODUCTION, "## Authentication")
    yield "Send the credential in the header `Authorization: Bearer CREDENTIAL`."
    schemes = document["components"]["securitySchemes"].items()
    yield table(["credential", "meaning"], ([CREDENTIALS[name], sentence(it["description"])] for name, it in schemes))
    tags: dict[str, dict[str, Any]] = {}
    for path, methods in document["paths"].items():
        for method, it in methods.items():
            tags.setdefault(it["tags"][0], {})[f"{method.upper()} {path}"] = it
    for tag in sorted(tags, key=lambda tag: (tag != "app", tag)):
        routes = tags[tag]
        yield f"## {TITLES.get(tag, tag.capitalize())}: routes"
        yield table(["route", "purpose"], ([link(code(route)), it.get("summary", "")] for route, it in routes.items()))
        if shared := shared_errors(list(routes.values())):
            yield from ("Each of these routes can also answer with:", responses(shared))
        for route, it in routes.items():
            yield from operation(route, it, shared)
    yield "## Schemas"
    for name, schema in document["components"]["schemas"].items():
        yield f"### `{name}`"
        yield from definition(schema)
