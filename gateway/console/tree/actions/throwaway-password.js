// The identity of an anonymous import, by which it creates the children of parents with an ACL. The browser keeps the
// password until that import is finished.

import { basic, connection, ignore, requestJson } from "../../api/request.js";
import { digestOf } from "../../data/acls.js";
import { toBase64 } from "../../data/bytes.js";
import { Stored } from "../../ui/stored.js";
import { hasIdentity } from "../identities.js";

/** @import { Copy } from "./creations.js" */

/** Returns nothing if none is needed, or if passwords do not count here. @param {string} top @param {Copy[]} znodes */
export async function throwawayPassword(top, znodes) {
  const schemes = znodes.flatMap(({ acl }) => acl ?? []).map(({ scheme }) => scheme);
  // An entry `auth` would stand for a password that is soon forgotten.
  if (hasIdentity() || connection.token || schemes.length === 0 || schemes.includes("auth")) return undefined;
  const stored = new Stored(`import to ${top}`, "");
  const password = stored.get() || `import:${toBase64(crypto.getRandomValues(new Uint8Array(18)))}`;
  const headers = { Authorization: basic(password) };
  /** @type {Api.WhoAmI | undefined} */
  const caller = await requestJson("v1/whoami", { headers }).catch(ignore("AUTH_FAILED"));
  if (!caller?.identities.some(({ scheme }) => scheme === "digest")) return undefined;
  return {
    headers,
    entry: { scheme: "digest", id: digestOf(password), perms: "cdrwa" },
    save: () => stored.set(password),
    discard: () => stored.set(""),
  };
}
