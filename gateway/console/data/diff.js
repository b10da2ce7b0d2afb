// The differences between two lists of lines, by the algorithm of Eugene Myers.

/** @typedef {{ sign: " " | "-" | "+", text: string }} Line */

/** The search takes memory in the square of the differences. Beyond this number, the whole middle part is replaced. */
const DIFFERENCES_MAX = 1000;

/** @param {string[]} before @param {string[]} after @returns {Line[]} */
export function diffLines(before, after) {
  const [start, end] = commonEnds(before, after);
  const removed = before.slice(start, before.length - end);
  const added = after.slice(start, after.length - end);
  const middle = shortestEdit(removed, added) ?? [...signed("-", removed), ...signed("+", added)];
  return [...signed(" ", before.slice(0, start)), ...middle, ...signed(" ", before.slice(before.length - end))];
}

/**
 * The lengths of the common start and of the common end, which do not overlap.
 * @param {ArrayLike<unknown>} one @param {ArrayLike<unknown>} other @returns {[number, number]}
 */
export function commonEnds(one, other) {
  const shorter = Math.min(one.length, other.length);
  let [start, end] = [0, 0];
  while (start < shorter && one[start] === other[start]) start++;
  while (start + end < shorter && one[one.length - 1 - end] === other[other.length - 1 - end]) end++;
  return [start, end];
}

/** @param {Line["sign"]} sign @param {string[]} lines @returns {Line[]} */
const signed = (sign, lines) => lines.map((text) => ({ sign, text }));

/**
 * A way through both lists: `x` lines of `before` and `y` lines of `after` are done.
 * @typedef {{ x: number, y: number, step?: "-" | "+", previous?: Way }} Way
 * @param {string[]} before @param {string[]} after @returns {Line[] | undefined}
 */
function shortestEdit(before, after) {
  /** The longest ways with a number of differences, from the most insertions to the most removals. @type {Way[]} */
  let ways = [];
  for (let differences = 0; differences <= DIFFERENCES_MAX; differences++) {
    const shorter = ways;
    ways = [];
    for (let removals = 0; removals <= differences; removals++) {
      const [left, right] = [shorter[removals - 1], shorter[removals]];
      /** @type {Way} */
      let way = { x: 0, y: 0 };
      if (right && (!left || left.x < right.x)) way = { x: right.x, y: right.y + 1, step: "+", previous: right };
      else if (left) way = { x: left.x + 1, y: left.y, step: "-", previous: left };
      while (way.x < before.length && before[way.x] === after[way.y]) [way.x, way.y] = [way.x + 1, way.y + 1];
      if (way.x === before.length && way.y === after.length) return linesOf(way, before, after);
      ways.push(way);
    }
  }
  return undefined;
}

/** @param {Way} last @param {string[]} before @param {string[]} after */
function linesOf(last, before, after) {
  const parts = [];
  for (let way = /** @type {Way | undefined} */ (last); way; way = way.previous) {
    const { x, y } = way.previous ?? { x: 0, y: 0 };
    parts.push(signed(" ", before.slice(way.step === "-" ? x + 1 : x, way.x)));
    if (way.step) parts.push(signed(way.step, way.step === "-" ? before.slice(x, x + 1) : after.slice(y, y + 1)));
  }
  return parts.reverse().flat();
}
