# Linter rules for openapi/quorate.yaml: the strict set, some additional rules, and two exceptions.
extends:
  - recommended-strict
plugins:
  - ./redocly-plugin.mjs
rules:
  no-http-verbs-in-paths: error
  operation-operationId-unique: error
  paths-kebab-case: error
  tag-description: error
  # Any request can be rejected. The response `default` describes all errors: problem documents (RFC 9457).
  operation-4xx-response: off
  # There is no public server. The document has the default address of a server, on localhost.
  no-server-example.com: off
