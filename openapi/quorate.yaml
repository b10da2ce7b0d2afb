openapi: 3.1.0
info:
  title: Quorate
  description: |-
    Quorate is a coordination service with ZooKeeper's model: a tree of small znodes that all servers change in the same order.

    **Paths of znodes** are part of the URL, `/v1/znodes/app/config`, with raw or percent-encoded slashes. OpenAPI has no path parameter with slashes, so tools that follow this document encode them. The root is `/v1/znodes/`. Paths with an empty segment, `.`, `..`, a control character or invalid UTF-8 are rejected.

    **Media types**: on `/v1/znodes/` and `/v1/watch`, the headers `Content-Type` and `Accept` choose between JSON and another format, such as raw data or an event stream. The ids of these operations end with `Negotiated`. If you generate a client, use the same routes below `/v1/json/` instead, which always speak JSON. Generators can handle only one media type for each body, so this document lists that one under `content`, and all others under `x-other-content`.

    **64-bit ids** (zxids, sessions) are strings `0x..`. Times are in the format of RFC 3339, and also in milliseconds.

    **Errors** are `application/problem+json` (RFC 9457) with a `code` for programs. Clients that prefer `text/html`, such as browsers, get a page instead. Requests that are not valid HTTP (400), or whose URL (414) or header (431) is too large to be read, get a response without a body.

    **Tokens**: if the servers have an auth file, send `Authorization: Bearer <token>`. Without a valid token the response is 401, and the `name` of the problem is `TOKEN_EXPIRED` if the token has expired. If the token lacks a scope, the response is 403. Servers without an auth file ignore tokens.

    **Passwords**: `Authorization: Basic` with a name and a password authenticates the caller for ACLs of the scheme `digest`. No response asks for a password, so browsers show no dialog for it.

    **Tenants**: for callers of a tenant, `/` is the root of the tenant, and no other znodes exist. If a token names several tenants, choose one with the header `Quorate-Tenant`. Callers with the scope `super` and no tenant of their own can choose any tenant.

    **Reading your own writes** through any server: send the `Quorate-Zxid` of a response as `Quorate-Min-Zxid`.

    **Retries**: if a write with an `Idempotency-Key` is sent again soon, it is not applied again. Operations that do not list this header ignore it and do not need it: an unused second session expires, a tenant can be created only once, and a configuration that is already in force is not changed again.

    **Any gateway** in front of the same servers can answer any request: the servers know the sessions, and the client of an event stream knows its position.

    **Overload** is answered with 429 and `Retry-After`. If a limit of the gateway itself is reached, the response also has `RateLimit-Policy` and `RateLimit`.

    **Compression**: long responses are compressed with gzip for clients that accept it, except event streams and raw data whose media type is not JSON. The entity tag of a compressed response is valid in conditions too.

    **Tracing**: the gateway and the servers log the `traceparent` (W3C Trace Context) of a request.
  license:
    name: Apache-2.0
    identifier: Apache-2.0
  version: 0.1.8
servers:
- url: http://localhost:7180
  description: A server on this machine
