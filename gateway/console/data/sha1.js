// SHA-1 (FIPS 180-4), for the digests in ACLs. A page on plain HTTP has no `crypto.subtle`.

const rotate = (/** @type {number} */ word, /** @type {number} */ bits) => (word << bits) | (word >>> (32 - bits));

/** @param {Uint8Array} bytes */
export function sha1(bytes) {
  const padded = new Uint8Array(Math.ceil((bytes.length + 9) / 64) * 64);
  const blocks = new DataView(padded.buffer);
  padded.set(bytes);
  padded[bytes.length] = 0x80;
  blocks.setBigUint64(padded.length - 8, BigInt(bytes.length * 8));
  const hash = new DataView(new ArrayBuffer(20));
  [0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476, 0xc3d2e1f0].forEach((word, at) => hash.setInt32(4 * at, word));
  for (let start = 0; start < padded.length; start += 64) {
    /** @type {number[]} */
    const words = [];
    const back = (/** @type {number} */ steps) => words.at(-steps) ?? 0;
    let [a = 0, b = 0, c = 0, d = 0, e = 0] = [0, 4, 8, 12, 16].map((at) => hash.getInt32(at));
    for (let round = 0; round < 80; round++) {
      words.push(round < 16 ? blocks.getInt32(start + 4 * round) : rotate(back(3) ^ back(8) ^ back(14) ^ back(16), 1));
      let mixed = (b ^ c ^ d) + (round < 40 ? 0x6ed9eba1 : 0xca62c1d6);
      if (round < 20) mixed = ((b & c) | (~b & d)) + 0x5a827999;
      else if (round >= 40 && round < 60) mixed = ((b & c) | (b & d) | (c & d)) + 0x8f1bbcdc;
      [a, b, c, d, e] = [(rotate(a, 5) + mixed + e + back(1)) | 0, a, rotate(b, 30), c, d];
    }
    [a, b, c, d, e].forEach((word, at) => hash.setInt32(4 * at, hash.getInt32(4 * at) + word));
  }
  return new Uint8Array(hash.buffer);
}
