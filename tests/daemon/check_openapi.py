#!/usr/bin/python3
"""Validates a file against the schema of OpenAPI 3.0. Runs with Debian's Python, which has the two libraries."""
import pathlib
import re
import sys

import jsonschema
import yaml

SCHEMA = pathlib.Path("/usr/share/openapi-specification/schemas/v3.0/schema.yaml")

text = pathlib.Path(sys.argv[1]).read_text(encoding="utf-8")
described = yaml.safe_load(text)
jsonschema.validate(described, yaml.safe_load(SCHEMA.read_text(encoding="utf-8")))
for kind, name in re.findall(r'"#/components/(\w+)/(\w+)"', text):
    if name not in described["components"][kind]:
        sys.exit(f"{sys.argv[1]} refers to {kind}/{name}, and does not define it")
