import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

const read = (path: string) => readFileSync(new URL(`../../${path}`, import.meta.url), "utf8");
const parse = (text: string) => JSON.parse(text) as Record<string, unknown>;

test("package.json at the top of the repository, which npm uses for a git URL, agrees with the client's", () => {
  const client = parse(read("package.json").replaceAll("./dist/", "./clients/typescript/dist/"));
  for (const [field, value] of Object.entries(parse(read("../../package.json")))) {
    if (["description", "private", "scripts", "files"].includes(field)) continue;
    assert.deepEqual({ [field]: value }, { [field]: client[field] });
  }
});
