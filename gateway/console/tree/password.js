// The password that proves a digest to ACLs. It is only in the memory of the page. A request has room for a token or a
// password, but not for both.

import { identify } from "../account/account.js";
import { basic, connection, requestJson } from "../api/request.js";
import { checkAccess } from "../api/znodes.js";
import { ask } from "../ui/dialog.js";
import { h } from "../ui/dom.js";
import { icon } from "../ui/icons.js";
import { button, field, iconButton, muted, nameInput, note } from "../ui/parts.js";

/** A button that asks for a password which the ACL of `path` names. @param {string} path */
export function passwordOffer(path) {
  if (connection.token)
    return muted("With a token, passwords do not count: entries of the scheme digest do not apply.");
  return button([icon("lock"), "Enter a password"], () => enterPassword(path), { "data-key": "password" });
}

/** Says whose password the page sends, if any. */
export function passwordSign() {
  const name = connection.password?.split(":")[0];
  const forget = iconButton("close", "Forget the password", () => use(undefined));
  return name !== undefined && h.div({ class: "row" }, icon("lock"), `Password of ${name}`, forget);
}

/** @param {string} path */
async function enterPassword(path) {
  const name = nameInput({ required: true, autofocus: true, pattern: "[^:]+", title: "A name has no colon" });
  const secret = h.input({ type: "password", autocomplete: "off", class: "mono" });

  async function run() {
    const password = `${name.value}:${secret.value}`;
    const headers = { Authorization: basic(password) };
    /** @type {Api.WhoAmI} */
    const { identities } = await requestJson("v1/whoami", { headers });
    const isDigest = (/** @type {{ scheme: string }} */ { scheme }) => scheme === "digest";
    if (!identities.some(isDigest)) throw new Error("this gateway or its servers ignore passwords");
    const { entries } = await checkAccess(path, { headers });
    // No entry restricts the super user, who may do everything without one.
    const isSuper = identities.some(({ scheme }) => scheme === "super");
    if (!isSuper && !entries.some(isDigest))
      throw new Error(`the ACL of ${path} has no entry for this name and password`);
    return password;
  }

  const body = [
    !isSecureContext && note("warn", "This page uses plain HTTP, so others in the network can read the password."),
    field("Name", name),
    field(
      "Password",
      secret,
      "It is sent with each request until you forget it or reload the page, and is never stored.",
    ),
  ];
  const password = await ask({ title: `Password for ${path}`, body, choices: [{ label: "Use the password", run }] });
  if (password) await use(password);
}

/** @param {string | undefined} password */
function use(password) {
  connection.password = password;
  return identify();
}
