// What an ACL means for the caller, as far as the page can tell: it does not know the networks that it is in.

import { account, hasScope } from "../account/account.js";
import { connection } from "../api/request.js";
import { digestOf } from "../data/acls.js";

/** @import { Entries } from "../data/acls.js" */

/** The servers tell only the name of a digest. */
function identities() {
  const { password } = connection;
  return (account.caller?.identities ?? []).map(({ scheme, id }) => {
    return { scheme, id: scheme === "digest" && password ? digestOf(password) : id };
  });
}

const provenIdentities = () => identities().filter(({ scheme }) => ["jwt", "digest", "x509", "sasl"].includes(scheme));

/** Whether the caller can use the scheme `auth`. */
export const hasIdentity = () => provenIdentities().length > 0;

/** The ACL as the servers store it for this caller. @param {Entries} acl @returns {Entries} */
export function resolved(acl) {
  return acl.flatMap(({ perms, ...entry }) => {
    return (entry.scheme === "auth" && hasIdentity() ? provenIdentities() : [entry]).map((one) => ({ ...one, perms }));
  });
}

/** The issuers that an ACL names, but that the servers say they do not have. @param {Entries} acl */
export function missingIssuers(acl) {
  const known = account.caller?.issuers;
  const named = acl.flatMap(({ scheme, id }) => (["jwt", "role"].includes(scheme) && id?.match(/^[^/]+(?=\/)/)) || []);
  return [...new Set(named)].filter((issuer) => known && !known.includes(issuer));
}

/** Whether the caller certainly has a permission. @param {Entries} acl @param {string} permission */
export function isGranted(acl, permission) {
  if (hasScope("super") || (account.caller?.tenant && hasScope("tenant:admin"))) return true;
  const own = [...identities(), { scheme: "world", id: "anyone" }];
  return resolved(acl).some(({ scheme, id, perms }) => {
    return perms.includes(permission) && own.some((one) => one.scheme === scheme && one.id === id);
  });
}
