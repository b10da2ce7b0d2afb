// openapi/quorate.yaml is well-formed and describes the HTTP API correctly.

import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { test } from "node:test";

import { Server, run } from "./harness/processes.mjs";
import { repository } from "./harness/repository.mjs";

const here = import.meta.dirname;
const document = repository("openapi/quorate.yaml");
const env = { PYTHONPATH: here, REDOCLY_TELEMETRY: "off", REDOCLY_SUPPRESS_UPDATE_NOTICE: "true" };
const options = { cwd: here, env };

test("document passes the linter", async () => {
  const redocly = createRequire(import.meta.url).resolve("@redocly/cli/bin/cli.js");
  await run(process.execPath, [redocly, "lint", "--config", join(here, "redocly.yaml"), document], options);
});

test("responses to valid and invalid requests match the document", async (t) => {
  const server = await Server.start(t);
  const output = await run("schemathesis", [
    "--config-file", join(here, "schemathesis.toml"), "run", document, "--url", server.http,
  ], options);
  const cases = Number(output.match(/(\d+) generated/)?.[1]);
  assert.ok(cases > 500, `only ${cases} cases:\n${output}`);
  const report = process.env.QUORATE_TEST_REPORT;
  if (report) appendFileSync(report, `schemathesis: ${cases} valid and invalid requests from the OpenAPI document\n`);
});
