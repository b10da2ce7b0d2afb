// The source of the console passes the type checker, with the types of the OpenAPI document, and the linter.

import { execFileSync } from "node:child_process";
import { cpSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { before, test } from "node:test";

import { createClient } from "@hey-api/openapi-ts";

import { repository } from "./harness/repository.mjs";

const here = import.meta.dirname;
const copy = join(here, "console");
const ownTests = readdirSync(here).filter((name) => /^(console-|keycloak|site)/.test(name));

function run(program, ...args) {
  execFileSync(join(here, "node_modules/.bin", program), args, { cwd: here, stdio: ["ignore", "inherit", "inherit"] });
}

before(async () => {
  rmSync(copy, { recursive: true, force: true });
  cpSync(repository("gateway/console"), copy, { recursive: true });
  await createClient({
    input: repository("openapi/quorate.yaml"),
    output: { path: join(copy, "generated") },
    plugins: ["@hey-api/typescript"],
    logs: { level: "silent" },
  });
});

test("the console has no type errors", () => run("tsc", "--project", copy));

test("the console and its tests pass the linter", () => run("eslint", "console", "harness", ...ownTests));

test("the console and its tests are formatted", () => {
  run("prettier", "--check", "--print-width", "120", "console", "!console/generated", "harness", ...ownTests);
});
