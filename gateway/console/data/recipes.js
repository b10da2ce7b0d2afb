// Recognizes locks, elections and groups by the names of their ephemeral znodes, as Quorate's clients, Curator and
// kazoo make them.

/** @typedef {Api.Child & { stat: Api.Stat, role: string, isWaiting: boolean }} Member */
/** @typedef {{ kind: "Lock" | "Election" | "Group", members: Member[] }} Recipe */

/** A marker, then the sequence number that decides the order. */
const CONTENDER = /(lock-|latch-|__WRIT__|__lock__|__READ__|__rlock__)(\d{10,})$/;
const SHARED = ["__READ__", "__rlock__"];

/** @param {string} name */
export const isContender = (name) => CONTENDER.test(name);

/** `undefined` if no child is ephemeral. @param {Api.Child[]} children @returns {Recipe | undefined} */
export function recognize(children) {
  const ephemerals = children.flatMap(({ stat, ...child }) => (stat?.ephemeral_owner ? [{ ...child, stat }] : []));
  if (ephemerals.length === 0) return undefined;
  // Contenders whose stat the caller may not read have their place in the queue, too.
  const queue = children
    .flatMap(({ name }) => {
      const [, marker, number] = CONTENDER.exec(name) ?? [];
      return marker ? [{ name, marker, number: Number(number) }] : [];
    })
    .sort((one, other) => one.number - other.number);
  if (queue.length === 0) {
    return { kind: "Group", members: ephemerals.map((child) => ({ ...child, role: "Member", isWaiting: false })) };
  }
  const isElection = queue.every(({ marker }) => marker === "latch-");
  const firstExclusive = queue.findIndex(({ marker }) => !SHARED.includes(marker));
  const holders = firstExclusive < 0 ? queue.length : Math.max(1, firstExclusive);
  const byName = new Map(ephemerals.map((child) => [child.name, child]));
  const members = queue.flatMap(({ name, marker }, at) => {
    const child = byName.get(name);
    const role = at >= holders ? `Waiting #${at - holders + 1}` : isElection ? "Leader" : "Holder";
    return child
      ? [{ ...child, role: SHARED.includes(marker) ? `${role}, shared` : role, isWaiting: at >= holders }]
      : [];
  });
  return { kind: isElection ? "Election" : "Lock", members };
}
