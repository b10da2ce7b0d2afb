// What ACLs say. An entry of the scheme `subtree` names no caller: it marks the top of a protected subtree.

import { fromText, toBase64 } from "./bytes.js";
import { sha1 } from "./sha1.js";

/** @typedef {Api.AclEntry[]} Entries */

export const OPEN = [{ scheme: "world", id: "anyone", perms: "cdrwa" }];
/** The servers replace `auth` by the identities of the caller. */
export const ONLY_ME = [{ scheme: "auth", id: "", perms: "cdrwa" }];
export const PROTECTED = { scheme: "subtree", id: "protected", perms: "" };
/** Beside `PROTECTED`, this tells the servers to leave the descendants alone. It is not stored. */
export const UNCHANGED = { scheme: "subtree", id: "unchanged", perms: "" };

/** In a create: open, also below a private znode, but the parent's ACL in a protected subtree. */
export const OPEN_UNLESS_PROTECTED = [...OPEN, { scheme: "subtree", id: "inherit", perms: "cdrwa" }];

/** @param {Entries | undefined} acl */
export const isOpen = (acl) => !acl || (acl.length === 1 && acl[0]?.scheme === "world" && acl[0].perms.length === 5);

/** Whether some callers may not read. @param {Entries} acl */
export const isPrivate = (acl) => !acl.some(({ scheme, perms }) => scheme === "world" && perms.includes("r"));

/** @param {Entries | undefined} acl */
export const protects = (acl) => !!acl?.some(({ scheme, id }) => scheme === "subtree" && id === "protected");

/** The entries that name callers. @param {Entries} acl */
export const grantsOf = (acl) => acl.filter(({ scheme }) => scheme !== "subtree");

/** Callers who may not change an ACL see `x` instead of its digests. @param {{ acl?: Entries }} znode */
export const hasHiddenDigest = ({ acl }) => !!acl?.some(({ scheme, id }) => scheme === "digest" && id?.endsWith(":x"));

/** The entries as the command line writes them. @param {Entries} acl */
export const linesOf = (acl) => acl.map(({ scheme, id = "", perms }) => `${scheme}:${id}:${perms}`);

/** The order of entries has no meaning. @param {Entries} one @param {Entries} other */
export function areSame(one, other) {
  const [ones, others] = [new Set(linesOf(one)), new Set(linesOf(other))];
  return ones.size === others.size && [...ones].every((line) => others.has(line));
}

/**
 * Whether two entries may be for the same user. Of a hidden digest, only the name is known.
 * @param {Api.AclEntry} one @param {Api.AclEntry} other
 */
export function haveSameUser(one, other) {
  const userOf = hasHiddenDigest({ acl: [one, other] }) ? (id = "") => id.split(":")[0] : (id = "") => id;
  return one.scheme === other.scheme && userOf(one.id) === userOf(other.id);
}

/** What `acl` grants, but `other` does not. @param {Entries} acl @param {Entries} other @returns {Entries} */
export function beyond(acl, other) {
  return grantsOf(acl).flatMap((entry) => {
    const same = other.filter((found) => found.scheme === "world" || haveSameUser(found, entry));
    const perms = [...entry.perms].filter((letter) => !same.some((one) => one.perms.includes(letter))).join("");
    return perms ? [{ ...entry, perms }] : [];
  });
}

/** The id of the scheme `digest` that a password proves. @param {string} credentials `NAME:PASSWORD` */
export const digestOf = (credentials) => `${credentials.split(":")[0]}:${toBase64(sha1(fromText(credentials)))}`;

/** Whether the id of a digest is `NAME:PASSWORD` in clear text. @param {string} id */
export const isPassword = (id) => id.includes(":") && !/^[^:]*:[A-Za-z0-9+/]{26}[AEIMQUYcgkosw048]=$/.test(id);
