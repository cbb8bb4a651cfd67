/**
 * The cluster's keys: several are accepted, and the primary one seals. A key is replaced in three steps. Each step must be
 * finished on every member before the next begins, so that no member receives a datagram whose key it lacks:
 *
 *   install   a new key is accepted        use   it seals        remove   the old ones are deleted
 *
 * An operator may cancel an installed key by deleting it from the file. Some member may still have it, so its epoch must not be
 * reused: while an installed key waits to be used, the file also has the `last` epoch. (The previous release does not read such
 * a file.)
 */
import { AppError } from "@patina/base";

export const KEY_BYTES = 32;
/** Keys in a ring: the one in use, the next one, and one left over. */
export const KEYS_MAX = 3;

/** Plain data, so that it can be passed to another thread. */
export interface Keyring {
  /** The epoch of the key that seals. */
  readonly primary: number;
  readonly keys: readonly { readonly epoch: number; readonly key: Uint8Array }[];
  /** The greatest epoch ever installed, if its key was cancelled. It is not used for another key. */
  readonly last?: number;
}

export function newKeyring(key: Uint8Array): Keyring {
  return { primary: 1, keys: [{ epoch: 1, key }] };
}

export function acceptedKey({ keys }: Keyring, of: number): Uint8Array | undefined {
  return keys.find((key) => key.epoch === of)?.key;
}

export function newestEpoch({ keys }: Keyring): number {
  return Math.max(...keys.map((key) => key.epoch));
}

/** The greatest epoch that any key has ever had. */
export function lastEpoch(ring: Keyring): number {
  return Math.max(ring.last ?? 0, newestEpoch(ring));
}

/** Accepts a new key. Throws `bad-request` if an earlier one is not in use yet, or the ring is full. */
export function installKey(ring: Keyring, key: Uint8Array): Keyring {
  if (newestEpoch(ring) !== ring.primary) {
    throw new AppError("bad-request", `the key of epoch ${newestEpoch(ring)} is installed and not used yet`, {
      hint: "Finish its rotation first: use, then remove.",
    });
  }
  if (ring.keys.length === KEYS_MAX) {
    throw new AppError("bad-request", `a keyring has at most ${KEYS_MAX} keys`, { hint: "Remove the old ones first." });
  }
  return { primary: ring.primary, keys: [...ring.keys, { epoch: lastEpoch(ring) + 1, key }] };
}

/** Seals with the newest key. Throws `bad-request` if that is already so. */
export function useNewestKey(ring: Keyring): Keyring {
  const newest = newestEpoch(ring);
  if (newest === ring.primary) {
    throw new AppError("bad-request", `epoch ${newest} is the newest, and in use`, {
      hint: "Install a new key first.",
    });
  }
  return { ...ring, primary: newest };
}

/** True if `ring` is from an earlier step of the rotations than `other`. */
export function isEarlierRing(ring: Keyring, other: Keyring): boolean {
  const ahead =
    lastEpoch(ring) - lastEpoch(other) || ring.primary - other.primary || other.keys.length - ring.keys.length;
  return ahead < 0;
}

/** Deletes all keys but the one in use. Throws `bad-request` if a newer one is not in use yet. */
export function removeOldKeys(ring: Keyring): Keyring {
  if (newestEpoch(ring) !== ring.primary) {
    throw new AppError("bad-request", `the key of epoch ${newestEpoch(ring)} is not in use yet`, {
      hint: "Use it on every member first. To cancel the rotation, delete the key from the file.",
    });
  }
  return { ...ring, keys: ring.keys.filter((key) => key.epoch === ring.primary) };
}
