// Reads Prometheus' text format, and makes rates and quantiles of two readings.

export class Metrics {
  /** @type {Map<string, { labels: string, value: number }[]>} */
  #samples = new Map();
  timeMs = performance.now();

  /** @param {string} text */
  constructor(text) {
    for (const [, name = "", labels = "", value] of text.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)/gm)) {
      if (!this.#samples.has(name)) this.#samples.set(name, []);
      this.#samples.get(name)?.push({ labels, value: Number(value) });
    }
  }

  /** The sum over all labels; `undefined` if there is no such metric. @param {string} name */
  sum(name) {
    return this.#samples.get(name)?.reduce((sum, { value }) => sum + value, 0);
  }

  /** The values by one label. @param {string} name @param {string} label @returns {[string, number][]} */
  by(name, label) {
    const pattern = new RegExp(`(?:^|,)${label}="([^"]*)"`);
    return (this.#samples.get(name) ?? []).map(({ labels, value }) => [pattern.exec(labels)?.[1] ?? "", value]);
  }

  /** The growth of a counter per second. @param {string} name @param {Metrics} earlier */
  rate(name, earlier) {
    const [now, then] = [this.sum(name), earlier.sum(name)];
    return now === undefined || then === undefined ? undefined : ((now - then) * 1000) / (this.timeMs - earlier.timeMs);
  }

  /**
   * The upper bound of the bucket with this quantile, of the observations since `earlier`; `undefined` without any.
   * @param {string} name @param {number} quantile @param {Metrics} earlier
   */
  quantile(name, quantile, earlier) {
    const before = new Map(earlier.by(`${name}_bucket`, "le"));
    const buckets = this.by(`${name}_bucket`, "le").map(([bound, all]) => ({
      bound,
      count: all - (before.get(bound) ?? 0),
    }));
    const total = buckets.at(-1)?.count ?? 0;
    if (total <= 0) return undefined;
    const finite = buckets.slice(0, -1);
    return Number((finite.find(({ count }) => count >= quantile * total) ?? finite.at(-1))?.bound);
  }
}
