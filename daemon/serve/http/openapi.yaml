openapi: 3.0.3
info:
  title: kinfs
  version: "1"
  description: Keys and values, counters and sets, through any host of a kinfs cluster. The manual is kinfs-http(7).
  license: {name: Apache-2.0}
servers:
  - url: /
security:
  - token: []
paths:
  /v1/{volume}:
    get:
      operationId: list
      summary: List one page of the keys of a volume
      description: The keys have no order. A page may be short or empty, and the list ends when `next` is absent.
      parameters:
        - {name: volume, in: path, required: true, schema: {type: string}, example: kv}
        - {name: prefix, in: query, description: Only keys that begin with it., schema: {type: string}}
        - name: limit
          in: query
          description: The most keys of this page. More than 1000 count as 1000.
          schema: {type: integer, minimum: 1, default: 1000}
        - {name: page, in: query, description: The value of `next` in the last page., schema: {type: string}}
      responses:
        "200":
          description: A page.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Keys"}
        default: {$ref: "#/components/responses/Refused"}
  /v1/{volume}/{key}:
    parameters:
      - {name: volume, in: path, required: true, schema: {type: string}, example: kv}
      - name: key
        in: path
        required: true
        description: 1 to 4096 bytes of any value, percent-encoded.
        schema: {type: string}
      - name: r
        in: query
        description: The number of hosts that must answer the read. Without it, a degraded read succeeds.
        schema: {type: integer, minimum: 1}
    get:
      operationId: get
      summary: Read a value, a counter or a set
      parameters:
        - $ref: "#/components/parameters/IfMatch"
        - $ref: "#/components/parameters/IfNoneMatch"
      responses:
        "200":
          description: The one value of the key, or the state of a counter or a set.
          headers:
            ETag: {$ref: "#/components/headers/ETag"}
            Kinfs-Context: {$ref: "#/components/headers/Context"}
            Kinfs-Degraded: {$ref: "#/components/headers/Degraded"}
            Kinfs-Layout: {$ref: "#/components/headers/Layout"}
          content:
            application/octet-stream:
              schema: {type: string, format: binary}
            application/json:
              schema:
                oneOf:
                  - $ref: "#/components/schemas/Counter"
                  - $ref: "#/components/schemas/Set"
        "300":
          description: The key has concurrent values. A put with this context replaces all of them.
          headers:
            Kinfs-Context: {$ref: "#/components/headers/Context"}
            Kinfs-Degraded: {$ref: "#/components/headers/Degraded"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Siblings"}
        "304":
          description: If-None-Match names the value that the key has.
          headers:
            ETag: {$ref: "#/components/headers/ETag"}
            Kinfs-Context: {$ref: "#/components/headers/Context"}
            Kinfs-Degraded: {$ref: "#/components/headers/Degraded"}
        "404":
          description: The key has no value. An absent counter is 0, and an absent set is empty.
          headers:
            Kinfs-Context: {$ref: "#/components/headers/Context"}
            Kinfs-Degraded: {$ref: "#/components/headers/Degraded"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Error"}
        default: {$ref: "#/components/responses/Refused"}
    put:
      operationId: put
      summary: Store a value
      description: Without a context the value replaces no other, unless the last writer wins in this volume.
      parameters:
        - $ref: "#/components/parameters/W"
        - $ref: "#/components/parameters/Sync"
        - $ref: "#/components/parameters/Context"
        - $ref: "#/components/parameters/IfMatch"
        - $ref: "#/components/parameters/IfNoneMatch"
      requestBody:
        content:
          application/octet-stream:
            schema: {type: string, format: binary, maxLength: 1048576}
      responses:
        "204": {$ref: "#/components/responses/Written"}
        default: {$ref: "#/components/responses/Refused"}
    post:
      operationId: change
      summary: Add to a counter, or change a set
      parameters:
        - $ref: "#/components/parameters/W"
        - $ref: "#/components/parameters/Sync"
        - name: op
          in: query
          description: By default add for a counter, and insert for a set.
          schema: {type: string, enum: [add, insert, erase]}
      requestBody:
        description: The amount as a decimal number, or the member.
        content:
          application/octet-stream:
            schema: {type: string, format: binary, maxLength: 65536}
      responses:
        "204": {$ref: "#/components/responses/Written"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: remove
      summary: Remove a key
      description: Without a context it removes all values that the key has now. An absent key is no error.
      parameters:
        - $ref: "#/components/parameters/W"
        - $ref: "#/components/parameters/Sync"
        - $ref: "#/components/parameters/Context"
        - $ref: "#/components/parameters/IfMatch"
        - $ref: "#/components/parameters/IfNoneMatch"
      responses:
        "204": {$ref: "#/components/responses/Written"}
        default: {$ref: "#/components/responses/Refused"}
  /health:
    get:
      operationId: health
      summary: Check whether this host serves requests
      security: []
      parameters:
        - name: quorum
          in: query
          description: Fails also if the host roams, or reaches no majority of the near hosts.
          schema: {type: boolean}
      responses:
        "200":
          description: The host serves requests.
          content:
            application/json:
              schema:
                type: object
                required: [status, quorum]
                properties:
                  status: {type: string, enum: [ok]}
                  quorum: {type: boolean}
        default: {$ref: "#/components/responses/Refused"}
  /layout:
    get:
      operationId: layout
      summary: Read which hosts own which keys
      responses:
        "200":
          description: The present layout.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Layout"}
        default: {$ref: "#/components/responses/Refused"}
  /openapi.yaml:
    get:
      operationId: describe
      summary: Read this file
      security: []
      responses:
        "200":
          description: This file.
          content:
            application/yaml:
              schema: {type: string}
components:
  securitySchemes:
    token: {type: http, scheme: bearer, description: From `kinfs token create`.}
  parameters:
    W:
      name: w
      in: query
      description: The number of hosts that must confirm the write. Without it, a degraded write succeeds.
      schema: {type: integer, minimum: 1}
    Sync:
      name: sync
      in: query
      description: Whether these hosts have the write on their disks before the answer.
      schema: {type: boolean, default: true}
    Context:
      name: Kinfs-Context
      in: header
      description: Replaces the values of the response with this context. `*` stands for all, and `none` for none.
      schema: {type: string}
    IfMatch:
      name: If-Match
      in: header
      description: Only if one of these ETags or contexts fits the key. `*` stands for any value.
      schema: {type: string}
    IfNoneMatch:
      name: If-None-Match
      in: header
      description: Only if none of these ETags or contexts fits the key. `*` stands for any value.
      schema: {type: string}
  headers:
    Context:
      description: Names the values of this response. It is valid on all hosts, for this key alone.
      schema: {type: string}
    ETag:
      description: The context, in quotes.
      schema: {type: string}
    Degraded:
      description: Present if fewer hosts took part than the cluster asks for.
      schema: {type: boolean}
    Layout:
      description: The name of the layout. It changes with the members.
      schema: {type: string}
  responses:
    Written:
      description: The change is stored.
      headers:
        ETag: {$ref: "#/components/headers/ETag"}
        Kinfs-Context: {$ref: "#/components/headers/Context"}
        Kinfs-Degraded: {$ref: "#/components/headers/Degraded"}
        Kinfs-Layout: {$ref: "#/components/headers/Layout"}
    Refused:
      description: >-
        400 bad_request or bad_context, 401 bad_token, 403 forbidden, 404 no_route, 405 wrong_method, 408 idle,
        412 changed, 413 or 414 too_large, 500 internal, 503 unavailable, 507 no_space: nothing was changed.
        504 unconfirmed: the change may be stored.
      content:
        application/json:
          schema: {$ref: "#/components/schemas/Error"}
  schemas:
    Error:
      type: object
      required: [error, message]
      properties:
        error:
          type: string
          enum: [bad_request, bad_context, bad_token, forbidden, no_key, no_route, wrong_method, idle, changed,
                 too_large, internal, unavailable, unconfirmed, no_space]
        message: {type: string}
    Keys:
      type: object
      required: [keys, keys_base64]
      properties:
        keys: {type: array, items: {type: string}, description: Bytes that are not UTF-8 appear as U+FFFD.}
        keys_base64: {type: array, items: {type: string, format: byte}}
        next: {type: string}
    Siblings:
      type: object
      required: [siblings]
      properties:
        siblings:
          type: array
          description: The latest first.
          items:
            type: object
            required: [value, host, time]
            properties:
              value: {type: string, format: byte}
              host: {type: string}
              time: {type: string, format: date-time}
    Counter:
      type: object
      required: [value]
      properties:
        value: {type: integer, format: int64}
    Set:
      type: object
      required: [members, members_base64]
      properties:
        members: {type: array, items: {type: string}, description: Bytes that are not UTF-8 appear as U+FFFD.}
        members_base64: {type: array, items: {type: string, format: byte}}
    Layout:
      type: object
      required: [layout, hosts, volumes, owners]
      description: >-
        The partition of a key is the first 10 bits of an MD5 over four parts: the volume's number, the length of
        prefix and key together, the prefix, and the key. Both numbers are written as 8 bytes, big-endian.
      properties:
        layout: {type: string}
        hosts:
          type: array
          items:
            type: object
            properties:
              name: {type: string}
              url: {type: string, description: Empty if the host serves no HTTP or has not answered.}
              silent:
                type: boolean
                description: The host has not answered. If this is false, send no token to an earlier URL of the host.
        volumes:
          type: object
          additionalProperties:
            type: object
            properties:
              number: {type: integer, format: int64}
              prefix: {type: string, description: In hexadecimal.}
              type: {type: string, enum: [siblings, lww, counter, set]}
        owners:
          type: array
          description: For each of the 1024 partitions, indexes into hosts, the best first.
          items: {type: array, items: {type: integer}}
