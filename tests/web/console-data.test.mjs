// The parts of the console that need no browser: differences, compression, syntax, exports and locks.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { gzipSync } from "node:zlib";

import snappy from "snappyjs";

import { repository } from "./harness/repository.mjs";

const load = (name) => import(pathToFileURL(repository(`gateway/console/data/${name}.js`)));
const [{ diffLines }, { editable, openContent }, { indentJson, syntaxOf, tokensOf }, { parseExport }, { recognize }] =
  await Promise.all(["diff", "content", "syntax", "export-file", "recipes"].map(load));

const [{ breakage }, { encodingsOf, readable }, { digestOf, isPassword }] = await Promise.all(
  ["syntax", "names", "acls"].map(load),
);

const bytes = (...parts) => new Uint8Array(Buffer.concat(parts.map((part) => Buffer.from(part))));

/** Returns a function for numbers below a bound, which are the same in each run. */
function seeded(seed) {
  return (bound) => (seed = (seed * 48_271) % 0x7fff_ffff) % bound;
}

test("differences lead from one list to the other, and are as few as possible", () => {
  const below = seeded(1);
  const list = () => Array.from({ length: below(12) }, () => "abc"[below(3)]);
  for (let round = 0; round < 3000; round++) {
    const [before, after] = [list(), list()];
    const lines = diffLines(before, after);
    const without = (sign) => lines.filter((line) => line.sign !== sign).map(({ text }) => text);
    assert.deepEqual([without("+"), without("-")], [before, after]);
    // The length of the longest common subsequence, by the textbook's table.
    let common = Array(after.length + 1).fill(0);
    for (const line of before) {
      const above = common;
      common = [0];
      after.forEach((other, at) => common.push(line === other ? above[at] + 1 : Math.max(above[at + 1], common[at])));
    }
    assert.equal(lines.filter(({ sign }) => sign === " ").length, common.at(-1), `${before} ${after}`);
  }
  const numbered = (prefix) => Array.from({ length: 50_000 }, (_, at) => prefix + at);
  assert.equal(diffLines(numbered("a"), numbered("b")).length, 100_000);
});

test("all three forms of Snappy are opened, and damaged data stays as it is", async () => {
  const below = seeded(2);
  const text = Array.from({ length: 9000 }, () => ["host", "=", "db-7", "\n", String(below(1e6))][below(5)]).join("");
  const block = snappy.compress(Buffer.from(text));
  const [low, high] = [(length) => [length & 255, length >> 8, 0], (length) => [0, 0, length >> 8, length & 255]];
  const chunk = [[0, ...low(block.length + 4), 0, 0, 0, 0], block];
  const framed = bytes([0xff, 6, 0, 0], "sNaPpY", ...chunk, [1, 5, 0, 0, 0, 0, 0, 0], "!");
  const java = bytes(
    [0x82],
    "SNAPPY",
    [0, 0, 0, 0, 1, 0, 0, 0, 1],
    high(block.length),
    block,
    high(block.length),
    block,
  );
  for (const [data, expected] of [
    [bytes(block), text],
    [framed, `${text}!`],
    [java, text + text],
  ]) {
    const content = await openContent(data);
    assert.deepEqual([content.compression, content.text], ["Snappy", expected]);
    assert.equal((await openContent(data.subarray(0, -1))).compression, undefined);
  }
  assert.equal((await openContent(bytes([0xff, 0xff, 0xff, 0xff, 0x0f, 0]))).compression, undefined);
  assert.equal((await openContent(bytes(gzipSync(Buffer.alloc(17 << 20))))).compression, undefined);
});

test("an edit keeps all bytes that the user has not touched", async () => {
  for (const data of ["a\r\nb\r\n", "a\nb\r\nc\r", "\ufeffa\n", "\u{1f600}\t", [0, 255, 10], ""].map((one) =>
    bytes(one),
  )) {
    const { text, toData } = editable(await openContent(data));
    assert.ok(!text.includes("\r"), "a text area would change it");
    assert.deepEqual(await toData(text), data);
  }
});

test("JSON is indented without a change of its numbers and strings", () => {
  const text = '{"id":12345678901234567890,"s":"a, {\\"b\\"}","e":[ ],"n":[1.10]}';
  const indented = '{\n  "id": 12345678901234567890,\n  "s": "a, {\\"b\\"}",\n  "e": [],\n  "n": [\n    1.10\n  ]\n}';
  assert.equal(indentJson(text), indented);
  assert.deepEqual([text, "a: 1\nb:\n  - c\n", "a: b", "{x"].map(syntaxOf), ["json", "yaml", "text", "text"]);
  for (const syntax of ["json", "yaml"])
    assert.equal(
      tokensOf(indented, syntax)
        .map((token) => token.text)
        .join(""),
      indented,
    );
});

