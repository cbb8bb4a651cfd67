/**
 * Fast non-cryptographic hashes, used to distribute keys evenly and to compare state cheaply. They offer no protection
 * against an attacker. Where contents must be proven equal, the database uses SHA-256 instead.
 */

/** FNV-1a over UTF-16 units with the finaliser of murmur3, so that similar keys spread over all 32 bits. */
export function hash32(text: string, seed = 0): number {
  let hash = (0x811c9dc5 ^ seed) >>> 0;
  for (let i = 0; i < text.length; i++) {
    hash ^= text.charCodeAt(i);
    hash = Math.imul(hash, 0x01000193);
  }
  hash ^= hash >>> 16;
  hash = Math.imul(hash, 0x85ebca6b);
  hash ^= hash >>> 13;
  hash = Math.imul(hash, 0xc2b2ae35);
  hash ^= hash >>> 16;
  return hash >>> 0;
}

/**
 * Orders the candidates by rendezvous hashing. Every caller with the same key and candidates gets the same order, and
 * removing a candidate does not reorder the others. See Thaler and Ravishankar, "Using name-based mappings to increase
 * hit rates", 1998.
 */
export function rendezvous<T extends string>(key: string, candidates: Iterable<T>): T[] {
  const scored = [...candidates].map((candidate) => ({ candidate, score: hash32(`${key}|${candidate}`) }));
  scored.sort((a, b) => b.score - a.score || (a.candidate < b.candidate ? -1 : 1));
  return scored.map(({ candidate }) => candidate);
}
