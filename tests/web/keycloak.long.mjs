// The page `operating/keycloak.md` of the manual, with a real Keycloak. Its commands run as printed, except for the addresses.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";

import { button, dialog, link, openConsole, row, shows, showsValue } from "./harness/console.mjs";
import { directory, run, Server, until } from "./harness/processes.mjs";
import { repository } from "./harness/repository.mjs";

const VERSION = "26.4.7";
const PASSWORD = "only for this test";

/** Keycloak compiles itself at its first start. */
const START_MS_MAX = 600_000;

/** Starts Keycloak in the directory `home`, and returns its origin. */
async function startKeycloak(t, home) {
  const downloads = process.env.QUORATE_DOWNLOADS ?? home;
  const artifact = `-Dartifact=org.keycloak:keycloak-quarkus-dist:${VERSION}:tar.gz`;
  await run("mvn", ["--batch-mode", "dependency:copy", artifact, `-DoutputDirectory=${downloads}`], { cwd: home });
  const archive = join(downloads, `keycloak-quarkus-dist-${VERSION}.tar.gz`);
  await run("tar", ["--extract", "--strip-components=1", "--file", archive], { cwd: home });
  const env = { ...process.env, KC_BOOTSTRAP_ADMIN_USERNAME: "admin", KC_BOOTSTRAP_ADMIN_PASSWORD: PASSWORD };
  env.JAVA_OPTS_APPEND = "-XX:TieredStopAtLevel=1";
  const args = ["start-dev", "--http-host=127.0.0.1", "--http-port=0"];
  // The script starts several processes, which get a process group of their own.
  const child = spawn(join(home, "bin/kc.sh"), args, { env, detached: true });
  const closed = once(child, "close");
  let log = "";
  for (const output of [child.stdout, child.stderr]) output.on("data", (chunk) => (log += chunk));
  t.after(async () => {
    if (child.exitCode === null) process.kill(-child.pid, "SIGKILL");
    await closed;
    if (t.passed === false) console.error(log);
  });
  const listening = () => (assert.equal(child.exitCode, null), /Listening on: (http:[\d./:]+\d)/.exec(log)?.[1]);
  return until("Keycloak listens", listening, START_MS_MAX);
}

/** Returns the commands in a section of the page as one script, and the output that the page shows. */
function section(heading) {
  const sections = readFileSync(repository("docs/operating/keycloak.md"), "utf8").split("\n## ");
  const blocks = sections.find((text) => text.startsWith(`${heading}\n`)).match(/(?<=```\n)\$ .*?(?=```)/gs);
  const COMMAND = /^\$ ((?:.*\\\n)*.*<<'END'\n[^]*?^END\n|(?:.*\\\n)*.*\n)/gm;
  const text = blocks.join("");
  return { script: [...text.matchAll(COMMAND)].map((found) => found[1]).join(""), output: text.replace(COMMAND, "") };
}

test("the manual's steps for Keycloak work as printed", async (t) => {
  const [home, cwd] = [directory(t), directory(t)];
  const keycloak = await startKeycloak(t, home);
  const addresses = { "https://login.example": keycloak };
  const env = {
    PATH: `${home}/bin:${dirname(process.env.QUORATE_BIN)}:${process.env.PATH}`,
    PASSWORD,
    // `kcadm.sh` would ask for the password, and keep its token in the user's home.
    KC_CLI_PASSWORD: PASSWORD,
    KC_OPTS: `-Duser.home=${cwd} -XX:TieredStopAtLevel=1`,
  };
  async function follow(heading) {
    let { script, output } = section(heading);
    for (const [printed, real] of Object.entries(addresses)) script = script.replaceAll(printed, real);
    // The page leaves out the reports of `kcadm.sh`, which are on its standard error.
    const shell = `trap 'cat errors' ERR; exec 2> errors\n${script}`;
    const printed = await run("bash", ["-e", "-o", "pipefail", "-c", shell], { cwd, env });
    const withoutTimes = (text) => text.replace(/\d{4}-\d\d-\d\dT\S+/g, "TIME");
    assert.equal(withoutTimes(printed), withoutTimes(output), heading);
  }

  await follow("The realm and the auth file");
  const audit = join(cwd, "audit.log");
  const args = ["--auth", join(cwd, "auth.toml"), "--audit-log", audit, "--audit-writes"];
  const server = await Server.start(t, { args });
  Object.assign(addresses, { "https://a.example:7180": server.http, "https://a.example:7181": server.grpc });
  await follow("People");

  let page = await openConsole(t, server.http, "", { origins: [keycloak] });
  async function signIn(user) {
    await button(page, "Sign in with corp").click();
    await page.getByLabel("Username").fill(user);
    await page.getByLabel("Password", { exact: true }).fill(PASSWORD);
    await button(page, "Sign In").click();
  }
  await signIn("olga");
  await link(page, "Tenants").click();
  await button(page, "New tenant").click();
  await dialog(page).getByLabel(/^Name/).fill("shop");
  await button(dialog(page), "Create").click();
  await link(page, "shop")
    .or(page.getByRole("cell", { name: "shop", exact: true }))
    .first()
    .waitFor();
  await button(page, "Olga Berg").click();
  for (const text of ["jwt:corp/olga", "role:corp/quorate-operator", "The access token of corp"]) {
    await shows(dialog(page), text);
  }
  await button(page, "Sign out").click();
  await shows(page, "Sign in to Quorate");

  // A new tab knows nothing of the sign-out. Keycloak asks for a password only if its own session has ended.
  page = await page.context().newPage();
  await page.goto(`${server.http}/console/`);
  await signIn("alice");
  await shows(page, "Tenant shop");

  await follow("Services");
  await row(page, "invoices").click();
  await showsValue(page, "17");
  assert.equal(await button(page, "Edit").count(), 0);
  const names = ["corp/olga", "corp/service-account-billing"];
  await until("the audit log has the names", () => names.every((name) => readFileSync(audit, "utf8").includes(name)));
});