paths:
  /docs:
    get:
      tags:
      - operations
      summary: Get this document as a page.
      operationId: docs
      parameters: []
      responses:
        '200':
          description: The page
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            text/html:
              schema:
                type: string
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
      security: []
  /livez:
    get:
      tags:
      - operations
      summary: Check whether the gateway is alive.
      description: The result is independent of the servers, because restarting a gateway does not repair them.
      operationId: livez
      parameters: []
      responses:
        '200':
          description: The gateway is alive
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            text/plain:
              schema:
                type: string
              example: |
                ok
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
      security: []
  /metrics:
    get:
      tags:
      - operations
      summary: Get the metrics of the gateway and of the server that it belongs to.
      operationId: metrics
      parameters: []
      responses:
        '200':
          description: The metrics in the OpenMetrics text format, or in the older one of Prometheus if the caller prefers it
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            text/plain:
              schema:
                type: string
          x-other-content:
            application/openmetrics-text:
              schema:
                type: string
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          x-other-content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          x-other-content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          x-other-content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /openapi.json:
    get:
      tags:
      - operations
      summary: Get this OpenAPI document.
      operationId: openapi
      parameters: []
      responses:
        '200':
          description: The OpenAPI document
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                type: object
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
      security: []
  /readyz:
    get:
      tags:
      - operations
      summary: Check whether the gateway is ready.
      description: |-
        The gateway is ready if the server behind it accepts writes: the server has a leader with a quorum, has caught up
        with the leader, and has free disk space.
      operationId: readyz
      parameters: []
      responses:
        '200':
          description: The gateway is ready
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            text/plain:
              schema:
                type: string
              example: |
                ready
        '503':
          description: The gateway is not ready
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
      security: []
  /readyz/local:
    get:
      tags:
      - operations
      summary: Check whether local reads work.
      description: Requests with `consistency=local` need no quorum, but a server that has data.
      operationId: readyzLocal
      parameters: []
      responses:
        '200':
          description: Local reads work
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            text/plain:
              schema:
                type: string
              example: |
                ready
        '503':
          description: Local reads do not work
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
      security: []
  /v1/access-checks:
    post:
      tags:
      - znodes
      summary: Check the caller's permissions on a znode.
      description: 'Needs no permission on the znode. The response is about one state: the ACL may change before the next request.'
      operationId: checkAccess
      parameters:
      - name: consistency
        in: query
        description: 'Required freshness of the state. Default: `linearizable`, but `session` with `Quorate-Min-Zxid`.'
        required: false
        schema:
          type: string
          description: Required freshness of the state that a read sees.
          enum:
          - local
          - session
          - linearizable
      - name: Quorate-Min-Zxid
        in: header
        description: The `Quorate-Zxid` of an earlier response. The new response shows that state or a later one.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}:0x[0-9a-fA-F]{1,16}$
        example: 0x5eed:0x100000002
      - name: Quorate-Session
        in: header
        description: The session that the request belongs to. Requires `Quorate-Session-Secret`.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session. Requires `Quorate-Session`.
        required: false
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      requestBody:
        description: The permissions to check
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/AccessQuestion'
        required: true
      responses:
        '200':
          description: The caller's permissions
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/AccessAnswer'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/acls/{path}:
    get:
      tags:
      - znodes
      summary: Get a znode's ACL.
      description: Needs the permission to read the znode or to change its ACL.
      operationId: getAcl
      parameters:
      - name: consistency
        in: query
        description: 'Required freshness of the state. Default: `linearizable`, but `session` with `Quorate-Min-Zxid`.'
        required: false
        schema:
          type: string
          description: Required freshness of the state that a read sees.
          enum:
          - local
          - session
          - linearizable
      - name: path
        in: path
        description: The znode, without its leading slash; empty for the root.
        required: true
        schema:
          type: string
        example: app/config
      - name: Quorate-Min-Zxid
        in: header
        description: The `Quorate-Zxid` of an earlier response. The new response shows that state or a later one.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}:0x[0-9a-fA-F]{1,16}$
        example: 0x5eed:0x100000002
      - name: Quorate-Session
        in: header
        description: The session that the request belongs to. Requires `Quorate-Session-Secret`.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session. Requires `Quorate-Session`.
        required: false
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      - name: If-None-Match
        in: header
        description: Entity tags of representations that the client has. If one of them is current, the response is 304.
        required: false
        schema:
          type: string
          pattern: ^(\*|(W/)?"[^"]*"(, *(W/)?"[^"]*")*)$
        example: '"0x100000002"'
      responses:
        '200':
          description: The ACL
          headers:
            ETag:
              schema:
                type: string
              description: Entity tag of the ACL and the stat.
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Acl'
        '304':
          description: Not modified (`If-None-Match`)
          headers:
            ETag:
              schema:
                type: string
              description: Entity tag of the ACL and the stat.
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
    put:
      tags:
      - znodes
      summary: Replace a znode's ACL.
      description: |-
        With `If-Match` and the entity tag of a read, the request fails if the ACL has changed since that read. The servers
        compare only the `aversion`, which starts at 0 again if the znode is deleted and created again.
      operationId: putAcl
      parameters:
      - name: aversion
        in: query
        description: Expected `aversion` of the stat. `If-Match` with the entity tag of an ACL has the same meaning.
        required: false
        schema:
          type: integer
          format: int32
        example: 0
      - name: path
        in: path
        description: The znode, without its leading slash; empty for the root.
        required: true
        schema:
          type: string
        example: app/config
      - name: Quorate-Min-Zxid
        in: header
        description: The `Quorate-Zxid` of an earlier response. The new response shows that state or a later one.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}:0x[0-9a-fA-F]{1,16}$
        example: 0x5eed:0x100000002
      - name: Quorate-Session
        in: header
        description: The session that the request belongs to. Requires `Quorate-Session-Secret`.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session. Requires `Quorate-Session`.
        required: false
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      - name: If-Match
        in: header
        description: Replace only if the ACL has not changed since the response with this entity tag.
        required: false
        schema:
          type: string
          pattern: ^(\*|(W/)?"[^"]*"(, *(W/)?"[^"]*")*)$
        example: '"acl-0x100000002-0x100000002-0"'
      - name: Idempotency-Key
        in: header
        description: 'Identifies the write. Once the write is applied, a retry with the same key is not applied again and gets the same response. A refusal is not stored: a retry of a refused write is decided anew. With a session, the key is a number from 1 that grows with every write. Without a session, a key should be random, such as a UUID, so that no other caller uses the same key, and a retry needs `Quorate-In-Doubt-Ms`.'
        required: false
        schema:
          type: string
          pattern: ^[!-~]{1,255}$
        example: 0b6f1d5e-8a2e-4c39-a3f5-0d3b3f8f3c11
      - name: Quorate-In-Doubt-Ms
        in: header
        description: 'For a retry with an `Idempotency-Key` and without a session: the milliseconds since the first attempt was sent. If the servers may have deleted the result of that attempt, the response is 409 `REQUEST_ID_FORGOTTEN`. Without this header, a retry after more than a minute may count as a new write.'
        required: false
        schema:
          type: string
          pattern: ^[0-9]{1,9}$
        example: '1500'
      - name: Prefer
        in: header
        description: '`return=minimal` for a response without a body.'
        required: false
        schema:
          type: string
        example: return=minimal
      requestBody:
        description: The ACL
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/AclSpec'
        required: true
      responses:
        '200':
          description: Replaced
          headers:
            ETag:
              schema:
                type: string
              description: Entity tag of the ACL and the stat.
            Preference-Applied:
              schema:
                type: string
              description: The applied part of `Prefer`.
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Written'
        '204':
          description: 'Replaced, with `Prefer: return=minimal`'
          headers:
            ETag:
              schema:
                type: string
              description: Entity tag of the ACL and the stat.
            Preference-Applied:
              schema:
                type: string
              description: The applied part of `Prefer`.
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/children/{path}:
    get:
      tags:
      - znodes
      summary: List a znode's children.
      operationId: listChildren
      parameters:
      - name: limit
        in: query
        description: 'Maximum number of children. Default: 10,000. A page also ends when its data and names reach 1 MiB.'
        required: false
        schema:
          type: integer
          format: int32
          maximum: 10000
          minimum: 1
        example: 100
      - name: page_token
        in: query
        description: |-
          Start of the page: the `next_page_token` of the previous page. The listing continues by name and is not a
          snapshot: children that are created or deleted meanwhile may appear or not.
        required: false
        schema:
          type: string
          minLength: 1
      - name: with
        in: query
        description: |-
          Details of each child besides its name: `stat`, `data`, or `stat,data`. They are included only if the child's
          ACL lets the client read it. `data` includes the stat.
        required: false
        schema:
          type: string
          pattern: ^(stat|data)(,(stat|data))*$
        example: stat,data
      - name: consistency
        in: query
        description: 'Required freshness of the state. Default: `linearizable`, but `session` with `Quorate-Min-Zxid`.'
        required: false
        schema:
          type: string
          description: Required freshness of the state that a read sees.
          enum:
          - local
          - session
          - linearizable
      - name: path
        in: path
        description: The znode, without its leading slash; empty for the root.
        required: true
        schema:
          type: string
        example: app/config
      - name: Quorate-Min-Zxid
        in: header
        description: The `Quorate-Zxid` of an earlier response. The new response shows that state or a later one.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}:0x[0-9a-fA-F]{1,16}$
        example: 0x5eed:0x100000002
      - name: Quorate-Session
        in: header
        description: The session that the request belongs to. Requires `Quorate-Session-Secret`.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session. Requires `Quorate-Session`.
        required: false
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      responses:
        '200':
          description: A page of children
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Children'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/cluster:
    get:
      tags:
      - cluster
      summary: Get the status of the ensemble.
      operationId: getCluster
      parameters: []
      responses:
        '200':
          description: The status of the ensemble
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Cluster'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/cluster/events:
    get:
      tags:
      - cluster
      summary: Get the causes of elections, and of sessions and locks that were lost.
      description: |-
        The server that answers asks the other members, also without a leader. Needs the scope `cluster:read`. A caller in a
        tenant needs `tenant:admin`, and gets the ends of its tenant's sessions. With a `path`, any caller gets the releases
        of locks that it could read in the history.
      operationId: getClusterEvents
      parameters:
      - name: within_ms
        in: query
        description: 'Only the events of this time before now. Default: all that the servers keep.'
        required: false
        schema:
          type: integer
          format: int64
          minimum: 1
        example: 600000
      - name: path
        in: query
        description: Only the locks at or below this path that were freed, and the sessions that ended with a znode there.
        required: false
        schema:
          type: string
        example: /locks/billing
      - name: session_id
        in: query
        description: Only the end of this session.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-f]{1,16}$
        example: '0x1f00000001'
      responses:
        '200':
          description: The events
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ClusterEvents'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/cluster/leader:
    post:
      tags:
      - cluster
      summary: Transfer leadership.
      description: Returns when another server leads, so that the old leader can be stopped.
      operationId: transferLeadership
      parameters: []
      requestBody:
        description: The new leader; optional
        content:
          application/json:
            schema:
              oneOf:
              - $ref: '#/components/schemas/LeaderWish'
              - type: 'null'
      responses:
        '200':
          description: Leadership was transferred
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Leader'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/cluster/load:
    get:
      tags:
      - cluster
      summary: Get the busiest paths and clients, and who watches what.
      description: |-
        Covers the last minute on all servers, and names only paths that the caller may read. Needs the scope `cluster:read`.
        A caller in a tenant needs `tenant:admin`, and gets the load of its tenant.
      operationId: getLoad
      parameters:
      - name: limit
        in: query
        description: 'Maximum length of each list. Default: 20.'
        required: false
        schema:
          type: integer
          format: int32
          maximum: 100
          minimum: 1
        example: 20
      responses:
        '200':
          description: The load
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Load'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/cluster/members:
    get:
      tags:
      - cluster
      summary: List the ensemble's servers.
      description: The list is that of the leader, or of the server behind the gateway if no leader answers.
      operationId: getMembers
      parameters: []
      responses:
        '200':
          description: The servers; the ETag is the version of the configuration
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Members'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
    put:
      tags:
      - cluster
      summary: Set the members of the ensemble.
      description: |-
        Returns when the new configuration has replaced the old one. If the ensemble already has this configuration, nothing
        changes.
      operationId: setMembers
      parameters:
      - name: If-Match
        in: header
        description: Expected version of the configuration, from the ETag
        required: false
        schema:
          type:
          - string
          - 'null'
        example: '"0x100000002"'
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/MembersSpec'
        required: true
      responses:
        '200':
          description: The configuration is in force
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ClusterConfiguration'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
    post:
      tags:
      - cluster
      summary: Add, change or remove members of the ensemble.
      description: |-
        All changes are applied together. Returns when the new configuration has replaced the old one: removed servers may
        then be stopped. Changes that are already in force are not an error.
      operationId: changeMembers
      parameters:
      - name: If-Match
        in: header
        description: Expected version of the configuration, from the ETag
        required: false
        schema:
          type:
          - string
          - 'null'
        example: '"0x100000002"'
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/MembersChange'
        required: true
      responses:
        '200':
          description: The new configuration is in force
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ClusterConfiguration'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/cluster/servers:
    get:
      tags:
      - cluster
      summary: Get the figures and the problems of all servers.
      description: The server that answers asks the other members, also without a leader. Needs the scope `cluster:read`.
      operationId: getServers
      parameters:
      - name: history_ms
        in: query
        description: 'Also return each server''s samples of this time before now. Servers keep those of an hour. Default: 0.'
        required: false
        schema:
          type: integer
          format: int32
          minimum: 0
        example: 60000
      responses:
        '200':
          description: The servers
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Servers'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/cluster/snapshot:
    get:
      tags:
      - cluster
      summary: Create a backup.
      description: |-
        The response is a snapshot file with the whole state as of one zxid, while writes continue. By default, it includes
        every write that was acknowledged before the request. `Quorate-Zxid` has the zxid of the state.
        The file has checksums, so a restore detects damage. It contains all znodes regardless of ACLs, so protect it like
        the servers' own data. The request is for operators. A body that is shorter than `Content-Length` was
        cut off.
      operationId: getSnapshot
      parameters:
      - name: consistency
        in: query
        description: 'Required freshness of the state. Default: `linearizable`, but `session` with `Quorate-Min-Zxid`.'
        required: false
        schema:
          type: string
          description: Required freshness of the state that a read sees.
          enum:
          - local
          - session
          - linearizable
      - name: Quorate-Min-Zxid
        in: header
        description: The `Quorate-Zxid` of an earlier response. The new response shows that state or a later one.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}:0x[0-9a-fA-F]{1,16}$
        example: 0x5eed:0x100000002
      responses:
        '200':
          description: The snapshot file
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/octet-stream:
              schema:
                type: string
                format: binary
                description: The bytes of a snapshot file.
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
    put:
      tags:
      - cluster
      summary: Restore a backup.
      description: |-
        Replaces the whole state by the backup, on all servers at the same zxid. All writes since the backup are lost. Every
        session ends as if it had expired, and every watch ends. The ensemble keeps its configuration, and its zxids
        continue to grow. If the request fails, nothing has changed, unless the problem has `maybe_applied`. The request
        is for operators with every permission on `/`.

        With `tenant`, only the znodes of this tenant are replaced, and only its sessions end. If such a request fails with
        `maybe_applied`, the tenant may have a part of its znodes: restore the backup again.
      operationId: restoreSnapshot
      parameters:
      - name: force_cluster
        in: query
        description: Accept a backup of another ensemble.
        required: false
        schema:
          type: boolean
      - name: allow_wider_access
        in: query
        description: |-
          Accept a backup that gives more access to existing znodes than their ACLs do now, or that ends the protection of
          a subtree.
        required: false
        schema:
          type: boolean
      - name: tenant
        in: query
        description: 'Replace only the znodes of this tenant, which must be suspended. Default: replace the whole state.'
        required: false
        schema:
          type: string
          minLength: 1
        example: shop
      - name: from
        in: query
        description: 'With `tenant`: the znode in the backup that becomes the root of the tenant. Default: the tenant''s own root.'
        required: false
        schema:
          type: string
          minLength: 1
        example: /apps/shop
      requestBody:
        description: The snapshot file
        content:
          application/octet-stream:
            schema:
              type: string
              format: binary
              description: The bytes of a snapshot file.
        required: true
      responses:
        '200':
          description: The backup was restored
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Restored'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/gateway:
    get:
      tags:
      - operations
      summary: Get the gateway's settings.
      description: Tells whether the gateway is read-only, and where people can sign in. Needs no token.
      operationId: getGateway
      parameters: []
      responses:
        '200':
          description: The settings
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/GatewayInfo'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
      security: []
  /v1/history/{path}:
    get:
      tags:
      - znodes
      summary: List the past changes of a znode or a subtree.
      description: |-
        Servers keep the newest changes of all znodes in memory, so that watches can resume. The znode need not exist any
        more. The caller needs READ on it, now and at the time of each change. Older changes are in the log: see
        `from_disk`.
      operationId: listChanges
      parameters:
      - name: recursive
        in: query
        description: List the changes of all descendants too, as far as the caller may read them.
        required: false
        schema:
          type: boolean
      - name: limit
        in: query
        description: |-
          Number of changes at which the page ends. Default: 100. It also ends when its data reaches 1 MiB. Only with
          `recursive` can it end within a txn.
        required: false
        schema:
          type: integer
          format: int32
          maximum: 1000
          minimum: 1
        example: 10
      - name: page_token
        in: query
        description: 'Start of the page: the `next_page_token` of the previous page.'
        required: false
        schema:
          type: string
          minLength: 1
      - name: consistency
        in: query
        description: 'Required freshness of the state. Default: `linearizable`, but `session` with `Quorate-Min-Zxid`.'
        required: false
        schema:
          type: string
          description: Required freshness of the state that a read sees.
          enum:
          - local
          - session
          - linearizable
      - name: from_disk
        in: query
        description: Where the history in memory ends, go on with the log on disk. Each such page can take many seconds.
        required: false
        schema:
          type: boolean
      - name: since
        in: query
        description: 'With `from_disk`: list only the changes after this zxid or time (RFC 3339), so that less of the log is read.'
        required: false
        schema:
          type: string
          minLength: 1
      - name: path
        in: path
        description: The znode, without its leading slash; empty for the root.
        required: true
        schema:
          type: string
        example: app/config
      - name: Quorate-Min-Zxid
        in: header
        description: The `Quorate-Zxid` of an earlier response. The new response shows that state or a later one.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}:0x[0-9a-fA-F]{1,16}$
        example: 0x5eed:0x100000002
      - name: Quorate-Session
        in: header
        description: The session that the request belongs to. Requires `Quorate-Session-Secret`.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session. Requires `Quorate-Session`.
        required: false
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      responses:
        '200':
          description: A page of changes
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/History'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/holders/{path}:
    get:
      tags:
      - locks
      summary: Follow who holds a lock.
      description: |-
        Server-sent events without names: the holders now, and again when they have changed. Each event has the whole state,
        so after an interruption just send the request again. A holder that keeps the lock for only some milliseconds may be
        skipped. Requests whose `Accept` begins with `text/event-stream` get an empty stream instead of 429, 503, 504 and 507.
      operationId: observeLock
      parameters:
      - name: path
        in: path
        description: The znode, without its leading slash; empty for the root.
        required: true
        schema:
          type: string
        example: app/config
      - name: Quorate-Min-Zxid
        in: header
        description: The `Quorate-Zxid` of an earlier response. The new response shows that state or a later one.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}:0x[0-9a-fA-F]{1,16}$
        example: 0x5eed:0x100000002
      - name: Quorate-Session
        in: header
        description: The session that the request belongs to. Requires `Quorate-Session-Secret`.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session. Requires `Quorate-Session`.
        required: false
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      responses:
        '200':
          description: The stream
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            text/event-stream:
              schema:
                $ref: '#/components/schemas/LockHolders'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/json/watch:
    get:
      tags:
      - watch
      summary: Watch znodes.
      description: 'A long poll: it returns as soon as there is an event, or after `wait`, which is 30 s by default. `next` is the `from` of the next request, so that no event is lost. `/v1/watch` describes the events.'
      operationId: watch
      parameters:
      - name: path
        in: query
        description: The znode to watch, which need not exist. Repeat the parameter for several watches on one stream.
        required: true
        schema:
          type: array
          items:
            type: string
          minItems: 1
        example:
        - /app/config
      - name: recursive
        in: query
        description: Watch all descendants of each path too.
        required: false
        schema:
          type: boolean
      - name: children
        in: query
        description: Watch the creation and deletion of the znode at each path and of its children, but not their data.
        required: false
        schema:
          type: boolean
      - name: initial
        in: query
        description: Send the present state first, as `created` events and a `bookmark`, then changes.
        required: false
        schema:
          type: boolean
      - name: data
        in: query
        description: Include the znode's data in events.
        required: false
        schema:
          type: boolean
      - name: previous
        in: query
        description: Include the znode's data before each change or deletion.
        required: false
        schema:
          type: boolean
      - name: from
        in: query
        description: |-
          Start with the first change after this event id, or after this zxid, which may be decimal. Ignored if
          `Last-Event-ID` is present.
        required: false
        schema:
          type: string
          minLength: 1
        example: 0x100000007.0
      - name: wait
        in: query
        description: |-
          Long poll: return one JSON document as soon as there is an event, or after this time: `500ms`, `30s`, `1m`; at
          most one minute.
        required: false
        schema:
          type: string
          pattern: ^[0-9]+(ms|s|m)$
        example: 30s
      - name: keep_session
        in: query
        description: Keep the session in `Quorate-Session` alive while a long poll waits. If that fails, the poll returns early.
        required: false
        schema:
          type: boolean
      - name: consistency
        in: query
        description: |-
          With `local`, the watch also starts without a quorum, from a state that may be old. Bookmarks and long polls then
          have `stale`.
        required: false
        schema:
          type: string
          description: Required freshness of the state that a read sees.
          enum:
          - local
          - session
          - linearizable
      - name: Last-Event-ID
        in: header
        description: The id of the last received event
        required: false
        schema:
          type:
          - string
          - 'null'
        example: 0x100000007.0
      - name: Quorate-Min-Zxid
        in: header
        description: The `Quorate-Zxid` of an earlier response. The new response shows that state or a later one.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}:0x[0-9a-fA-F]{1,16}$
        example: 0x5eed:0x100000002
      - name: Quorate-Session
        in: header
        description: The session that the request belongs to. Requires `Quorate-Session-Secret`.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session. Requires `Quorate-Session`.
        required: false
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      responses:
        '200':
          description: OK
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Events'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '410':
          description: The servers' history no longer includes the changes since `from`
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/json/znodes/{path}:
    get:
      tags:
      - znodes
      summary: Read a znode.
      description: Returns the data and the stat. `encoding` says whether `data` is text, or bytes in Base64.
      operationId: getZnode
      parameters:
      - name: consistency
        in: query
        description: 'Required freshness of the state. Default: `linearizable`, but `session` with `Quorate-Min-Zxid`.'
        required: false
        schema:
          type: string
          description: Required freshness of the state that a read sees.
          enum:
          - local
          - session
          - linearizable
      - name: path
        in: path
        description: The znode, without its leading slash; empty for the root.
        required: true
        schema:
          type: string
        example: app/config
      - name: Quorate-Min-Zxid
        in: header
        description: The `Quorate-Zxid` of an earlier response. The new response shows that state or a later one.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}:0x[0-9a-fA-F]{1,16}$
        example: 0x5eed:0x100000002
      - name: Quorate-Session
        in: header
        description: The session that the request belongs to. Requires `Quorate-Session-Secret`.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session. Requires `Quorate-Session`.
        required: false
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      - name: If-None-Match
        in: header
        description: Entity tags of representations that the client has. If one of them is current, the response is 304.
        required: false
        schema:
          type: string
          pattern: ^(\*|(W/)?"[^"]*"(, *(W/)?"[^"]*")*)$
        example: '"0x100000002"'
      - name: If-Match
        in: header
        description: Entity tags of acceptable representations. If none of them is current, the response is 412.
        required: false
        schema:
          type: string
          pattern: ^(\*|(W/)?"[^"]*"(, *(W/)?"[^"]*")*)$
        example: '"0x100000002"'
      responses:
        '200':
          description: OK
          headers:
            ETag:
              schema:
                type: string
              description: Entity tag of the representation; based on the mzxid.
            Quorate-Stat-Aversion:
              schema:
                type: string
              description: Number of changes of the ACL since the znode's creation.
            Quorate-Stat-Ctime-Ms:
              schema:
                type: string
              description: Time of the znode's creation, in milliseconds since the Unix epoch.
            Quorate-Stat-Cversion:
              schema:
                type: string
              description: Number of creations and deletions of the znode's children.
            Quorate-Stat-Czxid:
              schema:
                type: string
              description: The txn that created the znode, `0x..`.
            Quorate-Stat-Data-Length:
              schema:
                type: string
              description: Size of the znode's data in bytes; 0 for null data.
            Quorate-Stat-Ephemeral-Owner:
              schema:
                type: string
              description: The session that owns an ephemeral znode.
            Quorate-Stat-Mtime-Ms:
              schema:
                type: string
              description: Time of the last change of the znode's data, in milliseconds since the Unix epoch.
            Quorate-Stat-Mzxid:
              schema:
                type: string
              description: The txn that last changed the znode's data, `0x..`.
            Quorate-Stat-Num-Children:
              schema:
                type: string
              description: Number of the znode's children.
            Quorate-Stat-Pzxid:
              schema:
                type: string
              description: The txn that last created or deleted a child of the znode, `0x..`.
            Quorate-Stat-Version:
              schema:
                type: string
              description: Number of changes of the data since the znode's creation.
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Znode'
        '304':
          description: Not modified (`If-None-Match`)
          headers:
            ETag:
              schema:
                type: string
              description: Entity tag of the representation; based on the mzxid.
            Quorate-Stat-Aversion:
              schema:
                type: string
              description: Number of changes of the ACL since the znode's creation.
            Quorate-Stat-Ctime-Ms:
              schema:
                type: string
              description: Time of the znode's creation, in milliseconds since the Unix epoch.
            Quorate-Stat-Cversion:
              schema:
                type: string
              description: Number of creations and deletions of the znode's children.
            Quorate-Stat-Czxid:
              schema:
                type: string
              description: The txn that created the znode, `0x..`.
            Quorate-Stat-Data-Length:
              schema:
                type: string
              description: Size of the znode's data in bytes; 0 for null data.
            Quorate-Stat-Ephemeral-Owner:
              schema:
                type: string
              description: The session that owns an ephemeral znode.
            Quorate-Stat-Mtime-Ms:
              schema:
                type: string
              description: Time of the last change of the znode's data, in milliseconds since the Unix epoch.
            Quorate-Stat-Mzxid:
              schema:
                type: string
              description: The txn that last changed the znode's data, `0x..`.
            Quorate-Stat-Num-Children:
              schema:
                type: string
              description: Number of the znode's children.
            Quorate-Stat-Pzxid:
              schema:
                type: string
              description: The txn that last created or deleted a child of the znode, `0x..`.
            Quorate-Stat-Version:
              schema:
                type: string
              description: Number of changes of the data since the znode's creation.
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
    put:
      tags:
      - znodes
      summary: Write a znode.
      description: |-
        Without a condition, a missing znode is created. With `If-Match` and the entity tag of a read, the write fails if
        the data has changed since that read. With `If-None-Match: *`, the write fails if the znode exists.

        With `mode=ttl`, the request is a heartbeat: it restarts the time to live, or creates a missing TTL znode.
      operationId: putZnode
      parameters:
      - name: version
        in: query
        description: |-
          Expected `version` of the stat. Unlike a version, `If-Match` also detects that the znode was deleted and created
          again.
        required: false
        schema:
          type: integer
          format: int32
        example: 3
      - name: parents
        in: query
        description: Create missing ancestors too.
        required: false
        schema:
          type: boolean
      - name: mode
        in: query
        description: Kind of the znode if this request creates it. An existing znode keeps its kind and its `ttl_ms`.
        required: false
        schema:
          type: string
          description: The kinds of znodes that a write can create.
          enum:
          - persistent
          - ttl
      - name: ttl_ms
        in: query
        description: 'For the mode `ttl`: the znode is deleted after this number of milliseconds without children and changes.'
        required: false
        schema:
          type: integer
          format: int64
          maximum: 1099511627775
          minimum: 1
      - name: path
        in: path
        description: The znode, without its leading slash; empty for the root.
        required: true
        schema:
          type: string
        example: app/config
      - name: Quorate-Min-Zxid
        in: header
        description: The `Quorate-Zxid` of an earlier response. The new response shows that state or a later one.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}:0x[0-9a-fA-F]{1,16}$
        example: 0x5eed:0x100000002
      - name: Quorate-Session
        in: header
        description: The session that the request belongs to. Requires `Quorate-Session-Secret`.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session. Requires `Quorate-Session`.
        required: false
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      - name: If-Match
        in: header
        description: 'Write only if the data has not changed since the response with this entity tag. `*`: only if the znode exists. A recursive delete accepts only `*`.'
        required: false
        schema:
          type: string
          pattern: ^(\*|(W/)?"[^"]*"(, *(W/)?"[^"]*")*)$
        example: '"0x100000002"'
      - name: If-None-Match
        in: header
        description: '`*`: only if the znode does not exist.'
        required: false
        schema:
          type: string
          pattern: ^\*$
        example: '*'
      - name: Idempotency-Key
        in: header
        description: 'Identifies the write. Once the write is applied, a retry with the same key is not applied again and gets the same response. A refusal is not stored: a retry of a refused write is decided anew. With a session, the key is a number from 1 that grows with every write. Without a session, a key should be random, such as a UUID, so that no other caller uses the same key, and a retry needs `Quorate-In-Doubt-Ms`.'
        required: false
        schema:
          type: string
          pattern: ^[!-~]{1,255}$
        example: 0b6f1d5e-8a2e-4c39-a3f5-0d3b3f8f3c11
      - name: Quorate-In-Doubt-Ms
        in: header
        description: 'For a retry with an `Idempotency-Key` and without a session: the milliseconds since the first attempt was sent. If the servers may have deleted the result of that attempt, the response is 409 `REQUEST_ID_FORGOTTEN`. Without this header, a retry after more than a minute may count as a new write.'
        required: false
        schema:
          type: string
          pattern: ^[0-9]{1,9}$
        example: '1500'
      - name: Prefer
        in: header
        description: 'Content of the response: `return=minimal` for no body, `return=representation` for the same body as in a response to GET. Default: the path and the stat.'
        required: false
        schema:
          type: string
        example: return=minimal
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/ZnodeData'
        required: true
      responses:
        '200':
          description: Written
          headers:
            ETag:
              schema:
                type: string
              description: Entity tag of the representation; based on the mzxid.
            Preference-Applied:
              schema:
                type: string
              description: The applied part of `Prefer`.
            Quorate-Stat-Aversion:
              schema:
                type: string
              description: Number of changes of the ACL since the znode's creation.
            Quorate-Stat-Ctime-Ms:
              schema:
                type: string
              description: Time of the znode's creation, in milliseconds since the Unix epoch.
            Quorate-Stat-Cversion:
              schema:
                type: string
              description: Number of creations and deletions of the znode's children.
            Quorate-Stat-Czxid:
              schema:
                type: string
              description: The txn that created the znode, `0x..`.
            Quorate-Stat-Data-Length:
              schema:
                type: string
              description: Size of the znode's data in bytes; 0 for null data.
            Quorate-Stat-Ephemeral-Owner:
              schema:
                type: string
              description: The session that owns an ephemeral znode.
            Quorate-Stat-Mtime-Ms:
              schema:
                type: string
              description: Time of the last change of the znode's data, in milliseconds since the Unix epoch.
            Quorate-Stat-Mzxid:
              schema:
                type: string
              description: The txn that last changed the znode's data, `0x..`.
            Quorate-Stat-Num-Children:
              schema:
                type: string
              description: Number of the znode's children.
            Quorate-Stat-Pzxid:
              schema:
                type: string
              description: The txn that last created or deleted a child of the znode, `0x..`.
            Quorate-Stat-Version:
              schema:
                type: string
              description: Number of changes of the data since the znode's creation.
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Written'
        '201':
          description: Created
          headers:
            ETag:
              schema:
                type: string
              description: Entity tag of the representation; based on the mzxid.
            Location:
              schema:
                type: string
              description: Absolute path of the new resource. Behind a proxy, a URL relative to that of the request.
            Preference-Applied:
              schema:
                type: string
              description: The applied part of `Prefer`.
            Quorate-Stat-Aversion:
              schema:
                type: string
              description: Number of changes of the ACL since the znode's creation.
            Quorate-Stat-Ctime-Ms:
              schema:
                type: string
              description: Time of the znode's creation, in milliseconds since the Unix epoch.
            Quorate-Stat-Cversion:
              schema:
                type: string
              description: Number of creations and deletions of the znode's children.
            Quorate-Stat-Czxid:
              schema:
                type: string
              description: The txn that created the znode, `0x..`.
            Quorate-Stat-Data-Length:
              schema:
                type: string
              description: Size of the znode's data in bytes; 0 for null data.
            Quorate-Stat-Ephemeral-Owner:
              schema:
                type: string
              description: The session that owns an ephemeral znode.
            Quorate-Stat-Mtime-Ms:
              schema:
                type: string
              description: Time of the last change of the znode's data, in milliseconds since the Unix epoch.
            Quorate-Stat-Mzxid:
              schema:
                type: string
              description: The txn that last changed the znode's data, `0x..`.
            Quorate-Stat-Num-Children:
              schema:
                type: string
              description: Number of the znode's children.
            Quorate-Stat-Pzxid:
              schema:
                type: string
              description: The txn that last created or deleted a child of the znode, `0x..`.
            Quorate-Stat-Version:
              schema:
                type: string
              description: Number of changes of the data since the znode's creation.
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Written'
        '204':
          description: 'Written, with `Prefer: return=minimal`'
          headers:
            ETag:
              schema:
                type: string
              description: Entity tag of the representation; based on the mzxid.
            Preference-Applied:
              schema:
                type: string
              description: The applied part of `Prefer`.
            Quorate-Stat-Aversion:
              schema:
                type: string
              description: Number of changes of the ACL since the znode's creation.
            Quorate-Stat-Ctime-Ms:
              schema:
                type: string
              description: Time of the znode's creation, in milliseconds since the Unix epoch.
            Quorate-Stat-Cversion:
              schema:
                type: string
              description: Number of creations and deletions of the znode's children.
            Quorate-Stat-Czxid:
              schema:
                type: string
              description: The txn that created the znode, `0x..`.
            Quorate-Stat-Data-Length:
              schema:
                type: string
              description: Size of the znode's data in bytes; 0 for null data.
            Quorate-Stat-Ephemeral-Owner:
              schema:
                type: string
              description: The session that owns an ephemeral znode.
            Quorate-Stat-Mtime-Ms:
              schema:
                type: string
              description: Time of the last change of the znode's data, in milliseconds since the Unix epoch.
            Quorate-Stat-Mzxid:
              schema:
                type: string
              description: The txn that last changed the znode's data, `0x..`.
            Quorate-Stat-Num-Children:
              schema:
                type: string
              description: Number of the znode's children.
            Quorate-Stat-Pzxid:
              schema:
                type: string
              description: The txn that last created or deleted a child of the znode, `0x..`.
            Quorate-Stat-Version:
              schema:
                type: string
              description: Number of changes of the data since the znode's creation.
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
    post:
      tags:
      - znodes
      summary: Create a znode.
      description: A sequential mode appends digits to the path, which may then end with `/`. `Location` has the URL of the new znode.
      operationId: createZnode
      parameters:
      - name: mode
        in: query
        description: Kind of znode.
        required: false
        schema:
          type: string
          description: The kind of a new znode.
          enum:
          - persistent
          - sequential
          - ephemeral
          - ephemeral-sequential
          - container
          - ttl
          - ttl-sequential
      - name: ttl_ms
        in: query
        description: 'For the TTL modes: the znode is deleted after this number of milliseconds without children and changes.'
        required: false
        schema:
          type: integer
          format: int64
          maximum: 1099511627775
          minimum: 1
        example: 60000
      - name: parents
        in: query
        description: Create missing ancestors too.
        required: false
        schema:
          type: boolean
      - name: path
        in: path
        description: The znode, without its leading slash; empty for the root.
        required: true
        schema:
          type: string
        example: app/config
      - name: Quorate-Min-Zxid
        in: header
        description: The `Quorate-Zxid` of an earlier response. The new response shows that state or a later one.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}:0x[0-9a-fA-F]{1,16}$
        example: 0x5eed:0x100000002
      - name: Quorate-Session
        in: header
        description: The session that the request belongs to. Requires `Quorate-Session-Secret`.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session. Requires `Quorate-Session`.
        required: false
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      - name: If-None-Match
        in: header
        description: '`*`: only if the znode does not exist.'
        required: false
        schema:
          type: string
          pattern: ^\*$
        example: '*'
      - name: Idempotency-Key
        in: header
        description: 'Identifies the write. Once the write is applied, a retry with the same key is not applied again and gets the same response. A refusal is not stored: a retry of a refused write is decided anew. With a session, the key is a number from 1 that grows with every write. Without a session, a key should be random, such as a UUID, so that no other caller uses the same key, and a retry needs `Quorate-In-Doubt-Ms`.'
        required: false
        schema:
          type: string
          pattern: ^[!-~]{1,255}$
        example: 0b6f1d5e-8a2e-4c39-a3f5-0d3b3f8f3c11
      - name: Quorate-In-Doubt-Ms
        in: header
        description: 'For a retry with an `Idempotency-Key` and without a session: the milliseconds since the first attempt was sent. If the servers may have deleted the result of that attempt, the response is 409 `REQUEST_ID_FORGOTTEN`. Without this header, a retry after more than a minute may count as a new write.'
        required: false
        schema:
          type: string
          pattern: ^[0-9]{1,9}$
        example: '1500'
      - name: Prefer
        in: header
        description: 'Content of the response: `return=minimal` for no body, `return=representation` for the same body as in a response to GET. Default: the path and the stat.'
        required: false
        schema:
          type: string
        example: return=minimal
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/ZnodeData'
        required: true
      responses:
        '201':
          description: Created
          headers:
            ETag:
              schema:
                type: string
              description: Entity tag of the representation; based on the mzxid.
            Location:
              schema:
                type: string
              description: Absolute path of the new resource. Behind a proxy, a URL relative to that of the request.
            Preference-Applied:
              schema:
                type: string
              description: The applied part of `Prefer`.
            Quorate-Stat-Aversion:
              schema:
                type: string
              description: Number of changes of the ACL since the znode's creation.
            Quorate-Stat-Ctime-Ms:
              schema:
                type: string
              description: Time of the znode's creation, in milliseconds since the Unix epoch.
            Quorate-Stat-Cversion:
              schema:
                type: string
              description: Number of creations and deletions of the znode's children.
            Quorate-Stat-Czxid:
              schema:
                type: string
              description: The txn that created the znode, `0x..`.
            Quorate-Stat-Data-Length:
              schema:
                type: string
              description: Size of the znode's data in bytes; 0 for null data.
            Quorate-Stat-Ephemeral-Owner:
              schema:
                type: string
              description: The session that owns an ephemeral znode.
            Quorate-Stat-Mtime-Ms:
              schema:
                type: string
              description: Time of the last change of the znode's data, in milliseconds since the Unix epoch.
            Quorate-Stat-Mzxid:
              schema:
                type: string
              description: The txn that last changed the znode's data, `0x..`.
            Quorate-Stat-Num-Children:
              schema:
                type: string
              description: Number of the znode's children.
            Quorate-Stat-Pzxid:
              schema:
                type: string
              description: The txn that last created or deleted a child of the znode, `0x..`.
            Quorate-Stat-Version:
              schema:
                type: string
              description: Number of changes of the data since the znode's creation.
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Written'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
    delete:
      tags:
      - znodes
      summary: Delete a znode.
      description: Without `recursive=true`, the znode must have no children.
      operationId: deleteZnode
      parameters:
      - name: version
        in: query
        description: Expected `version` of the stat. Not with `recursive`.
        required: false
        schema:
          type: integer
          format: int32
      - name: recursive
        in: query
        description: Delete all descendants too, in one txn.
        required: false
        schema:
          type: boolean
      - name: max
        in: query
        description: |-
          With `recursive`: maximum number of znodes to delete. If there are more, the request fails with TOO_MANY.
          Default and maximum: 10,000.
        required: false
        schema:
          type: integer
          format: int32
          maximum: 10000
          minimum: 1
        example: 100
      - name: path
        in: path
        description: The znode, without its leading slash; empty for the root.
        required: true
        schema:
          type: string
        example: app/config
      - name: Quorate-Min-Zxid
        in: header
        description: The `Quorate-Zxid` of an earlier response. The new response shows that state or a later one.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}:0x[0-9a-fA-F]{1,16}$
        example: 0x5eed:0x100000002
      - name: Quorate-Session
        in: header
        description: The session that the request belongs to. Requires `Quorate-Session-Secret`.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session. Requires `Quorate-Session`.
        required: false
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      - name: If-Match
        in: header
        description: 'Write only if the data has not changed since the response with this entity tag. `*`: only if the znode exists. A recursive delete accepts only `*`.'
        required: false
        schema:
          type: string
          pattern: ^(\*|(W/)?"[^"]*"(, *(W/)?"[^"]*")*)$
        example: '"0x100000002"'
      - name: Idempotency-Key
        in: header
        description: 'Identifies the write. Once the write is applied, a retry with the same key is not applied again and gets the same response. A refusal is not stored: a retry of a refused write is decided anew. With a session, the key is a number from 1 that grows with every write. Without a session, a key should be random, such as a UUID, so that no other caller uses the same key, and a retry needs `Quorate-In-Doubt-Ms`.'
        required: false
        schema:
          type: string
          pattern: ^[!-~]{1,255}$
        example: 0b6f1d5e-8a2e-4c39-a3f5-0d3b3f8f3c11
      - name: Quorate-In-Doubt-Ms
        in: header
        description: 'For a retry with an `Idempotency-Key` and without a session: the milliseconds since the first attempt was sent. If the servers may have deleted the result of that attempt, the response is 409 `REQUEST_ID_FORGOTTEN`. Without this header, a retry after more than a minute may count as a new write.'
        required: false
        schema:
          type: string
          pattern: ^[0-9]{1,9}$
        example: '1500'
      responses:
        '204':
          description: Deleted
          headers:
            Quorate-Deleted:
              schema:
                type: integer
                format: int32
                minimum: 0
              description: Number of deleted znodes
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
    head:
      tags:
      - znodes
      summary: Check whether a znode exists.
      description: Returns the same headers as a read, without the data.
      operationId: headZnode
      parameters:
      - name: consistency
        in: query
        description: 'Required freshness of the state. Default: `linearizable`, but `session` with `Quorate-Min-Zxid`.'
        required: false
        schema:
          type: string
          description: Required freshness of the state that a read sees.
          enum:
          - local
          - session
          - linearizable
      - name: path
        in: path
        description: The znode, without its leading slash; empty for the root.
        required: true
        schema:
          type: string
        example: app/config
      - name: Quorate-Min-Zxid
        in: header
        description: The `Quorate-Zxid` of an earlier response. The new response shows that state or a later one.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}:0x[0-9a-fA-F]{1,16}$
        example: 0x5eed:0x100000002
      - name: Quorate-Session
        in: header
        description: The session that the request belongs to. Requires `Quorate-Session-Secret`.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session. Requires `Quorate-Session`.
        required: false
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      - name: If-None-Match
        in: header
        description: Entity tags of representations that the client has. If one of them is current, the response is 304.
        required: false
        schema:
          type: string
          pattern: ^(\*|(W/)?"[^"]*"(, *(W/)?"[^"]*")*)$
        example: '"0x100000002"'
      - name: If-Match
        in: header
        description: Entity tags of acceptable representations. If none of them is current, the response is 412.
        required: false
        schema:
          type: string
          pattern: ^(\*|(W/)?"[^"]*"(, *(W/)?"[^"]*")*)$
        example: '"0x100000002"'
      responses:
        '200':
          description: The znode exists
          headers:
            ETag:
              schema:
                type: string
              description: Entity tag of the representation; based on the mzxid.
            Quorate-Stat-Aversion:
              schema:
                type: string
              description: Number of changes of the ACL since the znode's creation.
            Quorate-Stat-Ctime-Ms:
              schema:
                type: string
              description: Time of the znode's creation, in milliseconds since the Unix epoch.
            Quorate-Stat-Cversion:
              schema:
                type: string
              description: Number of creations and deletions of the znode's children.
            Quorate-Stat-Czxid:
              schema:
                type: string
              description: The txn that created the znode, `0x..`.
            Quorate-Stat-Data-Length:
              schema:
                type: string
              description: Size of the znode's data in bytes; 0 for null data.
            Quorate-Stat-Ephemeral-Owner:
              schema:
                type: string
              description: The session that owns an ephemeral znode.
            Quorate-Stat-Mtime-Ms:
              schema:
                type: string
              description: Time of the last change of the znode's data, in milliseconds since the Unix epoch.
            Quorate-Stat-Mzxid:
              schema:
                type: string
              description: The txn that last changed the znode's data, `0x..`.
            Quorate-Stat-Num-Children:
              schema:
                type: string
              description: Number of the znode's children.
            Quorate-Stat-Pzxid:
              schema:
                type: string
              description: The txn that last created or deleted a child of the znode, `0x..`.
            Quorate-Stat-Version:
              schema:
                type: string
              description: Number of changes of the data since the znode's creation.
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
        '304':
          description: Not modified (`If-None-Match`)
          headers:
            ETag:
              schema:
                type: string
              description: Entity tag of the representation; based on the mzxid.
            Quorate-Stat-Aversion:
              schema:
                type: string
              description: Number of changes of the ACL since the znode's creation.
            Quorate-Stat-Ctime-Ms:
              schema:
                type: string
              description: Time of the znode's creation, in milliseconds since the Unix epoch.
            Quorate-Stat-Cversion:
              schema:
                type: string
              description: Number of creations and deletions of the znode's children.
            Quorate-Stat-Czxid:
              schema:
                type: string
              description: The txn that created the znode, `0x..`.
            Quorate-Stat-Data-Length:
              schema:
                type: string
              description: Size of the znode's data in bytes; 0 for null data.
            Quorate-Stat-Ephemeral-Owner:
              schema:
                type: string
              description: The session that owns an ephemeral znode.
            Quorate-Stat-Mtime-Ms:
              schema:
                type: string
              description: Time of the last change of the znode's data, in milliseconds since the Unix epoch.
            Quorate-Stat-Mzxid:
              schema:
                type: string
              description: The txn that last changed the znode's data, `0x..`.
            Quorate-Stat-Num-Children:
              schema:
                type: string
              description: Number of the znode's children.
            Quorate-Stat-Pzxid:
              schema:
                type: string
              description: The txn that last created or deleted a child of the znode, `0x..`.
            Quorate-Stat-Version:
              schema:
                type: string
              description: Number of changes of the data since the znode's creation.
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
        default:
          description: Error, without a body
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
  /v1/locks/{path}:
    get:
      tags:
      - locks
      summary: Ask who holds a lock.
      description: |-
        The answer is linearizable. A lock whose znode does not exist has no holders. To follow the holders, send the `next`
        of each response as the `from` of the next request.
      operationId: getLock
      parameters:
      - name: wait
        in: query
        description: |-
          Long poll: answer when the holders have changed, or after this time: `500ms`, `30s`, `1m`; at most one minute.
          Default: `30s` with `from`, otherwise no wait.
        required: false
        schema:
          type: string
          pattern: ^[0-9]+(ms|s|m)$
        example: 1s
      - name: from
        in: query
        description: 'The `next` of the previous response: answer as soon as the holders differ from those in that response.'
        required: false
        schema:
          type: string
          pattern: ^[0-9a-f]{16}$
      - name: path
        in: path
        description: The znode, without its leading slash; empty for the root.
        required: true
        schema:
          type: string
        example: app/config
      - name: Quorate-Min-Zxid
        in: header
        description: The `Quorate-Zxid` of an earlier response. The new response shows that state or a later one.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}:0x[0-9a-fA-F]{1,16}$
        example: 0x5eed:0x100000002
      - name: Quorate-Session
        in: header
        description: The session that the request belongs to. Requires `Quorate-Session-Secret`.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session. Requires `Quorate-Session`.
        required: false
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      responses:
        '200':
          description: The holders
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/LockHolders'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
    put:
      tags:
      - locks
      summary: Renew a lock.
      description: Keeps the session of the hold alive, and succeeds only if you hold the lock. It never joins or leaves the queue.
      operationId: renewLock
      parameters:
      - name: Quorate-Hold
        in: header
        description: The `hold` from the response that took the lock
        required: false
        schema:
          type: string
      - name: Idempotency-Key
        in: header
        description: 'In place of `Quorate-Hold`: the key of the attempt, together with its session'
        required: false
        schema:
          type: string
      - name: path
        in: path
        description: The znode, without its leading slash; empty for the root.
        required: true
        schema:
          type: string
        example: app/config
      - name: Quorate-Session
        in: header
        description: The session that the request belongs to. Requires `Quorate-Session-Secret`.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session. Requires `Quorate-Session`.
        required: false
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      responses:
        '200':
          description: You still hold the lock
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/RenewedLock'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '404':
          description: '`name` is `LOCK_LOST`: this attempt has left the queue'
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '409':
          description: 'The session has ended. Or `name` is `LOCK_HELD`: the attempt still waits'
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
    post:
      tags:
      - locks
      summary: Take a lock.
      description: |-
        Joins the queue of the lock, and succeeds only if you hold it. An election is a lock whose holder has `data`. The
        znode at the path is created if it is missing. One that was not created by a lock must not have data.

        Without a session, the server opens one for this hold, and closes it if the request fails or you disconnect. With a
        session, `Idempotency-Key` names the attempt: a repeated request finds the same place and token, through any server.
      operationId: acquireLock
      parameters:
      - name: wait
        in: query
        description: 'How long to wait for the lock: `500ms`, `30s`, `1m`; at most one minute. Default: take it only if it is free.'
        required: false
        schema:
          type: string
          pattern: ^[0-9]+(ms|s|m)$
        example: 1s
      - name: mode
        in: query
        description: 'Whom to wait for. Default: `exclusive`.'
        required: false
        schema:
          type: string
          description: |-
            Whom a contender for a lock waits for. `exclusive` waits for all earlier contenders. `read` shares the lock with other
            readers. `write` is as `exclusive`, for locks that Curator's `InterProcessReadWriteLock` also uses.
          enum:
          - exclusive
          - read
          - write
      - name: data
        in: query
        description: Text for others to read, such as the leader's address.
        required: false
        schema:
          type: string
          minLength: 1
        example: 10.0.0.7:80
      - name: timeout_ms
        in: query
        description: |-
          Without a session: the lock is lost if it is not renewed for this long. Default: 30,000. Refused if it is above
          the servers' `session_timeout_ms_max`, which is 300,000 by default.
        required: false
        schema:
          type: integer
          format: int32
          minimum: 0
        example: 30000
      - name: keep_place
        in: query
        description: 'With a session: stay in the queue after `LOCK_HELD`, so that you can wait longer by repeating the request.'
        required: false
        schema:
          type: boolean
      - name: Idempotency-Key
        in: header
        description: 'Required with a session, and not allowed without one: a number from 1 that grows with every write of the session'
        required: false
        schema:
          type: string
      - name: path
        in: path
        description: The znode, without its leading slash; empty for the root.
        required: true
        schema:
          type: string
        example: app/config
      - name: Quorate-Min-Zxid
        in: header
        description: The `Quorate-Zxid` of an earlier response. The new response shows that state or a later one.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}:0x[0-9a-fA-F]{1,16}$
        example: 0x5eed:0x100000002
      - name: Quorate-Session
        in: header
        description: The session that the request belongs to. Requires `Quorate-Session-Secret`.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session. Requires `Quorate-Session`.
        required: false
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      responses:
        '201':
          description: You hold the lock
          headers:
            Location:
              schema:
                type: string
              description: Absolute path of the new resource. Behind a proxy, a URL relative to that of the request.
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/AcquiredLock'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '404':
          description: '`name` is `LOCK_LOST`: this attempt has left the queue'
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '409':
          description: '`name` is `LOCK_HELD`: another contender is ahead of you. Or the session has ended'
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
    delete:
      tags:
      - locks
      summary: Release a lock.
      description: Releases the lock, or leaves its queue. It also succeeds if there is nothing to release, so you can repeat it.
      operationId: releaseLock
      parameters:
      - name: Quorate-Hold
        in: header
        description: The `hold` from the response that took the lock
        required: false
        schema:
          type: string
      - name: Idempotency-Key
        in: header
        description: 'In place of `Quorate-Hold`: the key of the attempt, together with its session'
        required: false
        schema:
          type: string
      - name: path
        in: path
        description: The znode, without its leading slash; empty for the root.
        required: true
        schema:
          type: string
        example: app/config
      - name: Quorate-Session
        in: header
        description: The session that the request belongs to. Requires `Quorate-Session-Secret`.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session. Requires `Quorate-Session`.
        required: false
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      responses:
        '204':
          description: The attempt neither holds the lock nor waits for it
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/multi:
    post:
      tags:
      - znodes
      summary: Apply several changes atomically, or read several znodes from one state.
      description: |-
        If one change fails, none is applied; the problem is that of the failed change, with its position in `operation`.
        Each read succeeds or fails by itself.
      operationId: multi
      parameters:
      - name: consistency
        in: query
        description: 'For reads: required freshness of the state. Default: `linearizable`, but `session` with `Quorate-Min-Zxid`.'
        required: false
        schema:
          type: string
          description: Required freshness of the state that a read sees.
          enum:
          - local
          - session
          - linearizable
      - name: Quorate-Min-Zxid
        in: header
        description: The `Quorate-Zxid` of an earlier response. The new response shows that state or a later one.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}:0x[0-9a-fA-F]{1,16}$
        example: 0x5eed:0x100000002
      - name: Quorate-Session
        in: header
        description: The session that the request belongs to. Requires `Quorate-Session-Secret`.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session. Requires `Quorate-Session`.
        required: false
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      - name: Idempotency-Key
        in: header
        description: 'Identifies the write. Once the write is applied, a retry with the same key is not applied again and gets the same response. A refusal is not stored: a retry of a refused write is decided anew. With a session, the key is a number from 1 that grows with every write. Without a session, a key should be random, such as a UUID, so that no other caller uses the same key, and a retry needs `Quorate-In-Doubt-Ms`.'
        required: false
        schema:
          type: string
          pattern: ^[!-~]{1,255}$
        example: 0b6f1d5e-8a2e-4c39-a3f5-0d3b3f8f3c11
      - name: Quorate-In-Doubt-Ms
        in: header
        description: 'For a retry with an `Idempotency-Key` and without a session: the milliseconds since the first attempt was sent. If the servers may have deleted the result of that attempt, the response is 409 `REQUEST_ID_FORGOTTEN`. Without this header, a retry after more than a minute may count as a new write.'
        required: false
        schema:
          type: string
          pattern: ^[0-9]{1,9}$
        example: '1500'
      - name: Prefer
        in: header
        description: '`return=minimal` for a response without a body.'
        required: false
        schema:
          type: string
        example: return=minimal
      requestBody:
        description: The operations
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/Multi'
        required: true
      responses:
        '200':
          description: The changes were applied, or the result of each read
          headers:
            Preference-Applied:
              schema:
                type: string
              description: The applied part of `Prefer`.
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/MultiResults'
        '204':
          description: 'All changes were applied, with `Prefer: return=minimal`'
          headers:
            Preference-Applied:
              schema:
                type: string
              description: The applied part of `Prefer`.
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/revocations:
    get:
      tags:
      - tenants
      summary: List the revocations.
      description: Needs the scope to revoke tokens. A caller of a tenant gets only the revocations of that tenant.
      operationId: listRevocations
      parameters:
      - name: page_token
        in: query
        description: 'Start of the page: the `next_page_token` of the previous page.'
        required: false
        schema:
          type: string
      responses:
        '200':
          description: The revocations
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Revocations'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
    post:
      tags:
      - tenants
      summary: Revoke the tokens of a subject.
      description: |-
        Refuses tokens of the subject that were issued before the request, whether or not they are for a tenant, and ends
        the streams that depend on them. A caller of a tenant revokes only tokens for that tenant.
      operationId: revokeTokens
      parameters: []
      requestBody:
        description: The tokens
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/SubjectRevocation'
        required: true
      responses:
        '204':
          description: Revoked
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/search/{path}:
    get:
      tags:
      - znodes
      summary: Search a subtree.
      description: |-
        Finds the znodes below `path` whose name or data contains a text, and `path` itself if its data does. The search
        shows one state, while writes continue. Znodes that the client may not read are left out, with their descendants,
        and counted in `unreadable`. The response is streamed, in the same two forms as a subtree.
      operationId: search
      parameters:
      - name: text
        in: query
        description: The text to find, of at most 1,024 bytes. It is no pattern.
        required: true
        schema:
          type: string
          maxLength: 1024
          minLength: 1
        example: db-7
      - name: in
        in: query
        description: 'Search only names, or only data. Default: both.'
        required: false
        schema:
          type: string
          enum:
          - names
          - data
      - name: match_case
        in: query
        description: 'Distinguish the letters A to Z from a to z. Other letters always have to match exactly. Default: false.'
        required: false
        schema:
          type: boolean
      - name: limit
        in: query
        description: 'Maximum number of znodes; `truncated` tells whether there are more. Default: 1,000.'
        required: false
        schema:
          type: integer
          format: int32
          minimum: 1
        example: 100
      - name: consistency
        in: query
        description: 'Required freshness of the state. Default: `linearizable`, but `session` with `Quorate-Min-Zxid`.'
        required: false
        schema:
          type: string
          description: Required freshness of the state that a read sees.
          enum:
          - local
          - session
          - linearizable
      - name: path
        in: path
        description: The znode, without its leading slash; empty for the root.
        required: true
        schema:
          type: string
        example: app/config
      - name: Quorate-Min-Zxid
        in: header
        description: The `Quorate-Zxid` of an earlier response. The new response shows that state or a later one.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}:0x[0-9a-fA-F]{1,16}$
        example: 0x5eed:0x100000002
      - name: Quorate-Session
        in: header
        description: The session that the request belongs to. Requires `Quorate-Session-Secret`.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session. Requires `Quorate-Session`.
        required: false
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      responses:
        '200':
          description: The znodes that contain the text
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/SearchResult'
          x-other-content:
            application/x-ndjson:
              schema:
                $ref: '#/components/schemas/SearchLine'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/sessions:
    get:
      tags:
      - sessions
      summary: List the open sessions.
      description: Needs the scope `cluster:read`. A caller in a tenant needs `tenant:admin`, and gets the sessions of its tenant.
      operationId: listSessions
      parameters:
      - name: id
        in: query
        description: List only this session, if it is open.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: limit
        in: query
        description: 'Maximum number of sessions. Default: 100.'
        required: false
        schema:
          type: integer
          format: int32
          maximum: 1000
          minimum: 1
        example: 100
      - name: page_token
        in: query
        description: 'Start of the page: the `next_page_token` of the previous page.'
        required: false
        schema:
          type: string
          minLength: 1
      responses:
        '200':
          description: A page of sessions
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Sessions'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
    post:
      tags:
      - sessions
      summary: Open a session.
      description: Requests that belong to the session send `Quorate-Session` and `Quorate-Session-Secret`.
      operationId: openSession
      parameters: []
      requestBody:
        description: Options of the session; optional
        content:
          application/json:
            schema:
              oneOf:
              - $ref: '#/components/schemas/SessionWish'
              - type: 'null'
      responses:
        '201':
          description: Opened
          headers:
            Location:
              schema:
                type: string
              description: Absolute path of the new resource. Behind a proxy, a URL relative to that of the request.
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/OpenedSession'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/sessions/{id}:
    get:
      tags:
      - sessions
      summary: Check whether a session is alive.
      description: Like every request that belongs to a session, this request keeps the session alive.
      operationId: getSession
      parameters:
      - name: id
        in: path
        description: The session
        required: true
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session
        required: true
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      responses:
        '200':
          description: The session is alive
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Session'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
    delete:
      tags:
      - sessions
      summary: Close a session.
      description: |-
        Its ephemeral znodes are deleted in the same txn. Without the secret, this ends the session of another client, which
        needs the scope `cluster:admin`; in a tenant, `tenant:admin`.
      operationId: closeSession
      parameters:
      - name: id
        in: path
        description: The session
        required: true
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session
        required: false
        schema:
          type:
          - string
          - 'null'
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      responses:
        '204':
          description: Closed
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/sessions/{id}/keepalive:
    post:
      tags:
      - sessions
      summary: Keep a session alive.
      operationId: keepSession
      parameters:
      - name: id
        in: path
        description: The session
        required: true
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session
        required: true
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      responses:
        '200':
          description: The session is alive
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Session'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/sizes/{path}:
    get:
      tags:
      - znodes
      summary: Measure a subtree.
      description: |-
        Sums up a znode and its descendants as of one zxid, and lists the children whose subtrees are the biggest. The
        server visits every descendant, while it serves other requests. The caller needs READ on the znode.
      operationId: getSize
      parameters:
      - name: limit
        in: query
        description: 'Maximum number of listed children. Default: 20.'
        required: false
        schema:
          type: integer
          format: int32
          maximum: 1000
          minimum: 1
        example: 10
      - name: consistency
        in: query
        description: 'Required freshness of the state. Default: `linearizable`, but `session` with `Quorate-Min-Zxid`.'
        required: false
        schema:
          type: string
          description: Required freshness of the state that a read sees.
          enum:
          - local
          - session
          - linearizable
      - name: path
        in: path
        description: The znode, without its leading slash; empty for the root.
        required: true
        schema:
          type: string
        example: app/config
      - name: Quorate-Min-Zxid
        in: header
        description: The `Quorate-Zxid` of an earlier response. The new response shows that state or a later one.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}:0x[0-9a-fA-F]{1,16}$
        example: 0x5eed:0x100000002
      - name: Quorate-Session
        in: header
        description: The session that the request belongs to. Requires `Quorate-Session-Secret`.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session. Requires `Quorate-Session`.
        required: false
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      responses:
        '200':
          description: The size
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/SubtreeSize'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/stats/{path}:
    get:
      tags:
      - znodes
      summary: Get a znode's metadata.
      operationId: getStat
      parameters:
      - name: consistency
        in: query
        description: 'Required freshness of the state. Default: `linearizable`, but `session` with `Quorate-Min-Zxid`.'
        required: false
        schema:
          type: string
          description: Required freshness of the state that a read sees.
          enum:
          - local
          - session
          - linearizable
      - name: path
        in: path
        description: The znode, without its leading slash; empty for the root.
        required: true
        schema:
          type: string
        example: app/config
      - name: Quorate-Min-Zxid
        in: header
        description: The `Quorate-Zxid` of an earlier response. The new response shows that state or a later one.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}:0x[0-9a-fA-F]{1,16}$
        example: 0x5eed:0x100000002
      - name: Quorate-Session
        in: header
        description: The session that the request belongs to. Requires `Quorate-Session-Secret`.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session. Requires `Quorate-Session`.
        required: false
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      - name: If-None-Match
        in: header
        description: Entity tags of representations that the client has. If one of them is current, the response is 304.
        required: false
        schema:
          type: string
          pattern: ^(\*|(W/)?"[^"]*"(, *(W/)?"[^"]*")*)$
        example: '"0x100000002"'
      responses:
        '200':
          description: The metadata
          headers:
            ETag:
              schema:
                type: string
              description: Entity tag of the representation; based on the mzxid.
            Quorate-Stat-Aversion:
              schema:
                type: string
              description: Number of changes of the ACL since the znode's creation.
            Quorate-Stat-Ctime-Ms:
              schema:
                type: string
              description: Time of the znode's creation, in milliseconds since the Unix epoch.
            Quorate-Stat-Cversion:
              schema:
                type: string
              description: Number of creations and deletions of the znode's children.
            Quorate-Stat-Czxid:
              schema:
                type: string
              description: The txn that created the znode, `0x..`.
            Quorate-Stat-Data-Length:
              schema:
                type: string
              description: Size of the znode's data in bytes; 0 for null data.
            Quorate-Stat-Ephemeral-Owner:
              schema:
                type: string
              description: The session that owns an ephemeral znode.
            Quorate-Stat-Mtime-Ms:
              schema:
                type: string
              description: Time of the last change of the znode's data, in milliseconds since the Unix epoch.
            Quorate-Stat-Mzxid:
              schema:
                type: string
              description: The txn that last changed the znode's data, `0x..`.
            Quorate-Stat-Num-Children:
              schema:
                type: string
              description: Number of the znode's children.
            Quorate-Stat-Pzxid:
              schema:
                type: string
              description: The txn that last created or deleted a child of the znode, `0x..`.
            Quorate-Stat-Version:
              schema:
                type: string
              description: Number of changes of the data since the znode's creation.
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ZnodeStat'
        '304':
          description: Not modified (`If-None-Match`)
          headers:
            ETag:
              schema:
                type: string
              description: Entity tag of the representation; based on the mzxid.
            Quorate-Stat-Aversion:
              schema:
                type: string
              description: Number of changes of the ACL since the znode's creation.
            Quorate-Stat-Ctime-Ms:
              schema:
                type: string
              description: Time of the znode's creation, in milliseconds since the Unix epoch.
            Quorate-Stat-Cversion:
              schema:
                type: string
              description: Number of creations and deletions of the znode's children.
            Quorate-Stat-Czxid:
              schema:
                type: string
              description: The txn that created the znode, `0x..`.
            Quorate-Stat-Data-Length:
              schema:
                type: string
              description: Size of the znode's data in bytes; 0 for null data.
            Quorate-Stat-Ephemeral-Owner:
              schema:
                type: string
              description: The session that owns an ephemeral znode.
            Quorate-Stat-Mtime-Ms:
              schema:
                type: string
              description: Time of the last change of the znode's data, in milliseconds since the Unix epoch.
            Quorate-Stat-Mzxid:
              schema:
                type: string
              description: The txn that last changed the znode's data, `0x..`.
            Quorate-Stat-Num-Children:
              schema:
                type: string
              description: Number of the znode's children.
            Quorate-Stat-Pzxid:
              schema:
                type: string
              description: The txn that last created or deleted a child of the znode, `0x..`.
            Quorate-Stat-Version:
              schema:
                type: string
              description: Number of changes of the data since the znode's creation.
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/tenant:
    get:
      tags:
      - tenants
      summary: Get the caller's own tenant.
      operationId: getOwnTenant
      parameters: []
      responses:
        '200':
          description: The tenant
          headers:
            ETag:
              schema:
                type: string
              description: Entity tag of the tenant
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Tenant'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/tenants:
    get:
      tags:
      - tenants
      summary: List the tenants.
      operationId: listTenants
      parameters:
      - name: limit
        in: query
        description: 'Maximum number of tenants. Default: 1,000.'
        required: false
        schema:
          type: integer
          format: int32
          maximum: 1000
          minimum: 1
        example: 100
      - name: page_token
        in: query
        description: 'Start of the page: the `next_page_token` of the previous page.'
        required: false
        schema:
          type: string
          minLength: 1
      responses:
        '200':
          description: A page of tenants
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Tenants'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
    post:
      tags:
      - tenants
      summary: Create a tenant.
      description: The root of the tenant is empty, unless `adopt` takes over existing znodes.
      operationId: createTenant
      parameters: []
      requestBody:
        description: The tenant
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/TenantSpec'
        required: true
      responses:
        '201':
          description: Created
          headers:
            ETag:
              schema:
                type: string
              description: Entity tag of the tenant
            Location:
              schema:
                type: string
              description: Absolute path of the new resource. Behind a proxy, a URL relative to that of the request.
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Tenant'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/tenants/{name}:
    get:
      tags:
      - tenants
      summary: Get a tenant.
      operationId: getTenant
      parameters:
      - name: name
        in: path
        description: The tenant
        required: true
        schema:
          type: string
        example: shop
      responses:
        '200':
          description: The tenant
          headers:
            ETag:
              schema:
                type: string
              description: Entity tag of the tenant
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Tenant'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
    put:
      tags:
      - tenants
      summary: Change the limits of a tenant, suspend it or resume it.
      operationId: updateTenant
      parameters:
      - name: name
        in: path
        description: The tenant
        required: true
        schema:
          type: string
        example: shop
      - name: If-Match
        in: header
        description: Change the tenant only if it has this entity tag
        required: false
        schema:
          type:
          - string
          - 'null'
        example: '"0x100000002"'
      requestBody:
        description: The change
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/TenantChange'
        required: true
      responses:
        '200':
          description: Changed
          headers:
            ETag:
              schema:
                type: string
              description: Entity tag of the tenant
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Tenant'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
    delete:
      tags:
      - tenants
      summary: Delete a tenant with all its znodes.
      description: |-
        Its callers are refused from the response on. The servers delete its znodes after the response. If a tenant of the
        same name is created later, it refuses earlier tokens.
      operationId: deleteTenant
      parameters:
      - name: name
        in: path
        description: The tenant
        required: true
        schema:
          type: string
        example: shop
      responses:
        '204':
          description: Deleted
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/tenants/{name}/revocations:
    post:
      tags:
      - tenants
      summary: Revoke the tokens of a tenant.
      description: |-
        Refuses tokens for the tenant that were issued before the request, and ends the streams that depend on them. Callers
        of the tenant need the scope `tenant:admin`.
      operationId: revokeTenantTokens
      parameters:
      - name: name
        in: path
        description: The tenant
        required: true
        schema:
          type: string
        example: shop
      requestBody:
        description: The tokens; optional
        content:
          application/json:
            schema:
              oneOf:
              - $ref: '#/components/schemas/TenantRevocation'
              - type: 'null'
      responses:
        '204':
          description: Revoked
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/tree/{path}:
    get:
      tags:
      - znodes
      summary: Get a subtree.
      description: |-
        Returns the znode and its descendants as of one zxid, while writes continue: parents before their children, siblings
        ordered by the bytes of their names. Znodes that the client may not read are left out, with their descendants. The
        response is one JSON document, or with `Accept: application/x-ndjson` one line for each znode and one for the end.
        A failure can interrupt the response: it is complete only if the document is valid JSON, or if the last line is the
        one for the end.

        With `at`, the subtree has the znodes that the client could read then and may read now.
      operationId: getTree
      parameters:
      - name: depth
        in: query
        description: 'Maximum depth below the root of the subtree: 0 for the root only, 1 for its children too. Default: no limit.'
        required: false
        schema:
          type: integer
          format: int32
          minimum: 0
        example: 1
      - name: limit
        in: query
        description: 'Maximum number of znodes; `truncated` tells whether there are more. Default: no limit.'
        required: false
        schema:
          type: integer
          format: int64
          minimum: 1
        example: 1000
      - name: with
        in: query
        description: 'Details of each znode besides its stat: `data`, `acl`, or `data,acl`.'
        required: false
        schema:
          type: string
          pattern: ^(data|acl)(,(data|acl))*$
        example: data
      - name: for_copy
        in: query
        description: Report the modes with which to create copies. The directory of a lock then has a reserved `ttl_ms`.
        required: false
        schema:
          type: boolean
        example: false
      - name: at
        in: query
        description: |-
          Get the subtree as it was: after the txn with this zxid, which may be decimal, or at this time (RFC 3339). The
          status is 410 if the server's history does not reach back that far. Default: the present subtree.
        required: false
        schema:
          type: string
          minLength: 1
      - name: consistency
        in: query
        description: 'Required freshness of the state. Default: `linearizable`, but `session` with `Quorate-Min-Zxid`.'
        required: false
        schema:
          type: string
          description: Required freshness of the state that a read sees.
          enum:
          - local
          - session
          - linearizable
      - name: from_disk
        in: query
        description: If the history in memory does not reach back to `at`, read the log on disk. That can take many seconds.
        required: false
        schema:
          type: boolean
      - name: path
        in: path
        description: The znode, without its leading slash; empty for the root.
        required: true
        schema:
          type: string
        example: app/config
      - name: Quorate-Min-Zxid
        in: header
        description: The `Quorate-Zxid` of an earlier response. The new response shows that state or a later one.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}:0x[0-9a-fA-F]{1,16}$
        example: 0x5eed:0x100000002
      - name: Quorate-Session
        in: header
        description: The session that the request belongs to. Requires `Quorate-Session-Secret`.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session. Requires `Quorate-Session`.
        required: false
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      responses:
        '200':
          description: The subtree
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Tree'
          x-other-content:
            application/x-ndjson:
              schema:
                $ref: '#/components/schemas/TreeLine'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/watch:
    get:
      tags:
      - watch
      summary: Watch znodes.
      description: |-
        The stream has these events: `created`, `changed` and `deleted`; `children` for a child of a path that is watched
        with `children=true`; `bookmark`, which only advances the id, so that less is repeated after an interruption; and
        `reset` if the servers' history no longer includes the next change, or you have gained or lost access to znodes. After a
        `reset`, discard your state: the present state follows, and a `bookmark` marks its end.

        An event id has an opaque position for each path, separated by commas, then `-` and the id of the timeline,
        which changes when a restore replaces the ensemble's data. An interrupted stream resumes with the first change after
        its last id. Browsers send this id as `Last-Event-ID` automatically; other clients may use `from`. If the timeline
        or the caller's names or roles have changed, or the id is from within a state, a stream with `Last-Event-ID` starts
        with a `reset`. Browsers do not reconnect after an error. So
        requests whose `Accept` begins with `text/event-stream` get an empty stream instead of 429, 503, 504 and 507.

        The stream also ends when the caller's token expires. With a newer token it can be resumed; with the same token the
        response is 401.

        With `Accept: application/x-ndjson` the same events are lines of JSON, each with its `type` and `id`. With `wait`,
        or `Accept: application/json`, the request is a long poll: it returns one document as soon as there is an event.
        `next` in the document is the `from` of the next request. No event between the two requests is lost.
      operationId: watchNegotiated
      parameters:
      - name: path
        in: query
        description: The znode to watch, which need not exist. Repeat the parameter for several watches on one stream.
        required: true
        schema:
          type: array
          items:
            type: string
          minItems: 1
        example:
        - /app/config
      - name: recursive
        in: query
        description: Watch all descendants of each path too.
        required: false
        schema:
          type: boolean
      - name: children
        in: query
        description: Watch the creation and deletion of the znode at each path and of its children, but not their data.
        required: false
        schema:
          type: boolean
      - name: initial
        in: query
        description: Send the present state first, as `created` events and a `bookmark`, then changes.
        required: false
        schema:
          type: boolean
      - name: data
        in: query
        description: Include the znode's data in events.
        required: false
        schema:
          type: boolean
      - name: previous
        in: query
        description: Include the znode's data before each change or deletion.
        required: false
        schema:
          type: boolean
      - name: from
        in: query
        description: |-
          Start with the first change after this event id, or after this zxid, which may be decimal. Ignored if
          `Last-Event-ID` is present.
        required: false
        schema:
          type: string
          minLength: 1
        example: 0x100000007.0
      - name: wait
        in: query
        description: |-
          Long poll: return one JSON document as soon as there is an event, or after this time: `500ms`, `30s`, `1m`; at
          most one minute.
        required: false
        schema:
          type: string
          pattern: ^[0-9]+(ms|s|m)$
        example: 30s
      - name: keep_session
        in: query
        description: Keep the session in `Quorate-Session` alive while a long poll waits. If that fails, the poll returns early.
        required: false
        schema:
          type: boolean
      - name: consistency
        in: query
        description: |-
          With `local`, the watch also starts without a quorum, from a state that may be old. Bookmarks and long polls then
          have `stale`.
        required: false
        schema:
          type: string
          description: Required freshness of the state that a read sees.
          enum:
          - local
          - session
          - linearizable
      - name: Last-Event-ID
        in: header
        description: The id of the last received event
        required: false
        schema:
          type:
          - string
          - 'null'
        example: 0x100000007.0
      - name: Quorate-Min-Zxid
        in: header
        description: The `Quorate-Zxid` of an earlier response. The new response shows that state or a later one.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}:0x[0-9a-fA-F]{1,16}$
        example: 0x5eed:0x100000002
      - name: Quorate-Session
        in: header
        description: The session that the request belongs to. Requires `Quorate-Session-Secret`.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session. Requires `Quorate-Session`.
        required: false
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      responses:
        '200':
          description: The stream, or the events of a long poll
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Events'
          x-other-content:
            application/x-ndjson:
              schema:
                $ref: '#/components/schemas/Told'
            text/event-stream:
              schema:
                $ref: '#/components/schemas/Event'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '410':
          description: The servers' history no longer includes the changes since `from`
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/whoami:
    get:
      tags:
      - cluster
      summary: Get the caller's identities, tenant and scopes.
      description: |-
        If the gateway passes tokens on, these are the identities in the caller's token. Otherwise they are those of the
        gateway, because the servers cannot tell its HTTP clients apart.
      operationId: whoAmI
      parameters: []
      responses:
        '200':
          description: The caller
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/WhoAmI'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
  /v1/znodes/{path}:
    get:
      tags:
      - znodes
      summary: Read a znode.
      description: |-
        Returns the raw data, or with `Accept: application/vnd.quorate+json` the envelope, which includes the stat. The
        servers do not store a media type, so raw data is `application/octet-stream`, with two exceptions: JSON is
        `application/json` for browsers and for callers that accept this type, and other text is `text/plain` for browsers.
      operationId: getZnodeNegotiated
      parameters:
      - name: consistency
        in: query
        description: 'Required freshness of the state. Default: `linearizable`, but `session` with `Quorate-Min-Zxid`.'
        required: false
        schema:
          type: string
          description: Required freshness of the state that a read sees.
          enum:
          - local
          - session
          - linearizable
      - name: path
        in: path
        description: The znode, without its leading slash; empty for the root.
        required: true
        schema:
          type: string
        example: app/config
      - name: Quorate-Min-Zxid
        in: header
        description: The `Quorate-Zxid` of an earlier response. The new response shows that state or a later one.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}:0x[0-9a-fA-F]{1,16}$
        example: 0x5eed:0x100000002
      - name: Quorate-Session
        in: header
        description: The session that the request belongs to. Requires `Quorate-Session-Secret`.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session. Requires `Quorate-Session`.
        required: false
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      - name: If-None-Match
        in: header
        description: Entity tags of representations that the client has. If one of them is current, the response is 304.
        required: false
        schema:
          type: string
          pattern: ^(\*|(W/)?"[^"]*"(, *(W/)?"[^"]*")*)$
        example: '"0x100000002"'
      - name: If-Match
        in: header
        description: Entity tags of acceptable representations. If none of them is current, the response is 412.
        required: false
        schema:
          type: string
          pattern: ^(\*|(W/)?"[^"]*"(, *(W/)?"[^"]*")*)$
        example: '"0x100000002"'
      responses:
        '200':
          description: The data, or the envelope
          headers:
            ETag:
              schema:
                type: string
              description: Entity tag of the representation; based on the mzxid.
            Quorate-Data-Null:
              schema:
                type: string
              description: '`true` if the data is null, as opposed to empty.'
            Quorate-Stat-Aversion:
              schema:
                type: string
              description: Number of changes of the ACL since the znode's creation.
            Quorate-Stat-Ctime-Ms:
              schema:
                type: string
              description: Time of the znode's creation, in milliseconds since the Unix epoch.
            Quorate-Stat-Cversion:
              schema:
                type: string
              description: Number of creations and deletions of the znode's children.
            Quorate-Stat-Czxid:
              schema:
                type: string
              description: The txn that created the znode, `0x..`.
            Quorate-Stat-Data-Length:
              schema:
                type: string
              description: Size of the znode's data in bytes; 0 for null data.
            Quorate-Stat-Ephemeral-Owner:
              schema:
                type: string
              description: The session that owns an ephemeral znode.
            Quorate-Stat-Mtime-Ms:
              schema:
                type: string
              description: Time of the last change of the znode's data, in milliseconds since the Unix epoch.
            Quorate-Stat-Mzxid:
              schema:
                type: string
              description: The txn that last changed the znode's data, `0x..`.
            Quorate-Stat-Num-Children:
              schema:
                type: string
              description: Number of the znode's children.
            Quorate-Stat-Pzxid:
              schema:
                type: string
              description: The txn that last created or deleted a child of the znode, `0x..`.
            Quorate-Stat-Version:
              schema:
                type: string
              description: Number of changes of the data since the znode's creation.
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/vnd.quorate+json:
              schema:
                $ref: '#/components/schemas/Znode'
          x-other-content:
            application/json:
              schema: {}
            application/octet-stream:
              example: hello
              schema:
                type: string
            text/plain:
              schema:
                type: string
        '304':
          description: Not modified (`If-None-Match`)
          headers:
            ETag:
              schema:
                type: string
              description: Entity tag of the representation; based on the mzxid.
            Quorate-Stat-Aversion:
              schema:
                type: string
              description: Number of changes of the ACL since the znode's creation.
            Quorate-Stat-Ctime-Ms:
              schema:
                type: string
              description: Time of the znode's creation, in milliseconds since the Unix epoch.
            Quorate-Stat-Cversion:
              schema:
                type: string
              description: Number of creations and deletions of the znode's children.
            Quorate-Stat-Czxid:
              schema:
                type: string
              description: The txn that created the znode, `0x..`.
            Quorate-Stat-Data-Length:
              schema:
                type: string
              description: Size of the znode's data in bytes; 0 for null data.
            Quorate-Stat-Ephemeral-Owner:
              schema:
                type: string
              description: The session that owns an ephemeral znode.
            Quorate-Stat-Mtime-Ms:
              schema:
                type: string
              description: Time of the last change of the znode's data, in milliseconds since the Unix epoch.
            Quorate-Stat-Mzxid:
              schema:
                type: string
              description: The txn that last changed the znode's data, `0x..`.
            Quorate-Stat-Num-Children:
              schema:
                type: string
              description: Number of the znode's children.
            Quorate-Stat-Pzxid:
              schema:
                type: string
              description: The txn that last created or deleted a child of the znode, `0x..`.
            Quorate-Stat-Version:
              schema:
                type: string
              description: Number of changes of the data since the znode's creation.
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
    put:
      tags:
      - znodes
      summary: Write a znode.
      description: |-
        Without a condition, a missing znode is created. With `If-Match` and the entity tag of a read, the write fails if
        the data has changed since that read. With `If-None-Match: *`, the write fails if the znode exists.

        With `mode=ttl`, the request is a heartbeat: it restarts the time to live, or creates a missing TTL znode.
      operationId: putZnodeNegotiated
      parameters:
      - name: version
        in: query
        description: |-
          Expected `version` of the stat. Unlike a version, `If-Match` also detects that the znode was deleted and created
          again.
        required: false
        schema:
          type: integer
          format: int32
        example: 3
      - name: parents
        in: query
        description: Create missing ancestors too.
        required: false
        schema:
          type: boolean
      - name: mode
        in: query
        description: Kind of the znode if this request creates it. An existing znode keeps its kind and its `ttl_ms`.
        required: false
        schema:
          type: string
          description: The kinds of znodes that a write can create.
          enum:
          - persistent
          - ttl
      - name: ttl_ms
        in: query
        description: 'For the mode `ttl`: the znode is deleted after this number of milliseconds without children and changes.'
        required: false
        schema:
          type: integer
          format: int64
          maximum: 1099511627775
          minimum: 1
      - name: path
        in: path
        description: The znode, without its leading slash; empty for the root.
        required: true
        schema:
          type: string
        example: app/config
      - name: Quorate-Min-Zxid
        in: header
        description: The `Quorate-Zxid` of an earlier response. The new response shows that state or a later one.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}:0x[0-9a-fA-F]{1,16}$
        example: 0x5eed:0x100000002
      - name: Quorate-Session
        in: header
        description: The session that the request belongs to. Requires `Quorate-Session-Secret`.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session. Requires `Quorate-Session`.
        required: false
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      - name: If-Match
        in: header
        description: 'Write only if the data has not changed since the response with this entity tag. `*`: only if the znode exists. A recursive delete accepts only `*`.'
        required: false
        schema:
          type: string
          pattern: ^(\*|(W/)?"[^"]*"(, *(W/)?"[^"]*")*)$
        example: '"0x100000002"'
      - name: If-None-Match
        in: header
        description: '`*`: only if the znode does not exist.'
        required: false
        schema:
          type: string
          pattern: ^\*$
        example: '*'
      - name: Idempotency-Key
        in: header
        description: 'Identifies the write. Once the write is applied, a retry with the same key is not applied again and gets the same response. A refusal is not stored: a retry of a refused write is decided anew. With a session, the key is a number from 1 that grows with every write. Without a session, a key should be random, such as a UUID, so that no other caller uses the same key, and a retry needs `Quorate-In-Doubt-Ms`.'
        required: false
        schema:
          type: string
          pattern: ^[!-~]{1,255}$
        example: 0b6f1d5e-8a2e-4c39-a3f5-0d3b3f8f3c11
      - name: Quorate-In-Doubt-Ms
        in: header
        description: 'For a retry with an `Idempotency-Key` and without a session: the milliseconds since the first attempt was sent. If the servers may have deleted the result of that attempt, the response is 409 `REQUEST_ID_FORGOTTEN`. Without this header, a retry after more than a minute may count as a new write.'
        required: false
        schema:
          type: string
          pattern: ^[0-9]{1,9}$
        example: '1500'
      - name: Prefer
        in: header
        description: 'Content of the response: `return=minimal` for no body, `return=representation` for the same body as in a response to GET. Default: the path and the stat.'
        required: false
        schema:
          type: string
        example: return=minimal
      requestBody:
        description: The data, of any type, or the envelope
        content:
          application/vnd.quorate+json:
            schema:
              $ref: '#/components/schemas/ZnodeData'
        required: true
        x-other-content:
          application/octet-stream:
            example: hello
            schema:
              type: string
      responses:
        '200':
          description: Written
          headers:
            ETag:
              schema:
                type: string
              description: Entity tag of the representation; based on the mzxid.
            Preference-Applied:
              schema:
                type: string
              description: The applied part of `Prefer`.
            Quorate-Data-Null:
              schema:
                type: string
              description: '`true` if the data is null, as opposed to empty.'
            Quorate-Stat-Aversion:
              schema:
                type: string
              description: Number of changes of the ACL since the znode's creation.
            Quorate-Stat-Ctime-Ms:
              schema:
                type: string
              description: Time of the znode's creation, in milliseconds since the Unix epoch.
            Quorate-Stat-Cversion:
              schema:
                type: string
              description: Number of creations and deletions of the znode's children.
            Quorate-Stat-Czxid:
              schema:
                type: string
              description: The txn that created the znode, `0x..`.
            Quorate-Stat-Data-Length:
              schema:
                type: string
              description: Size of the znode's data in bytes; 0 for null data.
            Quorate-Stat-Ephemeral-Owner:
              schema:
                type: string
              description: The session that owns an ephemeral znode.
            Quorate-Stat-Mtime-Ms:
              schema:
                type: string
              description: Time of the last change of the znode's data, in milliseconds since the Unix epoch.
            Quorate-Stat-Mzxid:
              schema:
                type: string
              description: The txn that last changed the znode's data, `0x..`.
            Quorate-Stat-Num-Children:
              schema:
                type: string
              description: Number of the znode's children.
            Quorate-Stat-Pzxid:
              schema:
                type: string
              description: The txn that last created or deleted a child of the znode, `0x..`.
            Quorate-Stat-Version:
              schema:
                type: string
              description: Number of changes of the data since the znode's creation.
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/vnd.quorate+json:
              schema:
                $ref: '#/components/schemas/Written'
        '201':
          description: Created
          headers:
            ETag:
              schema:
                type: string
              description: Entity tag of the representation; based on the mzxid.
            Location:
              schema:
                type: string
              description: Absolute path of the new resource. Behind a proxy, a URL relative to that of the request.
            Preference-Applied:
              schema:
                type: string
              description: The applied part of `Prefer`.
            Quorate-Data-Null:
              schema:
                type: string
              description: '`true` if the data is null, as opposed to empty.'
            Quorate-Stat-Aversion:
              schema:
                type: string
              description: Number of changes of the ACL since the znode's creation.
            Quorate-Stat-Ctime-Ms:
              schema:
                type: string
              description: Time of the znode's creation, in milliseconds since the Unix epoch.
            Quorate-Stat-Cversion:
              schema:
                type: string
              description: Number of creations and deletions of the znode's children.
            Quorate-Stat-Czxid:
              schema:
                type: string
              description: The txn that created the znode, `0x..`.
            Quorate-Stat-Data-Length:
              schema:
                type: string
              description: Size of the znode's data in bytes; 0 for null data.
            Quorate-Stat-Ephemeral-Owner:
              schema:
                type: string
              description: The session that owns an ephemeral znode.
            Quorate-Stat-Mtime-Ms:
              schema:
                type: string
              description: Time of the last change of the znode's data, in milliseconds since the Unix epoch.
            Quorate-Stat-Mzxid:
              schema:
                type: string
              description: The txn that last changed the znode's data, `0x..`.
            Quorate-Stat-Num-Children:
              schema:
                type: string
              description: Number of the znode's children.
            Quorate-Stat-Pzxid:
              schema:
                type: string
              description: The txn that last created or deleted a child of the znode, `0x..`.
            Quorate-Stat-Version:
              schema:
                type: string
              description: Number of changes of the data since the znode's creation.
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/vnd.quorate+json:
              schema:
                $ref: '#/components/schemas/Written'
        '204':
          description: 'Written, with `Prefer: return=minimal`'
          headers:
            ETag:
              schema:
                type: string
              description: Entity tag of the representation; based on the mzxid.
            Preference-Applied:
              schema:
                type: string
              description: The applied part of `Prefer`.
            Quorate-Stat-Aversion:
              schema:
                type: string
              description: Number of changes of the ACL since the znode's creation.
            Quorate-Stat-Ctime-Ms:
              schema:
                type: string
              description: Time of the znode's creation, in milliseconds since the Unix epoch.
            Quorate-Stat-Cversion:
              schema:
                type: string
              description: Number of creations and deletions of the znode's children.
            Quorate-Stat-Czxid:
              schema:
                type: string
              description: The txn that created the znode, `0x..`.
            Quorate-Stat-Data-Length:
              schema:
                type: string
              description: Size of the znode's data in bytes; 0 for null data.
            Quorate-Stat-Ephemeral-Owner:
              schema:
                type: string
              description: The session that owns an ephemeral znode.
            Quorate-Stat-Mtime-Ms:
              schema:
                type: string
              description: Time of the last change of the znode's data, in milliseconds since the Unix epoch.
            Quorate-Stat-Mzxid:
              schema:
                type: string
              description: The txn that last changed the znode's data, `0x..`.
            Quorate-Stat-Num-Children:
              schema:
                type: string
              description: Number of the znode's children.
            Quorate-Stat-Pzxid:
              schema:
                type: string
              description: The txn that last created or deleted a child of the znode, `0x..`.
            Quorate-Stat-Version:
              schema:
                type: string
              description: Number of changes of the data since the znode's creation.
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
    post:
      tags:
      - znodes
      summary: Create a znode.
      description: A sequential mode appends digits to the path, which may then end with `/`. `Location` has the URL of the new znode.
      operationId: createZnodeNegotiated
      parameters:
      - name: mode
        in: query
        description: Kind of znode.
        required: false
        schema:
          type: string
          description: The kind of a new znode.
          enum:
          - persistent
          - sequential
          - ephemeral
          - ephemeral-sequential
          - container
          - ttl
          - ttl-sequential
      - name: ttl_ms
        in: query
        description: 'For the TTL modes: the znode is deleted after this number of milliseconds without children and changes.'
        required: false
        schema:
          type: integer
          format: int64
          maximum: 1099511627775
          minimum: 1
        example: 60000
      - name: parents
        in: query
        description: Create missing ancestors too.
        required: false
        schema:
          type: boolean
      - name: path
        in: path
        description: The znode, without its leading slash; empty for the root.
        required: true
        schema:
          type: string
        example: app/config
      - name: Quorate-Min-Zxid
        in: header
        description: The `Quorate-Zxid` of an earlier response. The new response shows that state or a later one.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}:0x[0-9a-fA-F]{1,16}$
        example: 0x5eed:0x100000002
      - name: Quorate-Session
        in: header
        description: The session that the request belongs to. Requires `Quorate-Session-Secret`.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session. Requires `Quorate-Session`.
        required: false
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      - name: If-None-Match
        in: header
        description: '`*`: only if the znode does not exist.'
        required: false
        schema:
          type: string
          pattern: ^\*$
        example: '*'
      - name: Idempotency-Key
        in: header
        description: 'Identifies the write. Once the write is applied, a retry with the same key is not applied again and gets the same response. A refusal is not stored: a retry of a refused write is decided anew. With a session, the key is a number from 1 that grows with every write. Without a session, a key should be random, such as a UUID, so that no other caller uses the same key, and a retry needs `Quorate-In-Doubt-Ms`.'
        required: false
        schema:
          type: string
          pattern: ^[!-~]{1,255}$
        example: 0b6f1d5e-8a2e-4c39-a3f5-0d3b3f8f3c11
      - name: Quorate-In-Doubt-Ms
        in: header
        description: 'For a retry with an `Idempotency-Key` and without a session: the milliseconds since the first attempt was sent. If the servers may have deleted the result of that attempt, the response is 409 `REQUEST_ID_FORGOTTEN`. Without this header, a retry after more than a minute may count as a new write.'
        required: false
        schema:
          type: string
          pattern: ^[0-9]{1,9}$
        example: '1500'
      - name: Prefer
        in: header
        description: 'Content of the response: `return=minimal` for no body, `return=representation` for the same body as in a response to GET. Default: the path and the stat.'
        required: false
        schema:
          type: string
        example: return=minimal
      requestBody:
        description: The data, of any type, or the envelope
        content:
          application/vnd.quorate+json:
            schema:
              $ref: '#/components/schemas/ZnodeData'
        required: true
        x-other-content:
          application/octet-stream:
            example: hello
            schema:
              type: string
      responses:
        '201':
          description: Created
          headers:
            ETag:
              schema:
                type: string
              description: Entity tag of the representation; based on the mzxid.
            Location:
              schema:
                type: string
              description: Absolute path of the new resource. Behind a proxy, a URL relative to that of the request.
            Preference-Applied:
              schema:
                type: string
              description: The applied part of `Prefer`.
            Quorate-Data-Null:
              schema:
                type: string
              description: '`true` if the data is null, as opposed to empty.'
            Quorate-Stat-Aversion:
              schema:
                type: string
              description: Number of changes of the ACL since the znode's creation.
            Quorate-Stat-Ctime-Ms:
              schema:
                type: string
              description: Time of the znode's creation, in milliseconds since the Unix epoch.
            Quorate-Stat-Cversion:
              schema:
                type: string
              description: Number of creations and deletions of the znode's children.
            Quorate-Stat-Czxid:
              schema:
                type: string
              description: The txn that created the znode, `0x..`.
            Quorate-Stat-Data-Length:
              schema:
                type: string
              description: Size of the znode's data in bytes; 0 for null data.
            Quorate-Stat-Ephemeral-Owner:
              schema:
                type: string
              description: The session that owns an ephemeral znode.
            Quorate-Stat-Mtime-Ms:
              schema:
                type: string
              description: Time of the last change of the znode's data, in milliseconds since the Unix epoch.
            Quorate-Stat-Mzxid:
              schema:
                type: string
              description: The txn that last changed the znode's data, `0x..`.
            Quorate-Stat-Num-Children:
              schema:
                type: string
              description: Number of the znode's children.
            Quorate-Stat-Pzxid:
              schema:
                type: string
              description: The txn that last created or deleted a child of the znode, `0x..`.
            Quorate-Stat-Version:
              schema:
                type: string
              description: Number of changes of the data since the znode's creation.
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/vnd.quorate+json:
              schema:
                $ref: '#/components/schemas/Written'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
    delete:
      tags:
      - znodes
      summary: Delete a znode.
      description: Without `recursive=true`, the znode must have no children.
      operationId: deleteZnodeNegotiated
      parameters:
      - name: version
        in: query
        description: Expected `version` of the stat. Not with `recursive`.
        required: false
        schema:
          type: integer
          format: int32
      - name: recursive
        in: query
        description: Delete all descendants too, in one txn.
        required: false
        schema:
          type: boolean
      - name: max
        in: query
        description: |-
          With `recursive`: maximum number of znodes to delete. If there are more, the request fails with TOO_MANY.
          Default and maximum: 10,000.
        required: false
        schema:
          type: integer
          format: int32
          maximum: 10000
          minimum: 1
        example: 100
      - name: path
        in: path
        description: The znode, without its leading slash; empty for the root.
        required: true
        schema:
          type: string
        example: app/config
      - name: Quorate-Min-Zxid
        in: header
        description: The `Quorate-Zxid` of an earlier response. The new response shows that state or a later one.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}:0x[0-9a-fA-F]{1,16}$
        example: 0x5eed:0x100000002
      - name: Quorate-Session
        in: header
        description: The session that the request belongs to. Requires `Quorate-Session-Secret`.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session. Requires `Quorate-Session`.
        required: false
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      - name: If-Match
        in: header
        description: 'Write only if the data has not changed since the response with this entity tag. `*`: only if the znode exists. A recursive delete accepts only `*`.'
        required: false
        schema:
          type: string
          pattern: ^(\*|(W/)?"[^"]*"(, *(W/)?"[^"]*")*)$
        example: '"0x100000002"'
      - name: Idempotency-Key
        in: header
        description: 'Identifies the write. Once the write is applied, a retry with the same key is not applied again and gets the same response. A refusal is not stored: a retry of a refused write is decided anew. With a session, the key is a number from 1 that grows with every write. Without a session, a key should be random, such as a UUID, so that no other caller uses the same key, and a retry needs `Quorate-In-Doubt-Ms`.'
        required: false
        schema:
          type: string
          pattern: ^[!-~]{1,255}$
        example: 0b6f1d5e-8a2e-4c39-a3f5-0d3b3f8f3c11
      - name: Quorate-In-Doubt-Ms
        in: header
        description: 'For a retry with an `Idempotency-Key` and without a session: the milliseconds since the first attempt was sent. If the servers may have deleted the result of that attempt, the response is 409 `REQUEST_ID_FORGOTTEN`. Without this header, a retry after more than a minute may count as a new write.'
        required: false
        schema:
          type: string
          pattern: ^[0-9]{1,9}$
        example: '1500'
      responses:
        '204':
          description: Deleted
          headers:
            Quorate-Deleted:
              schema:
                type: integer
                format: int32
                minimum: 0
              description: Number of deleted znodes
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
        default:
          description: Error
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
          content:
            application/problem+json:
              schema:
                $ref: '#/components/schemas/Problem'
    head:
      tags:
      - znodes
      summary: Check whether a znode exists.
      description: Returns the same headers as a read, without the data.
      operationId: headZnodeNegotiated
      parameters:
      - name: consistency
        in: query
        description: 'Required freshness of the state. Default: `linearizable`, but `session` with `Quorate-Min-Zxid`.'
        required: false
        schema:
          type: string
          description: Required freshness of the state that a read sees.
          enum:
          - local
          - session
          - linearizable
      - name: path
        in: path
        description: The znode, without its leading slash; empty for the root.
        required: true
        schema:
          type: string
        example: app/config
      - name: Quorate-Min-Zxid
        in: header
        description: The `Quorate-Zxid` of an earlier response. The new response shows that state or a later one.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}:0x[0-9a-fA-F]{1,16}$
        example: 0x5eed:0x100000002
      - name: Quorate-Session
        in: header
        description: The session that the request belongs to. Requires `Quorate-Session-Secret`.
        required: false
        schema:
          type: string
          pattern: ^0x[0-9a-fA-F]{1,16}$
        example: '0x1f00000001'
      - name: Quorate-Session-Secret
        in: header
        description: Proves ownership of the session. Requires `Quorate-Session`.
        required: false
        schema:
          type: string
          pattern: ^[0-9A-Za-z_-]{22}$
        example: AAECAwQFBgcICQoLDA0ODw
      - name: If-None-Match
        in: header
        description: Entity tags of representations that the client has. If one of them is current, the response is 304.
        required: false
        schema:
          type: string
          pattern: ^(\*|(W/)?"[^"]*"(, *(W/)?"[^"]*")*)$
        example: '"0x100000002"'
      - name: If-Match
        in: header
        description: Entity tags of acceptable representations. If none of them is current, the response is 412.
        required: false
        schema:
          type: string
          pattern: ^(\*|(W/)?"[^"]*"(, *(W/)?"[^"]*")*)$
        example: '"0x100000002"'
      responses:
        '200':
          description: The znode exists
          headers:
            ETag:
              schema:
                type: string
              description: Entity tag of the representation; based on the mzxid.
            Quorate-Stat-Aversion:
              schema:
                type: string
              description: Number of changes of the ACL since the znode's creation.
            Quorate-Stat-Ctime-Ms:
              schema:
                type: string
              description: Time of the znode's creation, in milliseconds since the Unix epoch.
            Quorate-Stat-Cversion:
              schema:
                type: string
              description: Number of creations and deletions of the znode's children.
            Quorate-Stat-Czxid:
              schema:
                type: string
              description: The txn that created the znode, `0x..`.
            Quorate-Stat-Data-Length:
              schema:
                type: string
              description: Size of the znode's data in bytes; 0 for null data.
            Quorate-Stat-Ephemeral-Owner:
              schema:
                type: string
              description: The session that owns an ephemeral znode.
            Quorate-Stat-Mtime-Ms:
              schema:
                type: string
              description: Time of the last change of the znode's data, in milliseconds since the Unix epoch.
            Quorate-Stat-Mzxid:
              schema:
                type: string
              description: The txn that last changed the znode's data, `0x..`.
            Quorate-Stat-Num-Children:
              schema:
                type: string
              description: Number of the znode's children.
            Quorate-Stat-Pzxid:
              schema:
                type: string
              description: The txn that last created or deleted a child of the znode, `0x..`.
            Quorate-Stat-Version:
              schema:
                type: string
              description: Number of changes of the data since the znode's creation.
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
        '304':
          description: Not modified (`If-None-Match`)
          headers:
            ETag:
              schema:
                type: string
              description: Entity tag of the representation; based on the mzxid.
            Quorate-Stat-Aversion:
              schema:
                type: string
              description: Number of changes of the ACL since the znode's creation.
            Quorate-Stat-Ctime-Ms:
              schema:
                type: string
              description: Time of the znode's creation, in milliseconds since the Unix epoch.
            Quorate-Stat-Cversion:
              schema:
                type: string
              description: Number of creations and deletions of the znode's children.
            Quorate-Stat-Czxid:
              schema:
                type: string
              description: The txn that created the znode, `0x..`.
            Quorate-Stat-Data-Length:
              schema:
                type: string
              description: Size of the znode's data in bytes; 0 for null data.
            Quorate-Stat-Ephemeral-Owner:
              schema:
                type: string
              description: The session that owns an ephemeral znode.
            Quorate-Stat-Mtime-Ms:
              schema:
                type: string
              description: Time of the last change of the znode's data, in milliseconds since the Unix epoch.
            Quorate-Stat-Mzxid:
              schema:
                type: string
              description: The txn that last changed the znode's data, `0x..`.
            Quorate-Stat-Num-Children:
              schema:
                type: string
              description: Number of the znode's children.
            Quorate-Stat-Pzxid:
              schema:
                type: string
              description: The txn that last created or deleted a child of the znode, `0x..`.
            Quorate-Stat-Version:
              schema:
                type: string
              description: Number of changes of the data since the znode's creation.
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
        '401':
          description: The token is missing or not valid
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
        '403':
          description: The caller lacks a permission or a scope
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            WWW-Authenticate:
              schema:
                type: string
              description: Which token is needed (RFC 6750). Missing in a 403 of servers that ignore tokens.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
        default:
          description: Error, without a body
          headers:
            Quorate-Zxid:
              schema:
                type: string
              description: Cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`.
            X-Request-Id:
              schema:
                type: string
              description: 'Identifies the request in logs: the client''s own id, or a generated one.'
components:
  schemas:
    Absence:
      type: object
      description: Why a server has not reported.
      required:
      - server_id
      - reason
      - text
      properties:
        reason:
          type: string
          description: |-
            `down`: the server does not run. `cut_off`: there is no connection, but it may run. `no_answer`: it has not
            answered in time, or is not a member yet.
          example: down
        server_id:
          type: integer
          format: int64
          description: The server's id.
          example: 3
          minimum: 0
        text:
          type: string
          description: The reason, for people.
          example: connection refused
    AccessAnswer:
      type: object
      description: The caller's permissions on a znode.
      required:
      - path
      - zxid
      - allowed
      - granted
      - entries
      properties:
        allowed:
          type: boolean
          description: The caller has all requested permissions.
          example: true
        entries:
          type: array
          items:
            $ref: '#/components/schemas/AclEntry'
          description: |-
            The ACL entries that grant these permissions. Empty for a caller without permissions, and for a superuser, whom
            no ACL restricts.
        granted:
          type: string
          description: All permissions of the caller on the znode.
          example: cdrwa
          pattern: ^[cdrwa]*$
        path:
          type: string
          description: The znode.
          example: /app/config
        zxid:
          type: string
          description: The zxid of the state in which the ACL was read.
          example: '0x10000000a'
          pattern: ^0x[0-9a-f]{1,16}$
    AccessQuestion:
      type: object
      description: A question about the caller's permissions.
      required:
      - path
      - perms
      properties:
        path:
          type: string
          description: The znode. Creating or deleting a znode needs `c` or `d` on its parent.
          example: /app/config
        perms:
          type: string
          description: 'The permissions to check: one or more of the letters `cdrwa`, as in an ACL entry.'
          example: rw
          pattern: ^[cdrwa]+$
      additionalProperties: false
    Acl:
      type: object
      description: The ACL of a znode. Permissions that no entry grants are denied.
      required:
      - path
      - zxid
      - acl
      - stat
      properties:
        acl:
          type: array
          items:
            $ref: '#/components/schemas/AclEntry'
          description: The entries.
        path:
          type: string
          description: The znode.
          example: /app/config
        stat:
          $ref: '#/components/schemas/Stat'
          description: The znode's metadata.
        zxid:
          type: string
          description: The zxid of the state in which the ACL was read.
          example: '0x10000000a'
          pattern: ^0x[0-9a-f]{1,16}$
    AclEntry:
      type: object
      description: 'An entry of an ACL: an identity and its permissions.'
      required:
      - scheme
      - perms
      properties:
        id:
          type: string
          description: |-
            `anyone` for `world`; `user:base64(sha1(user:password))` for `digest`; an address or a network for `ip`; the
            subject of the client certificate for `x509`; `issuer/subject` of a token for `jwt`, and `issuer/role` for
            `role`; the principal for `sasl`; empty for `auth`. Callers that may not change the ACL see a digest as
            `user:x`.
          example: anyone
        perms:
          type: string
          description: |-
            The permissions, one letter each: `c` (create children), `d` (delete children), `r` (read), `w` (write data),
            `a` (change the ACL).
          example: cdrwa
          pattern: ^[cdrwa]*$
        scheme:
          type: string
          description: |-
            The scheme of `id`: `world`, `digest`, `ip`, `x509`, `jwt`, `role`, `sasl`, or `auth` for the authenticated
            identities of the caller.
          example: world
      additionalProperties: false
    AclSpec:
      type: object
      description: A new ACL. The other fields of a read (`path`, `zxid`, `stat`) can be sent back unchanged.
      required:
      - acl
      properties:
        acl:
          type: array
          items:
            $ref: '#/components/schemas/AclEntry'
          description: All entries of the new ACL.
        path:
          type:
          - string
          - 'null'
          description: If present, it must equal the path in the URL.
          example: /app/config
        stat:
          description: Ignored.
        zxid:
          description: Ignored.
      additionalProperties: false
    AcquiredLock:
      type: object
      description: A lock that you hold.
      required:
      - hold
      - token
      - check
      - valid_ms
      properties:
        check:
          $ref: '#/components/schemas/CheckOperation'
          description: An operation for a multi that must be applied only while you hold the lock.
        hold:
          type: string
          description: 'Send it as `Quorate-Hold` to renew or release the lock. It contains the secret of the session: keep it private.'
        token:
          type: string
          description: 'The fencing token: a decimal number that is greater than those of all earlier contenders.'
          example: '4294967299'
          pattern: ^[0-9]+$
        valid_ms:
          type: integer
          format: int64
          description: The session lives at least this long, counted from when you sent the request. This includes the time of the wait.
          example: 30000
          minimum: 0
    Addresses:
      type: object
      description: The addresses of a server, each `host:port`.
      required:
      - peer
      - grpc
      - http
      - zookeeper
      properties:
        grpc:
          type:
          - string
          - 'null'
          description: For gRPC clients.
          example: s1.example:7181
        http:
          type:
          - string
          - 'null'
          description: For HTTP clients.
          example: s1.example:7180
        peer:
          type: string
          description: For the other servers.
          example: s1.example:7182
        zookeeper:
          type:
          - string
          - 'null'
          description: For ZooKeeper clients.
          example: s1.example:2181
    AddressesSpec:
      type: object
      description: The requested addresses of a server, each `host:port`.
      required:
      - peer
      properties:
        grpc:
          type:
          - string
          - 'null'
          description: For gRPC clients.
          example: s4.example:7181
        http:
          type:
          - string
          - 'null'
          description: For HTTP clients.
          example: s4.example:7180
        peer:
          type: string
          description: For the other servers.
          example: s4.example:7182
        zookeeper:
          type:
          - string
          - 'null'
          description: For ZooKeeper clients.
          example: s4.example:2181
      additionalProperties: false
    Author:
      type: object
      description: Who has made a txn.
      required:
      - kind
      properties:
        identity:
          type: string
          description: 'For `verified` and `unverified`: the identity, as `SCHEME:ID`.'
          example: jwt:corp/alice
        kind:
          type: string
          description: |-
            `verified`: a token, a certificate or a SASL login has proved the identity. `unverified`: the caller has chosen
            it along with a password, as any client can. `anonymous`: the caller had no credentials. `expiry`: a session or
            a znode has expired. `server`: other work of the servers.
          example: verified
    Certificate:
      type: object
      description: A certificate that a server presents.
      required:
      - api
      - expires_ms
      properties:
        api:
          type: string
          description: Where it is presented.
          example: grpc
        expires_ms:
          type: integer
          format: int64
          description: The earliest expiry in its chain, in milliseconds since 1970.
          minimum: 0
    CheckOperation:
      type: object
      description: 'A condition on a znode. Default: the znode exists.'
      required:
      - path
      - op
      properties:
        mzxid:
          type:
          - string
          - 'null'
          description: Expected `mzxid`, in hexadecimal or in decimal.
          example: '0x100000002'
          pattern: ^(0x[0-9a-fA-F]{1,16}|[0-9]{1,20})$
        not_exists:
          type: boolean
          description: The znode does not exist.
        op:
          type: string
          description: '`check`: Check a condition. If it does not hold, no operation of the multi is applied.'
          enum:
          - check
        path:
          type: string
          description: The znode.
          example: /app/lock
        version:
          type:
          - integer
          - 'null'
          format: int32
          description: Expected `version`.
      additionalProperties: false
    Child:
      type: object
      description: A child.
      required:
      - name
      properties:
        data:
          type:
          - string
          - 'null'
          description: The data, in the given `encoding`; null for null data. Missing unless requested and permitted.
          example: hello
        encoding:
          $ref: '#/components/schemas/Encoding'
          description: Encoding of `data`. Missing if `data` is missing.
        name:
          type: string
          description: Name without the parent's path.
          example: config
        stat:
          $ref: '#/components/schemas/Stat'
          description: The metadata. Missing unless requested and permitted.
    ChildSize:
      type: object
      description: The space that a child and its descendants take.
      required:
      - path
      - znodes
      - data_bytes
      - memory_bytes
      - mostly_in
      properties:
        data_bytes:
          type: integer
          format: int64
          description: Size of their data in bytes.
          example: 480000
          minimum: 0
        memory_bytes:
          type: integer
          format: int64
          description: Approximate size in a server's memory, in bytes.
          example: 619000
          minimum: 0
        mostly_in:
          type:
          - string
          - 'null'
          description: The deepest descendant whose subtree has more than half of the child's memory; null if there is none.
          example: /app/jobs
        path:
          type: string
          description: The full path of the child.
          example: /app
        znodes:
          type: integer
          format: int64
          description: Number of znodes, including the child.
          example: 1201
          minimum: 0
    Children:
      type: object
      description: A page of children, ordered by the bytes of their names.
      required:
      - path
      - zxid
      - stat
      - children
      - next_page_token
      properties:
        children:
          type: array
          items:
            $ref: '#/components/schemas/Child'
          description: The children.
        next_page_token:
          type:
          - string
          - 'null'
          description: Start of the next page; null for the last page.
          example: null
        path:
          type: string
          description: The parent.
          example: /app
        stat:
          $ref: '#/components/schemas/Stat'
          description: The parent's metadata.
        zxid:
          type: string
          description: The zxid of the state that the page shows.
          example: '0x10000000a'
          pattern: ^0x[0-9a-f]{1,16}$
    ChildrenOperation:
      type: object
      description: Lists the children of a znode.
      required:
      - path
      - op
      properties:
        limit:
          type:
          - integer
          - 'null'
          format: int32
          description: Maximum number of children.
          example: 100
          maximum: 10000
          minimum: 1
        op:
          type: string
          description: '`children`: List children.'
          enum:
          - children
        page_token:
          type:
          - string
          - 'null'
          description: 'Start of the page: the `next_page_token` of the previous page.'
        path:
          type: string
          description: The parent.
          example: /app
        with:
          type:
          - string
          - 'null'
          description: 'Details of each child besides its name: `stat`, `data`, or `stat,data`.'
          example: stat,data
          pattern: ^(stat|data)(,(stat|data))*$
      additionalProperties: false
    ClientLoad:
      type: object
      description: 'The load of a client: of one caller on one connection, or at one address for `http`.'
      required:
      - server_id
      - api
      - address
      - caller
      - session_id
      - tenant
      - reads_per_second
      - writes_per_second
      - watches
      - path
      - below
      properties:
        address:
          type:
          - string
          - 'null'
          description: '`IP:PORT`. For `http`: `IP`, or `IP via IP` with the address of a separate gateway. Null if it is not known.'
          example: 10.0.0.7:51234
        api:
          type: string
          description: '`grpc`, `zookeeper` or `http`.'
          example: grpc
        below:
          type: boolean
          description: That load is on znodes below the path.
        caller:
          type:
          - string
          - 'null'
          description: An identity that the client has proven; null if there is none.
          example: jwt:corp/alice
        path:
          type: string
          description: Where most of this load is.
          example: /jobs
        reads_per_second:
          type: number
          format: double
          description: Requests that read or watch znodes.
        server_id:
          type: integer
          format: int64
          description: The server that the client is connected to.
          example: 2
          minimum: 0
        session_id:
          type:
          - string
          - 'null'
          description: A session of the client; null if none is known.
          example: '0x1f00000001'
          pattern: ^0x[0-9a-f]{1,16}$
        tenant:
          type:
          - string
          - 'null'
          description: The client's tenant; null if it has none.
          example: shop
        watches:
          type: integer
          format: int64
          description: Number of watches.
          minimum: 0
        writes_per_second:
          type: number
          format: double
          description: Requests that change znodes.
    Cluster:
      type: object
      description: The status of the ensemble, as one of its servers knows it.
      required:
      - cluster_id
      - epoch
      - leader_id
      - server_id
      - role
      - version
      - serving
      - uptime_ms
      - zxid
      - history_zxid
      - state
      - storage
      - sessions
      - watches
      - streams
      - members
      - awaited_ids
      properties:
        awaited_ids:
          type: array
          items:
            type: integer
            format: int32
            minimum: 0
          description: |-
            Founding members that a new ensemble still waits for: the ensemble begins when all of them are reachable and
            have empty disks. Empty if the ensemble has begun, as far as the server knows.
        cluster_id:
          type: string
          description: The ensemble's id.
          example: '0x5eed'
          pattern: ^0x[0-9a-f]{1,16}$
        commit:
          type: string
          description: The commit from which that server was built. Missing if it is not known.
          example: 5eed0c0ffee1
        cut_links:
          type: array
          items:
            $ref: '#/components/schemas/CutLink'
          description: |-
            Who cannot reach whom, as far as the server and the servers that it reaches report it. Missing if there is no
            such report.
        enforces_quotas:
          type: boolean
          description: |-
            Whether the leader rejects writes that exceed hard limits of quotas, which depends on its settings. Missing if
            the server knows no leader.
        epoch:
          type: integer
          format: int64
          description: The latest epoch in the server's log, normally that of its leader.
          example: 1
          minimum: 0
        history_zxid:
          type: string
          description: The oldest zxid from which a watch can resume on the server.
          example: '0x100000001'
          pattern: ^0x[0-9a-f]{1,16}$
        leader_id:
          type:
          - integer
          - 'null'
          format: int64
          description: The leader that the server knows; null if it knows none.
          example: 1
          minimum: 0
        members:
          type: array
          items:
            $ref: '#/components/schemas/Member'
          description: The ensemble's servers.
        role:
          type: string
          description: The role of that server.
          example: leading
        server_id:
          type: integer
          format: int64
          description: The server that answered.
          example: 1
          minimum: 0
        serving:
          type: boolean
          description: The server accepts writes now.
        sessions:
          type: integer
          format: int64
          description: Number of live sessions.
          minimum: 0
        state:
          $ref: '#/components/schemas/ClusterState'
          description: Size of the replicated state.
        storage:
          $ref: '#/components/schemas/ClusterStorage'
          description: State of the server's disk.
        streams:
          type: integer
          format: int64
          description: Number of client streams on the server.
          minimum: 0
        uptime_ms:
          type: integer
          format: int64
          description: Time since the start of the server.
          example: 60000
          minimum: 0
        version:
          type: string
          description: The version of that server.
          example: 0.1.8
        watches:
          type: integer
          format: int64
          description: Number of watches of the server's clients.
          minimum: 0
        zxid:
          type: string
          description: The last txn that the server has applied.
          example: '0x100000002'
          pattern: ^0x[0-9a-f]{1,16}$
    ClusterConfiguration:
      type: object
      description: The configuration in force.
      required:
      - version
      - members
      properties:
        members:
          type: array
          items:
            $ref: '#/components/schemas/ConfiguredMember'
          description: All members.
        version:
          type: string
          description: 'Version of the configuration: the zxid of the reconfiguration that created it, `0x0` for the initial one.'
          example: '0x100000002'
          pattern: ^0x[0-9a-f]{1,16}$
    ClusterEvent:
      type: object
      description: Something that a server has decided or observed.
      required:
      - time
      - server_id
      - kind
      - cause
      - text
      - count
      - first_time
      - peer_id
      - zxid
      - session
      - lock
      properties:
        cause:
          type: string
          description: The manual lists the causes. Later releases may have others.
          example: leader_silent
        count:
          type: integer
          format: int64
          description: How often it has occurred. Above 1, the event stands for a burst, and the text is that of the last time.
          example: 1
          minimum: 0
        first_time:
          type: string
          format: date-time
          description: When it occurred first.
          example: 2026-11-21T09:10:02.007Z
        kind:
          type: string
          description: Such as `left_leader` or `session_ended`. Later releases may have other kinds.
          example: left_leader
        lock:
          type:
          - string
          - 'null'
          description: The path of the lock; null unless the kind is `lock_freed`.
          example: /locks/billing
        peer_id:
          type:
          - integer
          - 'null'
          format: int64
          description: The other server that it is about, or null.
          example: 3
          minimum: 0
        server_id:
          type:
          - integer
          - 'null'
          format: int64
          description: The server that reports it; null for the release of a lock, which comes from the history.
          example: 1
          minimum: 0
        session:
          oneOf:
          - $ref: '#/components/schemas/EndedSession'
            description: Null unless the kind is `session_ended`.
          - type: 'null'
        text:
          type: string
          description: The event with its evidence, for people.
          example: 'left leader 3: nothing heard for 503 ms (timeout 500 ms)'
        time:
          type: string
          format: date-time
          description: When it occurred last.
          example: 2026-11-21T09:10:02.007Z
        zxid:
          type:
          - string
          - 'null'
          description: The txn that has ended a session or freed a lock, or null.
          example: '0x100000007'
          pattern: ^0x[0-9a-f]{1,16}$
    ClusterEventSource:
      type: object
      description: A server that was asked for its events. It keeps them in memory, so it has none from before its start.
      required:
      - server_id
      - absence
      - uptime_ms
      - clock_ahead_ms
      properties:
        absence:
          oneOf:
          - $ref: '#/components/schemas/Absence'
            description: Why it has not answered; null if it has.
          - type: 'null'
        clock_ahead_ms:
          type: integer
          format: int64
          description: By how much its clock is at least ahead of that of the server that answered; negative if it is behind.
        server_id:
          type: integer
          format: int64
          description: The server's id.
          example: 3
          minimum: 0
        uptime_ms:
          type:
          - integer
          - 'null'
          format: int64
          description: Time since its start. Null if it has not answered, and for callers without the scope `cluster:read`.
          example: 3600000
          minimum: 0
    ClusterEvents:
      type: object
      description: The recent events of all servers. All times are by the clock of the server that answered.
      required:
      - events
      - notes
      - sources
      - complete_since
      - sessions_hidden
      - history_hidden
      properties:
        complete_since:
          type:
          - string
          - 'null'
          format: date-time
          description: 'With a path or a session: events before this time may be missing, because there were too many. Otherwise null.'
          example: 2026-11-21T09:10:02.007Z
        events:
          type: array
          items:
            $ref: '#/components/schemas/ClusterEvent'
          description: The oldest first.
        history_hidden:
          type: boolean
          description: The caller may not read the history of the path, so the releases of locks are missing.
        notes:
          type: array
          items:
            type: string
          description: What may be missing and why, for people.
          example:
          - 'server 3 has not answered, so its events are missing: no answer within 1.0 s'
        sessions_hidden:
          type: boolean
          description: The caller may not see the ends of sessions.
        sources:
          type: array
          items:
            $ref: '#/components/schemas/ClusterEventSource'
          description: The servers that were asked, ordered by id.
    ClusterProblem:
      type: object
      description: Something that is wrong with the ensemble.
      required:
      - severity
      - server_id
      - text
      - page
      properties:
        page:
          type: string
          description: The page of the manual that says more.
          example: operating/trouble.md#no-quorum
        server_id:
          type:
          - integer
          - 'null'
          format: int64
          description: The server that has the problem; null for the ensemble as a whole.
          example: 3
          minimum: 0
        severity:
          type: string
          description: '`critical` if something fails now, else `warning`.'
          example: warning
        text:
          type: string
          description: What is wrong, and what to do. Commands are in backticks.
          example: 'server 3 is not connected: start it'
    ClusterState:
      type: object
      description: Size of the replicated state.
      required:
      - znodes
      - data_bytes
      - ephemerals
      - digest
      properties:
        data_bytes:
          type: integer
          format: int64
          description: Total size of the znodes' data in bytes.
          minimum: 0
        digest:
          type: string
          description: Hash of the whole state in hexadecimal, equal on every server at the same zxid.
        ephemerals:
          type: integer
          format: int64
          description: Number of ephemeral znodes.
          minimum: 0
        znodes:
          type: integer
          format: int64
          description: Number of znodes, including the built-in ones.
          minimum: 0
    ClusterStorage:
      type: object
      description: State of a server's disk.
      required:
      - logged_zxid
      - durable_zxid
      - snapshot_zxid
      - full
      - sync_ms
      properties:
        durable_zxid:
          type: string
          description: The last txn known to be durable.
          example: '0x100000002'
          pattern: ^0x[0-9a-f]{1,16}$
        full:
          type: boolean
          description: The server rejects writes because the disk is full or too many files are open.
        logged_zxid:
          type: string
          description: The last txn in the log.
          example: '0x100000002'
          pattern: ^0x[0-9a-f]{1,16}$
        snapshot_zxid:
          type:
          - string
          - 'null'
          description: The newest snapshot; null if there is none.
          example: null
          pattern: ^0x[0-9a-f]{1,16}$
        sync_ms:
          type: integer
          format: int64
          description: Duration of the last sync of the log, or of the present one if that already takes longer.
          example: 1
          minimum: 0
    ConfiguredMember:
      type: object
      description: One member of a configuration.
      required:
      - server_id
      - membership
      - addresses
      properties:
        addresses:
          oneOf:
          - $ref: '#/components/schemas/Addresses'
            description: The server's addresses; null if the configuration has none.
          - type: 'null'
        membership:
          type: string
          description: 'Whether the server votes: `participant` or `observer`.'
          example: participant
        server_id:
          type: integer
          format: int32
          description: The server's id.
          example: 1
          maximum: 255
          minimum: 1
    CreateOperation:
      type: object
      description: Creates a znode.
      required:
      - path
      - op
      properties:
        acl:
          type:
          - array
          - 'null'
          items:
            $ref: '#/components/schemas/AclEntry'
          description: |-
            ACL of the znode. Default: the parent's ACL if the parent is private or in a protected subtree, and otherwise
            all permissions for all callers.
        data:
          description: |-
            The data: text in the given `encoding`, or null for null data, which is the default. Any other JSON value is
            stored as JSON text.
        encoding:
          $ref: '#/components/schemas/Encoding'
          description: Encoding of `data`.
        mode:
          $ref: '#/components/schemas/Mode'
          description: Kind of znode.
        op:
          type: string
          description: '`create`: Create a znode.'
          enum:
          - create
        parents:
          type: boolean
          description: Create missing ancestors too.
        path:
          type: string
          description: Path of the new znode. A sequential mode appends digits to the path, which may then end with `/`.
          example: /app/jobs/job-
        ttl_ms:
          type:
          - integer
          - 'null'
          format: int64
          description: 'For the TTL modes: the znode is deleted after this number of milliseconds without children and changes.'
          example: 60000
          maximum: 1099511627775
          minimum: 1
      additionalProperties: false
    CutLink:
      type: object
      description: A server, and another one that it cannot reach.
      required:
      - from_id
      - to_id
      properties:
        from_id:
          type: integer
          format: int32
          description: The server that tries to connect.
          example: 1
          maximum: 255
          minimum: 1
        to_id:
          type: integer
          format: int32
          description: The server that it cannot reach.
          example: 2
          maximum: 255
          minimum: 1
    DeleteOperation:
      type: object
      description: Deletes a znode.
      required:
      - path
      - op
      properties:
        mzxid:
          type:
          - string
          - 'null'
          description: Expected `mzxid`, in hexadecimal or in decimal.
          example: '0x100000002'
          pattern: ^(0x[0-9a-fA-F]{1,16}|[0-9]{1,20})$
        op:
          type: string
          description: '`delete`: Delete a znode that has no children.'
          enum:
          - delete
        path:
          type: string
          description: The znode.
          example: /app/old
        version:
          type:
          - integer
          - 'null'
          format: int32
          description: Expected `version`.
          example: 3
      additionalProperties: false
    Encoding:
      type: string
      description: The encoding of data in JSON.
      enum:
      - utf8
      - base64
    EndedSession:
      type: object
      description: A session, as it was just before its end.
      required:
      - session_id
      - timeout_ms
      - tenant
      - client
      - operator
      - ephemeral_count
      - ephemerals
      - held_locks
      properties:
        client:
          oneOf:
          - $ref: '#/components/schemas/SessionClient'
            description: Null if it is not known.
          - type: 'null'
        ephemeral_count:
          type: integer
          format: int64
          description: Number of ephemeral znodes.
          example: 1
          minimum: 0
        ephemerals:
          type: array
          items:
            type: string
          description: The paths of up to 8 of them, without those in tenants that the caller cannot use.
          example:
          - /locks/billing/lock-0000000007
        held_locks:
          type: array
          items:
            type: string
          description: The locks that the session held with these znodes.
          example:
          - /locks/billing
        operator:
          type:
          - string
          - 'null'
          description: An identity of the operator who has ended the session; null if there is none.
          example: jwt:corp/alice
        session_id:
          type: string
          description: Id of the session.
          example: '0x1f00000001'
          pattern: ^0x[0-9a-f]{1,16}$
        tenant:
          type:
          - string
          - 'null'
          description: The session's tenant; null if it had none.
          example: shop
        timeout_ms:
          type: integer
          format: int64
          description: Granted time without requests after which the session expires.
          example: 30000
          minimum: 0
    Event:
      type: object
      description: 'A change of a znode: the `data` of a server-sent event, a JSON line, or an entry of `events` in a long poll.'
      required:
      - type
      - path
      - zxid
      - stat
      properties:
        data:
          type:
          - string
          - 'null'
          description: The data, in the given `encoding`; null for null data. Missing unless requested, and for deletions.
          example: hello
        encoding:
          $ref: '#/components/schemas/Encoding'
          description: Encoding of `data`. Missing if `data` is missing.
        id:
          type: string
          description: 'In JSON lines and long polls: the position after this event, for `from` or `Last-Event-ID`.'
          example: 0x100000007.0
        index:
          type: integer
          format: int64
          description: The index of the change within its txn. Missing during the initial state.
          example: 0
          minimum: 0
        initial:
          type: boolean
          description: 'The event is part of the initial state: the znode exists.'
        path:
          type: string
          description: The changed znode.
          example: /app/config
        previous:
          $ref: '#/components/schemas/PreviousData'
          description: |-
            The data before the change or the deletion. Missing unless requested. Also missing if the data was null, or if
            the server has read the change from its log at its start.
        stat:
          $ref: '#/components/schemas/Stat'
          description: The znode's metadata after the change; for a deletion, the last metadata before it.
        type:
          type: string
          description: The type of the change.
          enum:
          - created
          - changed
          - deleted
        watch:
          type: string
          description: The `path` parameter of the watch. Missing if the request has only one.
        zxid:
          type: string
          description: The txn of the change. During the initial state, the zxid of that state.
          example: '0x100000007'
          pattern: ^0x[0-9a-f]{1,16}$
    Events:
      type: object
      description: The response to a long poll.
      required:
      - events
      - next
      properties:
        code:
          type: string
          description: The reason if the wait has failed, such as `UNAVAILABLE`. There may be changes that are not among the events yet.
        events:
          type: array
          items:
            $ref: '#/components/schemas/Told'
          description: Events in order. Empty if nothing happened within the time limit.
        next:
          type:
          - string
          - 'null'
          description: The position for `from` in the next request. Null if the next request must start without a position.
          example: 0x100000007.0
        stale:
          type: string
          description: 'Why the events may not be the truth. `UNAVAILABLE`: they may be old. `NO_AUTH`: you may not read a watched znode.'
    Excerpt:
      type: object
      description: The first occurrence of the text in the data, with up to 40 bytes before and after it.
      required:
      - offset
      - data
      - encoding
      properties:
        data:
          type: string
          description: The excerpt, in the given `encoding`.
          example: host=db-7.example
        encoding:
          $ref: '#/components/schemas/Encoding'
          description: Encoding of `data`.
        offset:
          type: integer
          format: int64
          description: Offset of the excerpt in the data, in bytes.
          example: 0
          minimum: 0
    Failure:
      type: object
      description: The error of one of several reads.
      required:
      - code
      - title
      - status
      - detail
      properties:
        code:
          type: string
          description: The kind of problem, for programs.
          example: NO_NODE
        detail:
          type: string
          description: What failed and what to do, for humans.
          example: there is no such znode
        status:
          type: integer
          format: int32
          description: The HTTP status that the read would have as a request of its own.
          example: 404
          maximum: 599
          minimum: 400
        title:
          type: string
          description: The kind of problem in words.
          example: The znode does not exist
    GatewayInfo:
      type: object
      description: The gateway's settings that concern its callers.
      required:
      - version
      - read_only
      - tokens
      - providers
      properties:
        providers:
          type: array
          items:
            $ref: '#/components/schemas/Provider'
          description: Where people can sign in to the web console.
        read_only:
          type: boolean
          description: The gateway refuses all changes.
        tokens:
          type: boolean
          description: The gateway passes the tokens of its callers on to the servers.
        version:
          type: string
          description: Release of the gateway.
          example: 0.1.8
    History:
      type: object
      description: A page of the changes of a znode.
      required:
      - path
      - since_zxid
      - changes
      - next_page_token
      properties:
        changes:
          type: array
          items:
            $ref: '#/components/schemas/PastChange'
          description: Newest first.
        may_continue_on_disk:
          type: boolean
          description: The history in memory ends at `since_zxid`, but `from_disk` may find earlier changes. Missing if not.
          example: false
        next_page_token:
          type:
          - string
          - 'null'
          description: Start of the next page, which may exist even if this one is empty; null for the last page.
          example: null
        path:
          type: string
          description: The znode.
          example: /app/color
        since_time:
          type: string
          format: date-time
          description: About the time of that txn. Missing if there is none.
          example: 2026-11-21T09:10:02.007Z
        since_zxid:
          type: string
          description: The server has all changes after this txn.
          example: '0x100000002'
          pattern: ^0x[0-9a-f]{1,16}$
    Identity:
      type: object
      description: An identity, as in an ACL entry.
      required:
      - scheme
      - id
      properties:
        id:
          type: string
          description: |-
            For `ip`, the address; for `x509`, the subject of the client certificate in the form of RFC 2253; for `jwt`,
            `issuer/subject` of the token; for `role`, `issuer/role` of the token.
          example: CN=gateway,O=Example
        scheme:
          type: string
          description: The scheme of `id`, as in an ACL entry.
          example: x509
    Leader:
      type: object
      description: The leader.
      required:
      - leader_id
      properties:
        leader_id:
          type: integer
          format: int64
          description: The new leader's id.
          example: 2
          minimum: 0
    LeaderWish:
      type: object
      description: The requested leader.
      properties:
        server_id:
          type:
          - integer
          - 'null'
          format: int32
          description: 'The new leader, which must be a voter. Default: the most up-to-date voter.'
          example: 2
          maximum: 255
          minimum: 1
      additionalProperties: false
    ListedSession:
      type: object
      description: An open session.
      required:
      - session_id
      - timeout_ms
      - remaining_ms
      - age_ms
      - age_exact
      - tenant
      - client
      - ephemeral_count
      - ephemerals
      properties:
        age_exact:
          type: boolean
          description: 'If false, the session is at least `age_ms` old: it was opened before the leader''s process started.'
        age_ms:
          type: integer
          format: int64
          description: Time since the session was opened.
          example: 3600000
          minimum: 0
        client:
          oneOf:
          - $ref: '#/components/schemas/SessionClient'
            description: Null until the client has kept the session alive, or has created an ephemeral znode.
          - type: 'null'
        ephemeral_count:
          type: integer
          format: int64
          description: Number of ephemeral znodes.
          example: 1
          minimum: 0
        ephemerals:
          type: array
          items:
            type: string
          description: The paths of up to 100 ephemeral znodes, without those in tenants that the caller cannot use.
          example:
          - /workers/w-0000000007
        remaining_ms:
          type:
          - integer
          - 'null'
          format: int64
          description: Time until the session expires without further requests; null unless the leader has made the list.
          example: 27500
          minimum: 0
        session_id:
          type: string
          description: 'Id of the session: the `ephemeral_owner` of its ephemeral znodes.'
          example: '0x1f00000001'
          pattern: ^0x[0-9a-f]{1,16}$
        tenant:
          type:
          - string
          - 'null'
          description: The session's tenant; null if it has none.
          example: shop
        timeout_ms:
          type: integer
          format: int64
          description: Granted time without requests after which the session expires.
          example: 30000
          minimum: 0
    Load:
      type: object
      description: The busiest paths and clients of all servers.
      required:
      - window_ms
      - reads_per_second
      - writes_per_second
      - watches
      - estimated
      - absent
      - paths
      - watched
      - clients
      properties:
        absent:
          type: array
          items:
            $ref: '#/components/schemas/Absence'
          description: The servers whose load is missing.
        clients:
          type: array
          items:
            $ref: '#/components/schemas/ClientLoad'
          description: The clients with the most requests, then those with the most watches.
        estimated:
          type: boolean
          description: Some figures come from samples. Servers count every request and watch only while they have few.
        paths:
          type: array
          items:
            $ref: '#/components/schemas/PathLoad'
          description: The paths with the most requests. No request counts twice. These entries have no watches.
        reads_per_second:
          type: number
          format: double
          description: All requests that read or watch znodes.
        watched:
          type: array
          items:
            $ref: '#/components/schemas/PathLoad'
          description: The paths with the most watches. These entries have no requests.
        watches:
          type: integer
          format: int64
          description: Number of all watches.
          minimum: 0
        window_ms:
          type: integer
          format: int64
          description: The time before now that the rates cover. A server that started later has the rates since its start.
          example: 60000
          minimum: 0
        writes_per_second:
          type: number
          format: double
          description: All requests that change znodes.
    LockHolder:
      type: object
      description: A contender that holds a lock.
      required:
      - path
      - mode
      - token
      - data
      - encoding
      - session_id
      properties:
        data:
          type:
          - string
          - 'null'
          description: |-
            Its data, in the given `encoding`. Null if it has none, if you may not read its znode, or if the holders together
            have more than 1 MiB.
          example: 10.0.0.7:80
        encoding:
          $ref: '#/components/schemas/Encoding'
          description: 'Encoding of `data`: `utf8` for text, otherwise `base64`.'
        mode:
          $ref: '#/components/schemas/LockMode'
          description: How it holds the lock.
        path:
          type: string
          description: Its znode.
          example: /report/_c_01000001-0000-0002-0000-000000000001-lock-0000000000
        session_id:
          type:
          - string
          - 'null'
          description: Its session; null if you may not read its znode.
          example: '0x100000100000002'
        token:
          type:
          - string
          - 'null'
          description: Its fencing token, a decimal number; null if you may not read its znode.
          example: '4294967299'
          pattern: ^[0-9]+$
    LockHolders:
      type: object
      description: Who holds a lock, or leads an election.
      required:
      - zxid
      - holders
      - more_holders
      - waiting
      - next
      properties:
        holders:
          type: array
          items:
            $ref: '#/components/schemas/LockHolder'
          description: 'In the order of the queue: none, one, or up to 1,000 readers.'
        more_holders:
          type: integer
          format: int64
          description: Number of further readers that hold the lock.
          example: 0
          minimum: 0
        next:
          type: string
          description: Names these holders. Send it as `from` to wait for others.
          example: 5f1d8c1e09a3b7c2
        waiting:
          type: integer
          format: int64
          description: Number of contenders that wait.
          example: 2
          minimum: 0
        zxid:
          type: string
          description: The zxid of the state that the document shows.
          example: '0x10000000a'
          pattern: ^0x[0-9a-f]{1,16}$
    LockMode:
      type: string
      description: |-
        Whom a contender for a lock waits for. `exclusive` waits for all earlier contenders. `read` shares the lock with other
        readers. `write` is as `exclusive`, for locks that Curator's `InterProcessReadWriteLock` also uses.
      enum:
      - exclusive
      - read
      - write
    Mark:
      type: object
      description: |-
        A message besides the events. `bookmark`: all events up to a zxid were delivered. `reset`: the client must discard
        its state, because the present state follows. JSON lines also have `keep-alive` and `end`.
      required:
      - type
      properties:
        code:
          type: string
          description: 'For `end`: the `code` of the problem that ended the stream, if there was one.'
          example: LAGGED
        id:
          type: string
          description: 'For a bookmark or a reset, except in server-sent events: the position after it, for `from` or `Last-Event-ID`.'
          example: '0x100000007'
        stale:
          type: string
          description: |-
            For a bookmark: why what you have received may not be the truth. `UNAVAILABLE`: it may be old. `NO_AUTH`: you may
            not read the watched znode.
        type:
          type: string
          description: '`bookmark` or `reset`. In JSON lines also `keep-alive`, which only keeps the connection open, and `end`, the last line. Missing in a server-sent event, which has the type as its name.'
          enum:
          - bookmark
          - reset
          - keep-alive
          - end
        watch:
          type: string
          description: The `path` parameter of the watch. Missing if the request has only one.
        zxid:
          type: string
          description: 'For a bookmark: all events up to this zxid were delivered.'
          example: '0x100000007'
          pattern: ^0x[0-9a-f]{1,16}$
    Match:
      type: object
      description: A znode that contains the text of a search.
      required:
      - path
      - stat
      - in_name
      - excerpt
      properties:
        excerpt:
          oneOf:
          - $ref: '#/components/schemas/Excerpt'
            description: Null unless the data contains the text.
          - type: 'null'
        in_name:
          type: boolean
          description: Whether the name contains the text.
        path:
          type: string
          description: The full path.
          example: /app/config
        stat:
          $ref: '#/components/schemas/Stat'
          description: The metadata.
    Member:
      type: object
      description: One server of the ensemble. Fields that the reporting server (`told_by_id`) does not know are null.
      required:
      - server_id
      - role
      - membership
      - zxid
      - behind
      - lag_ms
      - latency_ms
      - synchronizing
      - amnesiac
      - addresses
      properties:
        addresses:
          oneOf:
          - $ref: '#/components/schemas/Addresses'
            description: The server's addresses; null if the configuration has none.
          - type: 'null'
        amnesiac:
          type: boolean
          description: |-
            The server may have lost txns that it acknowledged. Its vote does not count before it has caught up with a
            leader.
        behind:
          type:
          - integer
          - 'null'
          format: int64
          description: Number of committed txns that the server lacks.
          example: 0
          minimum: 0
        lag_ms:
          type:
          - integer
          - 'null'
          format: int64
          description: Time since the oldest txn that the server lacks was committed, to within 100 ms.
          example: 0
          minimum: 0
        latency_ms:
          type:
          - integer
          - 'null'
          format: int64
          description: Round-trip time of the leader's last ping.
          example: 1
          minimum: 0
        membership:
          type:
          - string
          - 'null'
          description: 'The server''s membership in the configuration: `participant` or `observer`; null if it is not a member.'
          example: participant
        role:
          type: string
          description: 'The server''s current role: `leading`, `following`, `observing`, `looking`, `unreachable` or `unknown`.'
          example: leading
        server_id:
          type: integer
          format: int32
          description: The server's id.
          example: 1
          maximum: 255
          minimum: 1
        synchronizing:
          type: boolean
          description: The server is receiving the leader's state.
        zxid:
          type:
          - string
          - 'null'
          description: The last txn known to be durable on the server.
          example: '0x100000002'
          pattern: ^0x[0-9a-f]{1,16}$
    MemberSpec:
      type: object
      description: The requested description of a member.
      required:
      - server_id
      properties:
        addresses:
          oneOf:
          - $ref: '#/components/schemas/AddressesSpec'
            description: The server's addresses. If missing, an existing member keeps the present ones.
          - type: 'null'
        membership:
          $ref: '#/components/schemas/Membership'
          description: 'Whether the server votes. Default: `participant`.'
        server_id:
          type: integer
          format: int32
          description: The server's id. An id must not be reused for another disk.
          example: 4
          maximum: 255
          minimum: 1
      additionalProperties: false
    Members:
      type: object
      description: The ensemble's servers.
      required:
      - version
      - pending_version
      - quorum
      - leader_id
      - told_by_id
      - members
      properties:
        leader_id:
          type:
          - integer
          - 'null'
          format: int64
          description: The leader; null if none is known.
          example: 1
          minimum: 0
        members:
          type: array
          items:
            $ref: '#/components/schemas/Member'
          description: The members of the ensemble, and other servers that follow the leader, which can be added as members.
        pending_version:
          type:
          - string
          - 'null'
          description: Version of the configuration that is being introduced; null if there is none.
          example: null
          pattern: ^0x[0-9a-f]{1,16}$
        quorum:
          type: integer
          format: int64
          description: Number of voters in a quorum.
          example: 2
          minimum: 0
        told_by_id:
          type: integer
          format: int64
          description: 'The server that provided this list: the leader, if it answered.'
          example: 1
          minimum: 0
        version:
          type: string
          description: |-
            Version of the configuration: the zxid of the reconfiguration that created it, `0x0` for the initial one. The
            ETag has the same version, for `If-Match`.
          example: '0x100000002'
          pattern: ^0x[0-9a-f]{1,16}$
    MembersChange:
      type: object
      description: Changes to single members, applied together.
      properties:
        add:
          type: array
          items:
            $ref: '#/components/schemas/MemberSpec'
          description: Members to add. If a server is already a member, its description is replaced.
        remove:
          type: array
          items:
            type: integer
            format: int32
            minimum: 0
          description: Ids of members to remove. An id without a member is ignored.
          example:
          - 2
        version:
          type:
          - string
          - 'null'
          description: Expected version of the configuration. `If-Match` has the same meaning.
          example: '0x100000002'
          pattern: ^0x[0-9a-fA-F]{1,16}$
      additionalProperties: false
    MembersSpec:
      type: object
      description: The requested members of the ensemble.
      required:
      - members
      properties:
        members:
          type: array
          items:
            $ref: '#/components/schemas/MemberSpec'
          description: All members of the new configuration; at least one must vote.
      additionalProperties: false
    Membership:
      type: string
      description: Whether a member votes.
      enum:
      - participant
      - observer
    Mode:
      type: string
      description: The kind of a new znode.
      enum:
      - persistent
      - sequential
      - ephemeral
      - ephemeral-sequential
      - container
      - ttl
      - ttl-sequential
    Multi:
      type: object
      description: The operations of a multi.
      required:
      - operations
      properties:
        operations:
          type: array
          items:
            $ref: '#/components/schemas/Operation'
          description: |-
            At most 4,096 operations: either changes and checks, or reads. Each change sees the effects of all changes
            before it.
          example:
          - mzxid: '0x100000002'
            op: check
            path: /app/lock
          - data: first
            mode: sequential
            op: create
            path: /app/jobs/job-
          - data: hello
            op: set
            path: /app/config
            version: 3
          maxItems: 4096
      additionalProperties: false
    MultiResults:
      type: object
      description: The results of a multi.
      required:
      - zxid
      - results
      properties:
        results:
          type: array
          items:
            $ref: '#/components/schemas/OperationResult'
          description: One result for each operation, in order.
        zxid:
          type: string
          description: The txn of all changes, or the state that all reads saw.
          example: '0x10000000a'
          pattern: ^0x[0-9a-f]{1,16}$
    OpenedSession:
      type: object
      description: A new session.
      required:
      - session_id
      - secret
      - timeout_ms
      properties:
        secret:
          type: string
          description: Proves ownership of the session, for `Quorate-Session-Secret`. Returned only once.
          example: AAECAwQFBgcICQoLDA0ODw
        session_id:
          type: string
          description: Id of the session, for `Quorate-Session`.
          example: '0x1f00000001'
          pattern: ^0x[0-9a-f]{1,16}$
        timeout_ms:
          type: integer
          format: int64
          description: Granted time without requests after which the session expires.
          example: 30000
          minimum: 0
    Operation:
      oneOf:
      - $ref: '#/components/schemas/CheckOperation'
      - $ref: '#/components/schemas/ChildrenOperation'
      - $ref: '#/components/schemas/CreateOperation'
      - $ref: '#/components/schemas/DeleteOperation'
      - $ref: '#/components/schemas/ReadOperation'
      - $ref: '#/components/schemas/SetAclOperation'
      - $ref: '#/components/schemas/SetOperation'
      description: One operation of a multi.
      discriminator:
        propertyName: op
        mapping:
          check: '#/components/schemas/CheckOperation'
          children: '#/components/schemas/ChildrenOperation'
          create: '#/components/schemas/CreateOperation'
          delete: '#/components/schemas/DeleteOperation'
          exists: '#/components/schemas/ReadOperation'
          get: '#/components/schemas/ReadOperation'
          get_acl: '#/components/schemas/ReadOperation'
          set: '#/components/schemas/SetOperation'
          set_acl: '#/components/schemas/SetAclOperation'
    OperationResult:
      type: object
      description: The result of one operation. Its fields depend on the operation.
      required:
      - op
      - path
      properties:
        acl:
          type: array
          items:
            $ref: '#/components/schemas/AclEntry'
          description: 'For `get_acl`: the entries.'
        children:
          type: array
          items:
            $ref: '#/components/schemas/Child'
          description: 'For `children`: a page of children, ordered by the bytes of their names.'
        created:
          type: boolean
          description: 'For `set`: `upsert` created the znode.'
        data:
          type:
          - string
          - 'null'
          description: 'For `get`: the data, in the given `encoding`; null for null data.'
          example: hello
        deleted:
          type: integer
          format: int64
          description: 'For `delete`: number of deleted znodes.'
          minimum: 0
        encoding:
          $ref: '#/components/schemas/Encoding'
          description: Encoding of `data`.
        error:
          $ref: '#/components/schemas/Failure'
          description: 'For a failed read: the error. Then the result has only `op`, `path` and this field.'
        next_page_token:
          type:
          - string
          - 'null'
          description: 'For `children`: start of the next page; null for the last page.'
        op:
          type: string
          description: The type of the operation.
          example: create
        path:
          type: string
          description: The path of the znode. For `create`, it includes the digits that a sequential mode has appended.
          example: /app/jobs/job-0000000001
        stat:
          oneOf:
          - $ref: '#/components/schemas/Stat'
            description: |-
              The znode's metadata; for a change, the metadata after it. For `exists`: null if the znode does not exist.
              Missing for `delete` and `check`.
          - type: 'null'
    PastChange:
      type: object
      description: A past change of a znode.
      required:
      - type
      - zxid
      - index
      - stat
      - data
      - encoding
      - previous
      properties:
        author:
          oneOf:
          - $ref: '#/components/schemas/Author'
            description: 'Who has made the txn. Null if the servers did not record that: see their setting `record_authors`.'
          - type: 'null'
        data:
          type:
          - string
          - 'null'
          description: The data after the change, in the given `encoding`; null for null data and for a deletion.
          example: blue
        encoding:
          $ref: '#/components/schemas/Encoding'
          description: Encoding of `data`.
        index:
          type: integer
          format: int64
          description: Index of the change within its txn.
          example: 0
          minimum: 0
        mode:
          type: string
          description: |-
            The kind of the znode: `persistent`, `ephemeral`, `container` or `ttl`. Missing if the server has read the
            change from its log at its start.
          example: persistent
        path:
          type: string
          description: The znode.
          example: /app/color
        previous:
          oneOf:
          - $ref: '#/components/schemas/PreviousData'
            description: The data before the change. Null if it was null, or if the server has read the change from its log at its start.
          - type: 'null'
        reaches_outside:
          type: boolean
          description: Whether the txn has also changed znodes that are not at or below the listed path. Missing if it has not.
          example: false
        stat:
          $ref: '#/components/schemas/Stat'
          description: The metadata after the change; for a deletion, the last one.
        time:
          type: string
          format: date-time
          description: Time of the txn, on the leader's clock.
          example: 2026-11-21T09:10:02.007Z
        type:
          type: string
          description: '`created`, `changed` or `deleted`.'
          example: changed
        zxid:
          type: string
          description: The txn of the change.
          example: '0x10000000a'
          pattern: ^0x[0-9a-f]{1,16}$
    PathLoad:
      type: object
      description: The load of a path.
      required:
      - path
      - below
      - reads_per_second
      - writes_per_second
      - watches
      - client_count
      - clients
      properties:
        below:
          type: boolean
          description: 'The load is on znodes below the path: on many of them, or on ones that are missing or that the caller may not see.'
        client_count:
          type: integer
          format: int64
          description: Number of clients that cause the load.
          minimum: 0
        clients:
          type: array
          items:
            $ref: '#/components/schemas/ClientLoad'
          description: Up to 5 of these clients, each with its share of the load, the largest first.
        path:
          type: string
          description: A znode that the caller may read, or the root.
          example: /jobs
        reads_per_second:
          type: number
          format: double
          description: Requests that read or watch znodes.
        watches:
          type: integer
          format: int64
          description: Number of watches.
          minimum: 0
        writes_per_second:
          type: number
          format: double
          description: Requests that change znodes. A multi counts once, for the path of its first operation.
    Pool:
      type: object
      description: The memory for large messages between a server and its clients.
      required:
      - size_bytes
      - waiting
      - wait_ms
      - tenants
      - holders
      - closings
      properties:
        closings:
          type: array
          items:
            $ref: '#/components/schemas/PoolClosing'
          description: The clients that were last closed in a shortage, the latest first.
        holders:
          type: array
          items:
            $ref: '#/components/schemas/PoolHolder'
          description: The clients that hold most, the largest first.
        size_bytes:
          type: integer
          format: int64
          description: Its size in each direction.
          minimum: 0
        tenants:
          type: array
          items:
            $ref: '#/components/schemas/PoolTenant'
          description: The tenants with the most waiting messages, and then with the most memory.
        wait_ms:
          type: integer
          format: int64
          description: For how long the oldest of them has waited.
          minimum: 0
        waiting:
          type: integer
          format: int64
          description: Number of messages that wait for it.
          minimum: 0
    PoolClosing:
      type: object
      description: A connection or stream that was closed to free memory.
      required:
      - address
      - tenant
      - cause
      - age_ms
      properties:
        address:
          type:
          - string
          - 'null'
          description: '`HOST:PORT`; null if it is not known.'
        age_ms:
          type: integer
          format: int64
          description: Time since it was closed.
          minimum: 0
        cause:
          type: string
          description: '`stalled`: it made no progress. `overrun`: its data piled up faster than it read.'
          example: stalled
        tenant:
          type:
          - string
          - 'null'
          description: Null for a caller without a tenant.
    PoolHolder:
      type: object
      description: A connection or stream that holds memory of the pool.
      required:
      - address
      - tenant
      - held_bytes
      properties:
        address:
          type:
          - string
          - 'null'
          description: '`HOST:PORT`; null if it is not known.'
        held_bytes:
          type: integer
          format: int64
          description: Memory that its messages hold.
          minimum: 0
        tenant:
          type:
          - string
          - 'null'
          description: Null for a caller without a tenant.
    PoolTenant:
      type: object
      description: The part that a tenant has in the pool.
      required:
      - tenant
      - held_bytes
      - waiting
      properties:
        held_bytes:
          type: integer
          format: int64
          description: Memory that its messages hold.
          minimum: 0
        tenant:
          type:
          - string
          - 'null'
          description: Null for the callers without a tenant.
        waiting:
          type: integer
          format: int64
          description: Number of its messages that wait.
          minimum: 0
    PreviousData:
      type: object
      description: The data before a change.
      required:
      - data
      - encoding
      properties:
        data:
          type: string
          description: The data, in the given `encoding`.
          example: green
        encoding:
          $ref: '#/components/schemas/Encoding'
          description: Encoding of `data`.
    Problem:
      type: object
      description: An error (RFC 9457).
      required:
      - type
      - title
      - status
      - detail
      - instance
      - code
      - request_id
      properties:
        code:
          type: string
          description: 'The kind of problem, for programs: a reason of the gRPC API, or a code that only the gateway has.'
          example: NO_NODE
        detail:
          type: string
          description: What failed and what to do, for humans.
          example: there is no znode /app/config
        instance:
          type: string
          description: The URL of the request, without its query.
          example: /v1/znodes/app/config
        maybe_applied:
          type: boolean
          description: |-
            The write may have been applied. With an `Idempotency-Key` it can be sent again; without one, read the znode
            first.
          example: false
        name:
          type: string
          description: |-
            The server's own name for the problem, if it is more specific than `code`: `TOKEN_EXPIRED` or `TOKEN_REFUSED`
            with `AUTH_FAILED`, `TENANT_SUSPENDED` with `NO_AUTH`, `TENANT_THROTTLED` with `THROTTLED`, `LOCK_HELD` with
            `NODE_EXISTS`, `LOCK_LOST` with `NO_NODE`.
          example: TOKEN_EXPIRED
        operation:
          type: integer
          description: 'For a multi: the position of the failed operation, from 0.'
          example: 0
          minimum: 0
        path:
          type: string
          description: The path of the znode that the problem is about.
          example: /app/config
        request_id:
          type: string
          description: Identifies the request in logs.
          example: 5f1d8c1e09a3b7c2-1a
        retry_after_ms:
          type: integer
          format: int64
          description: Delay before a retry, if one is useful. Absent if the write may have been applied and has no `Idempotency-Key`.
          example: 1000
          minimum: 0
        status:
          type: integer
          format: int32
          description: The HTTP status.
          example: 404
          maximum: 599
          minimum: 400
        tenants:
          type: array
          items:
            type: string
          description: The tenants that the caller can choose with `Quorate-Tenant`, at most 32, if the request chose none of them.
          example:
          - bank
          - shop
        title:
          type: string
          description: The kind of problem in words.
          example: The znode does not exist
        type:
          type: string
          description: URN of the kind of problem. Each `code` has its own URN.
          example: urn:quorate:problem:no-node
        zxid:
          type: string
          description: |-
            Zxid of the state in which the server detected the problem. If the server sent none, it is the newest zxid that
            the gateway has seen, or missing if the gateway passes tokens on: that zxid may be from another caller's reply.
          example: '0x100000002'
    Provider:
      type: object
      description: An OpenID Connect provider, and the public client that is registered there.
      required:
      - name
      - issuer
      - client_id
      - client_secret
      - scopes
      - audiences
      - accepts_id_tokens
      - authorization_endpoint
      - token_endpoint
      properties:
        accepts_id_tokens:
          type: boolean
          description: Otherwise, the servers accept the ID token.
        audiences:
          type: array
          items:
            type: string
          description: Send the access token if it is a JWT of the issuer with one of these audiences.
          example:
          - quorate
        authorization_endpoint:
          type:
          - string
          - 'null'
          description: Where people sign in; null until the servers have reached the provider.
          example: https://login.example/realms/corp/auth
        client_id:
          type: string
          description: Id of the client.
          example: quorate-console
        client_secret:
          type:
          - string
          - 'null'
          description: Not confidential. Null unless the provider demands a secret from clients in a browser.
          example: null
        end_session_endpoint:
          type: string
          description: Where people sign out. Missing if the provider has no such endpoint, or if the auth file says not to use it.
          example: https://login.example/realms/corp/logout
        issuer:
          type: string
          description: The claim `iss` of its tokens.
          example: https://login.example/realms/corp
        name:
          type: string
          description: Name of the issuer in the servers' auth file.
          example: corp
        scopes:
          type: array
          items:
            type: string
          description: The scopes to request.
          example:
          - openid
          - profile
        sends_iss:
          type: boolean
          description: Each answer of the authorization endpoint has the parameter `iss` (RFC 9207), so refuse one without it.
          example: true
        token_endpoint:
          type:
          - string
          - 'null'
          description: Where the client gets tokens; null until the servers have reached the provider.
          example: https://login.example/realms/corp/token
    ReadOperation:
      type: object
      description: Reads a znode.
      required:
      - path
      - op
      properties:
        op:
          type: string
          description: '`get`: Read data and stat. `exists`: Read the stat. A missing znode is a result, not an error. `get_acl`: Read the ACL.'
          enum:
          - get
          - exists
          - get_acl
        path:
          type: string
          description: The znode.
          example: /app/config
      additionalProperties: false
    RenewedLock:
      type: object
      description: A lock that you still hold.
      required:
      - valid_ms
      properties:
        valid_ms:
          type: integer
          format: int64
          description: The session lives at least this long, counted from when you sent the request.
          example: 30000
          minimum: 0
    Restored:
      type: object
      description: The result of a restore.
      required:
      - zxid
      - backup_zxid
      properties:
        backup_zxid:
          type: string
          description: The zxid of the state in the backup.
          example: '0x100000007'
          pattern: ^0x[0-9a-f]{1,16}$
        warnings:
          type: array
          items:
            type: string
          description: 'With `allow_wider_access`: a sentence for each subtree whose access has widened. Missing if there is none.'
          example:
          - /billing gets back jwt:corp/bob:r
        zxid:
          type: string
          description: The txn that replaced the state.
          example: '0x10000002a'
          pattern: ^0x[0-9a-f]{1,16}$
    Revocation:
      type: object
      description: 'Refused tokens: those that match all fields that are not null.'
      required:
      - tenant
      - subject
      - issued_until
      properties:
        issued_until:
          type: string
          format: date-time
          description: The tokens were issued until this time.
          example: 2026-11-21T09:08:35.000Z
        subject:
          type:
          - string
          - 'null'
          description: The subject of the tokens, as `issuer/subject`; null for any.
          example: corp/alice
        tenant:
          type:
          - string
          - 'null'
          description: The tenant of the tokens; null for any.
          example: shop
    Revocations:
      type: object
      description: A page of the revocations in force.
      required:
      - revocations
      - next_page_token
      properties:
        next_page_token:
          type:
          - string
          - 'null'
          description: The `page_token` of the next page; null on the last page.
          example: null
        revocations:
          type: array
          items:
            $ref: '#/components/schemas/Revocation'
          description: At most 1,000, sorted by tenant and subject.
    SearchLine:
      oneOf:
      - $ref: '#/components/schemas/SearchLineOneOf'
      - $ref: '#/components/schemas/SearchLineOneOf1'
      description: A line of the response in JSON lines.
    SearchLineOneOf:
      allOf:
      - $ref: '#/components/schemas/Match'
        description: A znode that contains the text.
      - type: object
        required:
        - type
        properties:
          type:
            type: string
            enum:
            - znode
      description: A znode that contains the text.
    SearchLineOneOf1:
      allOf:
      - $ref: '#/components/schemas/TreeEnd'
        description: The last line.
      - type: object
        required:
        - type
        properties:
          type:
            type: string
            enum:
            - end
      description: The last line.
    SearchResult:
      type: object
      description: The result of a search.
      required:
      - path
      - zxid
      - znodes
      - truncated
      properties:
        path:
          type: string
          description: The root of the subtree.
          example: /app
        truncated:
          type: boolean
          description: There are more matches than `limit`.
          example: false
        unreadable:
          type: integer
          format: int64
          description: |-
            The number of znodes that were not searched, with their descendants, because the client may not read them. A
            search that begins further down may find more. Missing if there are none.
          example: 1
          minimum: 0
        znodes:
          type: array
          items:
            $ref: '#/components/schemas/Match'
          description: Parents before their children, siblings ordered by the bytes of their names.
        zxid:
          type: string
          description: The zxid of the state that was searched.
          example: '0x10000000a'
          pattern: ^0x[0-9a-f]{1,16}$
    Server:
      type: object
      description: What one server has reported.
      required:
      - server_id
      - role
      - absence
      - figures
      - history
      properties:
        absence:
          oneOf:
          - $ref: '#/components/schemas/Absence'
            description: Why the server has not reported; null if it has.
          - type: 'null'
        figures:
          oneOf:
          - $ref: '#/components/schemas/ServerFigures'
            description: Null if the server has not reported.
          - type: 'null'
        history:
          type: array
          items:
            $ref: '#/components/schemas/ServerSample'
          description: The requested samples, oldest first. They are 10 s apart, and begin anew when the server starts.
        role:
          type: string
          description: Its role, as in the list of members.
          example: following
        server_id:
          type: integer
          format: int64
          description: The server's id.
          example: 1
          minimum: 0
    ServerFigures:
      type: object
      description: The present state of a server. Rates and means are those of the last 5 to 15 s.
      required:
      - version
      - serving
      - uptime_ms
      - clock_ahead_ms
      - memory_bytes
      - memory_limit_bytes
      - process_memory_bytes
      - cpu_percent
      - disk_available_bytes
      - disk_capacity_bytes
      - disk_full
      - sync_ms
      - reads_per_second
      - writes_per_second
      - commit_ms
      - sessions
      - streams
      - watches
      - znodes
      - data_bytes
      - quotas_exceeded
      - certificates
      properties:
        certificates:
          type: array
          items:
            $ref: '#/components/schemas/Certificate'
          description: The certificates that the server presents.
        clock_ahead_ms:
          type: integer
          format: int64
          description: By how much its clock is at least ahead of that of the server that answered; negative if it is behind.
        commit_ms:
          type:
          - number
          - 'null'
          format: double
          description: Mean time from logging a txn until its commit; null without commits.
        cpu_percent:
          type:
          - number
          - 'null'
          format: double
          description: CPU time of the process, where 100 is one core; null if it is not known.
        data_bytes:
          type: integer
          format: int64
          description: Total size of the znodes' data.
          minimum: 0
        disk_available_bytes:
          type:
          - integer
          - 'null'
          format: int64
          description: Free space on the volume of the data directory; null if it is not known.
          minimum: 0
        disk_capacity_bytes:
          type:
          - integer
          - 'null'
          format: int64
          description: Size of that volume; null if it is not known.
          minimum: 0
        disk_full:
          type: boolean
          description: The server rejects writes because the disk is full or too many files are open.
        founding_id:
          type:
          - string
          - 'null'
          description: The founding that the server's data is from; null if it is not known.
          example: '0x5c1d09e2b7a4f683'
        memory_bytes:
          type: integer
          format: int64
          description: Approximate memory of the znodes.
          minimum: 0
        memory_limit_bytes:
          type:
          - integer
          - 'null'
          format: int64
          description: Its `memory_limit`; null if it has none.
          minimum: 0
        memory_uses:
          type: object
          description: The bytes that the process uses for each purpose, by its own estimate.
          additionalProperties:
            type: integer
            format: int64
            minimum: 0
          propertyNames:
            type: string
        pool:
          oneOf:
          - $ref: '#/components/schemas/Pool'
            description: Who waits for memory, who holds it, and who was closed.
          - type: 'null'
        process_memory_bytes:
          type:
          - integer
          - 'null'
          format: int64
          description: Resident memory of the process; null if it is not known.
          minimum: 0
        process_memory_limit_bytes:
          type:
          - integer
          - 'null'
          format: int64
          description: The memory within which the process stays; null if there is no limit.
          minimum: 0
        quotas_exceeded:
          type: integer
          format: int64
          description: Number of znodes whose soft or hard quota is exceeded.
          minimum: 0
        reads_per_second:
          type: number
          format: double
          description: Requests of the server's clients that read or watch znodes.
        serving:
          type: boolean
          description: The server accepts writes now.
        sessions:
          type: integer
          format: int64
          description: Number of live sessions in the whole ensemble.
          minimum: 0
        streams:
          type: integer
          format: int64
          description: Number of open streams of the server's clients.
          minimum: 0
        sync_ms:
          type: integer
          format: int64
          description: Duration of the last sync of the log, or of the present one if that already takes longer.
          minimum: 0
        uptime_ms:
          type: integer
          format: int64
          description: Time since the start of the server.
          minimum: 0
        version:
          type: string
          description: The version of the server.
          example: 0.1.8
        watches:
          type: integer
          format: int64
          description: Number of watches of the server's clients.
          minimum: 0
        writes_per_second:
          type: number
          format: double
          description: Requests of the server's clients that change znodes.
        znodes:
          type: integer
          format: int64
          description: Number of znodes.
          minimum: 0
    ServerSample:
      type: object
      description: Figures of a server at one time. Rates and means are those since the previous sample.
      required:
      - time_ms
      - reads_per_second
      - writes_per_second
      - commit_ms
      - cpu_percent
      - memory_bytes
      - process_memory_bytes
      - disk_available_bytes
      - sessions
      - streams
      - watches
      - znodes
      properties:
        commit_ms:
          type:
          - number
          - 'null'
          format: double
          description: Mean time of a commit; null without commits.
        cpu_percent:
          type:
          - number
          - 'null'
          format: double
          description: 100 is one core; null if it is not known.
        disk_available_bytes:
          type:
          - integer
          - 'null'
          format: int64
          description: Free disk space; null if it is not known.
          minimum: 0
        memory_bytes:
          type: integer
          format: int64
          description: Memory of the znodes.
          minimum: 0
        process_memory_bytes:
          type:
          - integer
          - 'null'
          format: int64
          description: Memory of the process; null if it is not known.
          minimum: 0
        reads_per_second:
          type: number
          format: double
          description: Requests that read or watch znodes.
        sessions:
          type: integer
          format: int64
          description: Number of sessions.
          minimum: 0
        streams:
          type: integer
          format: int64
          description: Number of streams.
          minimum: 0
        time_ms:
          type: integer
          format: int64
          description: The server's clock, in milliseconds since 1970.
          minimum: 0
        watches:
          type: integer
          format: int64
          description: Number of watches.
          minimum: 0
        writes_per_second:
          type: number
          format: double
          description: Requests that change znodes.
        znodes:
          type: integer
          format: int64
          description: Number of znodes.
          minimum: 0
    Servers:
      type: object
      description: All servers of the ensemble, and what is wrong with them.
      required:
      - server_id
      - leader_id
      - problems
      - servers
      properties:
        leader_id:
          type:
          - integer
          - 'null'
          format: int64
          description: The leader that this server knows; null if it knows none.
          example: 1
          minimum: 0
        problems:
          type: array
          items:
            $ref: '#/components/schemas/ClusterProblem'
          description: What is wrong, the most urgent first. Empty if all is well.
        server_id:
          type: integer
          format: int64
          description: The server that answered.
          example: 1
          minimum: 0
        servers:
          type: array
          items:
            $ref: '#/components/schemas/Server'
          description: Ordered by id.
    Session:
      type: object
      description: A live session.
      required:
      - session_id
      - timeout_ms
      properties:
        session_id:
          type: string
          description: Id of the session.
          example: '0x1f00000001'
          pattern: ^0x[0-9a-f]{1,16}$
        timeout_ms:
          type: integer
          format: int64
          description: Minimum lifetime of the session, counted from when the request was sent.
          example: 30000
          minimum: 0
    SessionClient:
      type: object
      description: The client that has last kept a session alive.
      required:
      - server_id
      - api
      - address
      - caller
      - disconnected
      properties:
        address:
          type:
          - string
          - 'null'
          description: '`IP:PORT` of the client, or of a proxy or gateway in between; null for `http`.'
          example: 10.0.0.7:51234
        api:
          type: string
          description: '`grpc`, `zookeeper`, or `http` for the server''s own HTTP API.'
          example: grpc
        caller:
          type:
          - string
          - 'null'
          description: An identity that the client has proven; null if there is none.
          example: jwt:corp/alice
        disconnected:
          type: boolean
          description: Its connection has ended, and it has not returned. Always false for clients that keep no stream open.
        server_id:
          type: integer
          format: int64
          description: The server that the client is connected to.
          example: 2
          minimum: 0
    SessionWish:
      type: object
      description: Options of a new session.
      properties:
        timeout_ms:
          type:
          - integer
          - 'null'
          format: int64
          description: |-
            Time without requests after which the session expires. The servers grant 1,000 to their
            `session_timeout_ms_max`, which is 300,000 unless it is set. Default: 30,000.
          example: 30000
          minimum: 1
      additionalProperties: false
    Sessions:
      type: object
      description: A page of the open sessions.
      required:
      - sessions
      - total
      - next_page_token
      properties:
        next_page_token:
          type:
          - string
          - 'null'
          description: Start of the next page; null for the last page.
          example: null
        sessions:
          type: array
          items:
            $ref: '#/components/schemas/ListedSession'
          description: Ordered by id.
        total:
          type: integer
          format: int64
          description: Number of all sessions that the caller may list.
          example: 1
          minimum: 0
    SetAclOperation:
      type: object
      description: Replaces a znode's ACL.
      required:
      - path
      - acl
      - op
      properties:
        acl:
          type: array
          items:
            $ref: '#/components/schemas/AclEntry'
          description: All entries of the new ACL.
        aversion:
          type:
          - integer
          - 'null'
          format: int32
          description: Expected `aversion`.
          example: 0
        op:
          type: string
          description: '`set_acl`: Replace a znode''s ACL.'
          enum:
          - set_acl
        path:
          type: string
          description: The znode.
          example: /app/config
      additionalProperties: false
    SetOperation:
      type: object
      description: Sets a znode's data.
      required:
      - path
      - data
      - op
      properties:
        data:
          description: 'The data: text in the given `encoding`, or null for null data. Any other JSON value is stored as JSON text.'
        encoding:
          $ref: '#/components/schemas/Encoding'
          description: Encoding of `data`.
        mzxid:
          type:
          - string
          - 'null'
          description: Expected `mzxid`, in hexadecimal or in decimal.
          example: '0x100000002'
          pattern: ^(0x[0-9a-fA-F]{1,16}|[0-9]{1,20})$
        op:
          type: string
          description: '`set`: Set a znode''s data.'
          enum:
          - set
        path:
          type: string
          description: The znode.
          example: /app/config
        upsert:
          type: boolean
          description: |-
            Create the znode if it does not exist: persistent, with all permissions for all callers. Not with `version` or
            `mzxid`.
        version:
          type:
          - integer
          - 'null'
          format: int32
          description: Expected `version`.
          example: 3
      additionalProperties: false
    Stat:
      type: object
      description: The metadata of a znode, as in ZooKeeper.
      required:
      - czxid
      - mzxid
      - pzxid
      - ctime
      - ctime_ms
      - mtime
      - mtime_ms
      - version
      - cversion
      - aversion
      - ephemeral_owner
      - data_length
      - num_children
      properties:
        aversion:
          type: integer
          format: int32
          description: Number of changes of the ACL since the znode's creation.
          example: 0
        ctime:
          type: string
          format: date-time
          description: Time of the znode's creation, on the leader's clock.
          example: 2026-11-21T09:08:35.120Z
        ctime_ms:
          type: integer
          format: int64
          description: '`ctime` in milliseconds since the Unix epoch.'
          example: 1795252115120
        cversion:
          type: integer
          format: int32
          description: Number of creations and deletions of the znode's children.
          example: 0
        czxid:
          type: string
          description: The txn that created the znode.
          example: '0x100000002'
          pattern: ^0x[0-9a-f]{1,16}$
        data_length:
          type: integer
          format: int64
          description: Size of the znode's data in bytes; 0 for null data.
          example: 5
          minimum: 0
        ephemeral_owner:
          type:
          - string
          - 'null'
          description: The session that owns an ephemeral znode; null for every other kind.
          example: null
        mtime:
          type: string
          format: date-time
          description: Time of the last change of the znode's data, on the leader's clock.
          example: 2026-11-21T09:10:02.007Z
        mtime_ms:
          type: integer
          format: int64
          description: '`mtime` in milliseconds since the Unix epoch.'
          example: 1795252202007
        mzxid:
          type: string
          description: The txn that last changed the znode's data.
          example: '0x100000007'
          pattern: ^0x[0-9a-f]{1,16}$
        num_children:
          type: integer
          format: int64
          description: Number of the znode's children.
          example: 0
          minimum: 0
        pzxid:
          type: string
          description: The txn that last created or deleted a child of the znode.
          example: '0x100000002'
          pattern: ^0x[0-9a-f]{1,16}$
        version:
          type: integer
          format: int32
          description: Number of changes of the data since the znode's creation.
          example: 3
    SubjectRevocation:
      type: object
      description: Selects the tokens of a subject, with one of the two fields.
      properties:
        subject:
          type: string
          description: 'The subject of the tokens: `issuer/subject`, as in an ACL entry for `jwt`.'
          example: corp/alice
          minLength: 1
        token:
          type: string
          description: A leaked token of the subject. It is refused afterwards, even if the clock of its issuer is ahead.
          example: eyJhbGciOi..
          minLength: 1
      additionalProperties: false
      example:
        subject: corp/alice
    SubtreeSize:
      type: object
      description: The space that a znode and its descendants take.
      required:
      - path
      - zxid
      - znodes
      - data_bytes
      - memory_bytes
      - unreadable
      - biggest
      properties:
        biggest:
          type: array
          items:
            $ref: '#/components/schemas/ChildSize'
          description: The children whose subtrees take the most memory, in descending order.
        data_bytes:
          type: integer
          format: int64
          description: Size of their data in bytes.
          example: 480000
          minimum: 0
        memory_bytes:
          type: integer
          format: int64
          description: 'Approximate size in a server''s memory, in bytes: names, data, and about 100 bytes for each znode.'
          example: 620000
          minimum: 0
        path:
          type: string
          description: The top of the subtree.
          example: /
        unreadable:
          type: integer
          format: int64
          description: Number of znodes that the caller may not read. No size includes them or their descendants.
          example: 0
          minimum: 0
        znodes:
          type: integer
          format: int64
          description: Number of znodes, including the top.
          example: 1205
          minimum: 0
        zxid:
          type: string
          description: The zxid of the measured state.
          example: '0x10000000a'
          pattern: ^0x[0-9a-f]{1,16}$
    Tenant:
      type: object
      description: A team that shares the ensemble with others. Its callers see only its subtree, with `/tenants/NAME` as the root.
      required:
      - name
      - state
      - limits
      - usage
      - mzxid
      properties:
        limits:
          $ref: '#/components/schemas/TenantLimits'
          description: What it may use.
        mzxid:
          type: string
          description: The txn that last changed the state or the limits. The ETag has the same zxid, for `If-Match`.
          example: '0x100000002'
          pattern: ^0x[0-9a-f]{1,16}$
        name:
          type: string
          description: The name.
          example: shop
        overhead:
          $ref: '#/components/schemas/TenantOverhead'
          description: The memory that it takes besides its data.
        state:
          type: string
          description: |-
            `active`; `suspended` if its callers are refused; `deleting` while the servers delete its znodes; `deleted`
            until all its tokens have expired.
          example: active
        usage:
          $ref: '#/components/schemas/TenantUsage'
          description: What it uses.
    TenantChange:
      type: object
      description: A change of a tenant. It needs at least one field.
      properties:
        limits:
          oneOf:
          - $ref: '#/components/schemas/TenantLimits'
            description: |-
              New limits, which replace all present ones: a missing limit has its default. Without this field, the limits do
              not change.
          - type: 'null'
        suspended:
          type:
          - boolean
          - 'null'
          description: |-
            `true` suspends the tenant: its callers are refused, its streams end, its sessions expire, and its znodes stay.
            `false` resumes it.
          example: true
      additionalProperties: false
    TenantLimits:
      type: object
      description: |-
        Limits of a tenant; null for no limit. Requests above a limit fail with QUOTA_EXCEEDED, and requests above a rate
        with THROTTLED.
      properties:
        bytes:
          type:
          - integer
          - 'null'
          format: int64
          description: Total size of the data of all znodes in bytes.
          default: 104857600
          minimum: 0
        request_rate:
          type:
          - integer
          - 'null'
          format: int64
          description: Requests per second at each server.
          default: null
          minimum: 1
        sessions:
          type:
          - integer
          - 'null'
          format: int64
          description: Number of open sessions.
          default: 1000
          minimum: 0
        streams:
          type:
          - integer
          - 'null'
          format: int64
          description: Number of open streams and ZooKeeper connections at each server.
          default: 1000
          minimum: 0
        watches:
          type:
          - integer
          - 'null'
          format: int64
          description: Number of watches at each server.
          default: 10000
          minimum: 0
        write_rate:
          type:
          - integer
          - 'null'
          format: int64
          description: Bytes per second in the writes at each server.
          default: null
          minimum: 1
        znodes:
          type:
          - integer
          - 'null'
          format: int64
          description: Number of znodes, including the root.
          default: 100000
          minimum: 1
      additionalProperties: false
    TenantOverhead:
      type: object
      description: The estimated memory of a tenant's znodes, names, ACLs, sessions and stored results, without the data.
      required:
      - bytes
      - limit
      properties:
        bytes:
          type: integer
          format: int64
          description: Its size in bytes.
          example: 2000
          minimum: 0
        limit:
          type:
          - integer
          - 'null'
          format: int64
          description: Its present limit in bytes, which follows from the limits and the usage of the tenant; null for no limit.
          minimum: 0
    TenantRevocation:
      type: object
      description: Selects tokens of a tenant.
      properties:
        subject:
          type:
          - string
          - 'null'
          description: 'The subject of the tokens: `issuer/subject`, as in an ACL entry for `jwt`. Default: all subjects.'
          example: corp/alice
          minLength: 1
      additionalProperties: false
    TenantSpec:
      type: object
      description: A new tenant.
      required:
      - name
      properties:
        adopt:
          type: boolean
          description: Take over the znodes that exist at `/tenants/NAME`. Otherwise the request fails if there are any.
          example: false
        limits:
          oneOf:
          - $ref: '#/components/schemas/TenantLimits'
            description: Its limits. A missing limit has its default.
          - type: 'null'
        name:
          type: string
          description: 1 to 63 lowercase letters, digits and `-`, with a letter or a digit at both ends.
          example: shop
          pattern: ^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$
      additionalProperties: false
    TenantUsage:
      type: object
      description: What a tenant uses.
      required:
      - znodes
      - bytes
      - sessions
      properties:
        bytes:
          type: integer
          format: int64
          description: Total size of the data of all znodes in bytes.
          example: 50
          minimum: 0
        sessions:
          type: integer
          format: int64
          description: Number of open sessions.
          example: 1
          minimum: 0
        znodes:
          type: integer
          format: int64
          description: Number of znodes, including the root.
          example: 7
          minimum: 0
    Tenants:
      type: object
      description: A page of tenants, ordered by name.
      required:
      - tenants
      - next_page_token
      properties:
        next_page_token:
          type:
          - string
          - 'null'
          description: Start of the next page; null for the last page.
          example: null
        tenants:
          type: array
          items:
            $ref: '#/components/schemas/Tenant'
          description: The tenants.
    Told:
      oneOf:
      - $ref: '#/components/schemas/Event'
      - $ref: '#/components/schemas/Mark'
      description: A change of a znode (`Event`), or another message (`Mark`).
    Tree:
      type: object
      description: A subtree.
      required:
      - path
      - zxid
      - znodes
      - truncated
      properties:
        path:
          type: string
          description: The root of the subtree.
          example: /app
        truncated:
          type: boolean
          description: The subtree has more znodes than `limit`.
          example: false
        znodes:
          type: array
          items:
            $ref: '#/components/schemas/TreeNode'
          description: Parents before their children, siblings ordered by the bytes of their names.
        zxid:
          type: string
          description: The zxid of the state that the whole document shows.
          example: '0x10000000a'
          pattern: ^0x[0-9a-f]{1,16}$
    TreeEnd:
      type: object
      description: The last line, which shows that the response is complete.
      required:
      - zxid
      - znodes
      - truncated
      properties:
        truncated:
          type: boolean
          description: There are more znodes than `limit`.
          example: false
        unreadable:
          type: integer
          format: int64
          description: |-
            For a search: the number of znodes that were not searched, with their descendants, because the client may not
            read them. Missing if there are none.
          example: 1
          minimum: 0
        znodes:
          type: integer
          format: int64
          description: Number of znodes in the preceding lines.
          example: 7
          minimum: 0
        zxid:
          type: string
          description: The zxid of the state that all lines show.
          example: '0x10000000a'
          pattern: ^0x[0-9a-f]{1,16}$
    TreeLine:
      oneOf:
      - $ref: '#/components/schemas/TreeLineOneOf'
      - $ref: '#/components/schemas/TreeLineOneOf1'
      description: A line of the response in JSON lines.
    TreeLineOneOf:
      allOf:
      - $ref: '#/components/schemas/TreeNode'
        description: A znode.
      - type: object
        required:
        - type
        properties:
          type:
            type: string
            enum:
            - znode
      description: A znode.
    TreeLineOneOf1:
      allOf:
      - $ref: '#/components/schemas/TreeEnd'
        description: The last line.
      - type: object
        required:
        - type
        properties:
          type:
            type: string
            enum:
            - end
      description: The last line.
    TreeNode:
      type: object
      description: A znode of a subtree.
      required:
      - path
      - stat
      - mode
      properties:
        acl:
          type: array
          items:
            $ref: '#/components/schemas/AclEntry'
          description: The ACL. Missing unless requested.
        data:
          type:
          - string
          - 'null'
          description: The data, in the given `encoding`; null for null data. Missing unless requested.
          example: hello
        encoding:
          $ref: '#/components/schemas/Encoding'
          description: Encoding of `data`. Missing if `data` is missing.
        mode:
          $ref: '#/components/schemas/Mode'
          description: Kind of znode; never a sequential mode.
        path:
          type: string
          description: The full path.
          example: /app/config
        stat:
          $ref: '#/components/schemas/Stat'
          description: The metadata.
        ttl_ms:
          type: integer
          format: int64
          description: 'For TTL znodes: time without children and changes after which the znode is deleted, in milliseconds.'
          example: 60000
          minimum: 0
    WhoAmI:
      type: object
      description: What a server knows of its caller.
      required:
      - identities
      properties:
        identities:
          type: array
          items:
            $ref: '#/components/schemas/Identity'
          description: All known identities. Without a token, there are none if the gateway runs inside the server or passes tokens on.
        issuers:
          type: array
          items:
            type: string
          description: |-
            The issuers in the servers' auth file, as ACL entries name them. Missing without a token, or if the servers are too
            old to tell.
          example:
          - corp
        scopes:
          type: array
          items:
            type: string
          description: |-
            The kinds of requests that the caller may make, as far as ACLs permit them. Missing if the gateway ignores
            tokens.
          example:
          - znode:read
          - znode:write
        tenant:
          type: string
          description: The caller's tenant. Missing if it has none.
          example: shop
        token_expires:
          type: string
          format: date-time
          description: Time at which the caller's token expires. Missing without a token.
          example: 2026-11-21T10:08:35.000Z
        token_expires_ms:
          type: integer
          format: int64
          description: '`token_expires` in milliseconds since the Unix epoch.'
          example: 1795255715000
    Written:
      type: object
      description: 'The result of a write. It has `data` and `encoding` only with `Prefer: return=representation`.'
      required:
      - path
      - stat
      properties:
        data:
          type:
          - string
          - 'null'
          description: The data, in the given `encoding`; null for null data, which differs from empty data.
          example: hello
        encoding:
          $ref: '#/components/schemas/Encoding'
          description: 'Encoding of `data`: `utf8` for text, otherwise `base64`.'
        path:
          type: string
          description: The path of the znode, including the digits that a sequential mode has appended.
          example: /app/config
        stat:
          $ref: '#/components/schemas/Stat'
          description: The metadata after the write.
    Znode:
      type: object
      description: A znode with its data and metadata.
      required:
      - path
      - data
      - encoding
      - stat
      properties:
        data:
          type:
          - string
          - 'null'
          description: The data, in the given `encoding`; null for null data, which differs from empty data.
          example: hello
        encoding:
          $ref: '#/components/schemas/Encoding'
          description: 'Encoding of `data`: `utf8` for text, otherwise `base64`.'
        path:
          type: string
          description: The path of the znode.
          example: /app/config
        stat:
          $ref: '#/components/schemas/Stat'
          description: The metadata.
    ZnodeData:
      type: object
      description: The body of a write, as an envelope. The fields of a read (`path`, `stat`) can be sent back unchanged.
      required:
      - data
      properties:
        acl:
          type:
          - array
          - 'null'
          items:
            $ref: '#/components/schemas/AclEntry'
          description: |-
            ACL of a new znode. Default: the parent's ACL if the parent is private or in a protected subtree, and otherwise
            all permissions for all callers.
        data:
          description: 'The data: text in the given `encoding`, or null for null data. Any other JSON value is stored as JSON text.'
        encoding:
          $ref: '#/components/schemas/Encoding'
          description: Encoding of `data`.
        path:
          type:
          - string
          - 'null'
          description: If present, it must equal the path in the URL.
          example: /app/config
        stat:
          description: Ignored.
      additionalProperties: false
    ZnodeStat:
      type: object
      description: The metadata of a znode.
      required:
      - path
      - zxid
      - stat
      properties:
        path:
          type: string
          description: The path of the znode.
          example: /app/config
        stat:
          $ref: '#/components/schemas/Stat'
          description: The metadata.
        zxid:
          type: string
          description: The zxid of the state in which the metadata was read.
          example: '0x10000000a'
          pattern: ^0x[0-9a-f]{1,16}$
  securitySchemes:
    bearerAuth:
      type: http
      scheme: bearer
      bearerFormat: JWT
      description: A token of an issuer in the servers' auth file.
security:
- {}
- bearerAuth: []
tags:
- name: znodes
  description: 'The tree: data, metadata, children'
- name: watch
  description: Changes as they happen
- name: sessions
  description: Sessions, which own ephemeral znodes
- name: locks
  description: Locks and elections
- name: cluster
  description: The ensemble
- name: tenants
  description: Teams that share the ensemble
- name: operations
  description: The gateway itself