test("an edit that breaks YAML is found, with its line", () => {
  const valid = [
    "# a: b: c",
    "url: http://db:5432/x#y # it's",
    "list:",
    "- a",
    "- b: 'it''s: \"'",
    '  c: [1, {d: "]"}, it\'s,',
    "    2]",
    "- - &x y",
    "script: |",
    "  if: a: b",
    "  \t[",
    "long: one",
    "  two",
    '"a: b": !!str',
    "  *x",
    "---",
    "url: 1",
  ].join("\n");
  const before = "a: 1\nb: 2\n";
  for (const text of [valid, valid.replaceAll("\n", "\r\n"), "", '{"a":1}', "? a\n: b", "[a]: b", "a: -1"])
    assert.equal(breakage(before, text), undefined);
  for (const [text, reason] of [
    ["a:\n\tb: 1", /line 2, .*tabs/],
    ["a: 1\n  b: 2", /line 2, .*too far/],
    ["a:\n    b: 1\n  c: 2", /line 3, .*indentation/],
    ["a:\n  - b\n  c: 2", /line 3, .*indentation/],
    ["a: 1\nb 2", /line 2, .*neither/],
    ["a: 1\nb:2", /line 2, .*neither/],
    ["a: b: c", /line 1, .*needs quotes/],
    ["a: *.example", /line 1, .*needs quotes/],
    ['a: "x\nb: 2', /line 1, a " is not closed/],
    ['a: "x\nb: "y"', /line 1, text follows/],
    ["a: [1, 2\nb: {c: 1}", /line 1, a \[ is not closed/],
    ["a: 1\nb:\n  a: 1\na: 2", /line 4, the key a is there twice/],
  ])
    assert.match(breakage(before, text) ?? text, reason);
  for (const other of ["Dear all,\nnote: this", "a=1\nb=2", "a: {{ x }}/y\nb: 1", "<3 you", "a: b"])
    assert.equal(breakage(other, "a: b: c"), undefined);
});

test("an edit that breaks XML is found, with its line", () => {
  const valid = `<?xml version="1.0"?>\n<!-- <a> -->\n<é x:y='>"' z="&amp;"><b/><![CDATA[<&]]>&#x41;</é >\n`;
  for (const text of [valid, '<!DOCTYPE a [<!ENTITY e "x">]><a>&e;</a>'])
    assert.equal(breakage(valid, text), undefined);
  for (const [text, reason] of [
    ["<a>\n<b>\n</a>", /line 3, <\/a> comes before <\/b>/],
    ["<a>\n<b/>", /line 1, <a> is not closed/],
    ["<a>\n<b c=1/></a>", /line 2, a tag/],
    ["<a>\n\nx & y</a>", /line 3, write &/],
    ['<a b="1" b="2"/>', /twice/],
    ["<a/><b/>", /second root/],
    ["<a/>\nx", /line 2, there is text/],
    ["", /no element/],
  ])
    assert.match(breakage(valid, text) ?? text, reason);
  assert.equal(breakage("<p>HTML<br></p>", "<p>"), undefined);
});

test("only names that are URL-encoded are decoded", () => {
  assert.deepEqual(["a%3A%2F%2Fb+c%2B", "c++ %C3%BC"].map(readable), ["a://b c+", "c++ ü"]);
  for (const name of ["100%", "a+b", "%ff", "a%0Ab", "%E2%80%AEa", "%20"]) assert.equal(readable(name), name);
  assert.deepEqual(["db-7", "a (b"].map(encodingsOf), [[], ["a%20(b", "a%20%28b", "a+%28b"]]);
});

test("a password of any length gets its digest, which is not taken for a password", () => {
  for (let length = 0; length < 200; length++) {
    const password = `bob:ü:${"x".repeat(length)}`;
    assert.equal(digestOf(password), `bob:${createHash("sha1").update(password).digest("base64")}`);
    assert.deepEqual([password, digestOf(password)].map(isPassword), [true, false]);
  }
});

test("an export is read as editors save it, and refused if it is not whole", () => {
  const lines = [
    '{"quorate_export":1,"path":"/a"}',
    '{"path":"/a","data":"ü"}',
    '{"path":"/a/b"}',
    '{"end":{"znodes":2}}',
  ];
  const text = lines.join("\n");
  const utf16 = Buffer.from(`\ufeff${text}`, "utf16le");
  for (const file of [text, `\ufeff${lines.join("\r\n")}\r\n\r\n`, utf16, Buffer.from(utf16).swap16()]) {
    assert.deepEqual(
      parseExport(bytes(file)).znodes.map(({ path, data }) => [path, data]),
      [
        ["/a", "ü"],
        ["/a/b", null],
      ],
    );
  }
  const refusals = [
    [lines.slice(0, 3).join("\n"), /cut off/],
    [text.replace(":2", ":3"), /2 znodes instead of 3/],
    [text.replace("/a/b", "/c"), /not below \/a/],
    [text.replace("/a/b", "/a/b/c"), /no parent/],
    [text.replace("/a/b", "/a"), /twice/],
    [text.replace('"ü"', '"ü","encoding":"base64"'), /base64/],
    [text.replace('"/a/b"}', ""), /line 3 is not JSON/],
    ["a,b\n1,2", /not an export/],
    [text.replace('"data"', '"Data"'), /unknown key "Data"; did you mean "data"/],
    [text.replace('"data":"ü"', '"acls":[]'), /unknown key "acls"; did you mean "acl"/],
    [text.replace("/a/b", `/a/${"b".repeat(4094)}`), /limit of a path is 4096/],
    [text.replace('"data":"ü"', `"acl":[{"scheme":"x509","id":"${"x".repeat(509)}"}]`), /limit of an ACL/],
  ];
  for (const [file, message] of refusals) assert.throws(() => parseExport(bytes(file)), message);
});

test("the holders of a lock follow from the numbers, not from the names", () => {
  const roles = (...names) => {
    const { kind, members } = recognize(names.map((name) => ({ name, stat: { ephemeral_owner: "0x1" } })));
    return [kind, ...members.map(({ name, role }) => `${name[0]} ${role}`)];
  };
  assert.deepEqual(roles("a-lock-0000000009", "b__lock__0000000002"), ["Lock", "b Holder", "a Waiting #1"]);
  assert.deepEqual(roles("a__READ__0000000001", "b__rlock__0000000002", "c__WRIT__0000000003", "d__READ__0000000004"), [
    "Lock",
    "a Holder, shared",
    "b Holder, shared",
    "c Waiting #1",
    "d Waiting #2, shared",
  ]);
  assert.deepEqual(roles("a-latch-0000000001"), ["Election", "a Leader"]);
  assert.deepEqual(roles("host:80"), ["Group", "h Member"]);
});
