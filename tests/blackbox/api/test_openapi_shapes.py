"""ui/openapi.json avoids the shapes that are valid OpenAPI, but break generated clients."""

import pytest

import openapi

DOCUMENT = openapi.load()
UNIONS = ("anyOf", "oneOf")


def types(schema):
    schema = DOCUMENT.resolve(schema)
    own = schema.get("type", [])
    branches = [types(each) for union in UNIONS for each in schema.get(union, [])]
    return set([own] if isinstance(own, str) else own).union(*branches)


def objects(value, where="#"):
    """Yields each JSON object in the value with its place. Follows references."""
    if isinstance(value, list):
        value = dict(enumerate(value))
    if not isinstance(value, dict):
        return
    if "$ref" in value:
        yield from objects(DOCUMENT.resolve(value), value["$ref"])
    if not where.endswith("/properties"):
        yield where, value
    for name, each in value.items():
        if name not in ("example", "examples"):
            yield from objects(each, f"{where}/{name}")


def integer_may_overflow(schema):
    """An integer without a format becomes one of 32 bits."""
    highest = schema.get("enum", [schema.get("maximum", 2**31)])
    is_narrow = "integer" in schema.get("type", []) and schema.get("format") != "int64"
    return is_narrow and max(highest) >= 2**31


def object_has_no_members(schema):
    """In TypeScript only {} fits it."""
    has_members = schema.keys() & {"properties", "additionalProperties"}
    return "object" in schema.get("type", []) and not has_members


def any_of_has_more_than_objects(schema):
    """NSwag makes a class of anyOf, which holds neither null nor a scalar. Of oneOf it takes the
    first branch."""
    return any(types(each) - {"object"} for each in schema.get("anyOf", []))


def string_or_integer_becomes_an_integer(schema):
    """NSwag keeps one of the two types, and only a string can hold both."""
    first = schema.get("oneOf", [schema])[0]
    return {"string", "integer"} <= types(schema) and types(first) != {"string"}


def enum_lacks_its_type(schema):
    """Generators take from the type whether the values are strings, and may be null."""
    if "enum" not in schema:
        return False
    return not types(schema) or (None in schema["enum"]) != ("null" in types(schema))


def required_json_value_cannot_be_null(schema):
    """A field without a type may be null, but NSwag throws on that unless oneOf names null."""
    return any(
        name in schema.get("required", []) and not types(field)
        for name, field in schema.get("properties", {}).items()
    )


def successes_have_different_bodies(operation):
    """NSwag returns the first, and throws on the others."""
    bodies = [
        media.get("schema")
        for status, response in operation.get("responses", {}).items()
        if status.startswith("2")
        for media in response.get("content", {}).values()
    ]
    return any(each != bodies[0] for each in bodies)


def raw_body_is_not_binary(message):
    """NSwag writes and reads it as a JSON string."""
    return any(
        "schema" in media and media["schema"].get("format") != "binary"
        for name, media in message.get("content", {}).items()
        if not name.startswith("text/") and not name.endswith(("/json", "+json"))
    )


@pytest.mark.parametrize(
    "fault",
    [
        integer_may_overflow,
        object_has_no_members,
        any_of_has_more_than_objects,
        string_or_integer_becomes_an_integer,
        enum_lacks_its_type,
        required_json_value_cannot_be_null,
        successes_have_different_bodies,
        raw_body_is_not_binary,
    ],
)
def test_the_document_is_free_of(fault):
    assert {where for where, each in objects(DOCUMENT.content) if fault(each)} == set()


def json_bodies():
    for operation in DOCUMENT.operations:
        if "application/json" in dict(operation.bodies()):
            yield operation, operation.body_schema("application/json")


def test_optional_numbers_booleans_and_enums_of_requests_may_be_null():
    """Otherwise a client in C# sends 0, false or the first value for a field that is not set."""
    always_sent = {
        f"{where}/{name}"
        for operation, body in json_bodies()
        for where, schema in objects(body, operation.id)
        for name, field in schema.get("properties", {}).items()
        if name not in schema.get("required", []) and "null" not in types(field)
        if types(field) & {"integer", "number", "boolean"} or "enum" in DOCUMENT.resolve(field)
    }
    assert always_sent == set()


def test_a_node_accepts_every_blank_value_that_an_optional_field_lists(node):
    node.topic()
    node.publisher("pull://anonymous/hook")
    refused, count = [], 0
    for operation, body in json_bodies():
        body = DOCUMENT.resolve(body)
        for name in body["properties"].keys() - body.get("required", []):
            field = body["properties"][name]
            listed = [value for _, each in objects(field) for value in each.get("enum", [])]
            for blank in [None] * ("null" in types(field)) + [""] * ("" in listed):
                # A node reports all invalid fields. The unknown one, or a missing one, keeps it
                # from carrying out the request.
                answer = node.request(operation.method, operation.address, {name: blank, "x": 1})
                assert answer.status in (400, 406), answer
                count += 1
                if f"/{name}" in [each["pointer"] for each in answer.json()["errors"]]:
                    refused.append((operation.id, name, blank))
    assert count > 100 and refused == []
