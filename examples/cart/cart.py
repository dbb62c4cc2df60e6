#!/usr/bin/python3
"""The shopping cart of the Dynamo paper (DeCandia et al. 2007, section 4.4), over HTTP with the standard library.

    export KINFS_URL=http://127.0.0.1:7980 KINFS_TOKEN=$(kinfs token create --volume kv)
    python3 cart.py NAME [add ITEM | remove ITEM]

A cart is one value, with an item on each line. Changes on two sides of a cut become siblings, and the cart is their
union. So an addition is never lost, but a removed item may come back.
"""
import base64
import json
import os
import sys
import urllib.error
import urllib.parse
import urllib.request


def call(method: str, key: bytes, value: bytes | None = None, context: str = "") -> tuple[int, bytes, str]:
    """Returns the status, the body and the context of the response."""
    url = f"{os.environ['KINFS_URL'].rstrip('/')}/v1/kv/{urllib.parse.quote(key, safe='')}"
    headers = {"Authorization": "Bearer " + os.environ["KINFS_TOKEN"]}
    if context:
        headers["Kinfs-Context"] = context
    try:
        response = urllib.request.urlopen(urllib.request.Request(url, value, headers, method=method), timeout=10)
    except urllib.error.HTTPError as error:
        if "Kinfs-Context" not in error.headers:  # 300 and 404 have one
            sys.exit(f"cart: {error.read().decode().strip()}")
        response = error
    except OSError as error:
        sys.exit(f"cart: {url}: {error}")
    with response:
        return response.status, response.read(), response.headers["Kinfs-Context"]


def get(key: bytes) -> tuple[list[bytes], str]:
    """Returns all concurrent values of a key, and their context."""
    status, body, context = call("GET", key)
    if status == 300:
        return [base64.b64decode(sibling["value"]) for sibling in json.loads(body)["siblings"]], context
    return [body] if status == 200 else [], context


def main(words: list[bytes]) -> None:
    verb = words[1] if len(words) == 3 else b""
    if not {"KINFS_URL", "KINFS_TOKEN"} <= set(os.environ) or (len(words) != 1 and verb not in (b"add", b"remove")):
        sys.exit("usage: KINFS_URL=URL KINFS_TOKEN=TOKEN cart.py NAME [add ITEM | remove ITEM]")
    key = b"cart/" + words[0]
    carts, context = get(key)
    items = {item for cart in carts for item in cart.splitlines()}
    if verb == b"add":
        items.add(words[2])
    if verb == b"remove":
        items.discard(words[2])
    cart = b"".join(item + b"\n" for item in sorted(items))
    if verb:
        # The context makes this put replace the carts that were read, and no others.
        call("PUT", key, cart, context)
    sys.stdout.buffer.write(cart)


if __name__ == "__main__":
    main([os.fsencode(word) for word in sys.argv[1:]])
