/**
 * The shared keys that encrypt a cluster's datagrams, and their rotation. Each key has a number, its epoch. A member
 * accepts all keys in its keyring, but encrypts only with the primary one.
 *
 * A rotation has three steps. Each must finish on every member before the next begins, so that no member receives a
 * datagram that it cannot decrypt:
 *
 *   install   add a new key, which is accepted from then on
 *   use       make the new key the primary one
 *   remove    delete the old keys
 *
 * An operator can cancel a rotation by deleting the installed key from the file. Some members may still have that key,
 * so its epoch must not be reused. While an installed key is unused, the file therefore also records its epoch as
 * `last`. Releases from before that field was added cannot read such a file.
 */
import { AppError } from "@patina/base";

export const KEY_BYTES = 32;
/** A keyring has room for the key in use, the next key, and one old key. */
export const KEYS_MAX = 3;

/** Plain data, so that it can be passed to another thread. */
export interface Keyring {
  /** The epoch of the key that is used for encryption. */
  readonly primary: number;
  readonly keys: readonly { readonly epoch: number; readonly key: Uint8Array }[];
  /** The greatest epoch ever installed. Unlike in the file, it is set here only once that key has been cancelled. */
  readonly last?: number;
}

export function newKeyring(key: Uint8Array): Keyring {
  return { primary: 1, keys: [{ epoch: 1, key }] };
}

export function acceptedKey({ keys }: Keyring, epoch: number): Uint8Array | undefined {
  return keys.find((key) => key.epoch === epoch)?.key;
}

export function newestEpoch({ keys }: Keyring): number {
  return Math.max(...keys.map((key) => key.epoch));
}

/** The greatest epoch that any key has ever had. */
export function lastEpoch(ring: Keyring): number {
  return Math.max(ring.last ?? 0, newestEpoch(ring));
}

/** Adds a new key. Throws `bad-request` if the previously installed key is not in use yet, or the keyring is full. */
export function installKey(ring: Keyring, key: Uint8Array): Keyring {
  if (newestEpoch(ring) !== ring.primary) {
    throw new AppError("bad-request", `the key of epoch ${newestEpoch(ring)} is installed and not used yet`, {
      hint: "Finish that key's rotation first, with the steps `use` and then `remove`.",
    });
  }
  if (ring.keys.length === KEYS_MAX) {
    throw new AppError("bad-request", `a keyring has at most ${KEYS_MAX} keys`, { hint: "Remove the old ones first." });
  }
  return { primary: ring.primary, keys: [...ring.keys, { epoch: lastEpoch(ring) + 1, key }] };
}

/** Makes the newest key the primary one. Throws `bad-request` if it already is. */
export function useNewestKey(ring: Keyring): Keyring {
  const newest = newestEpoch(ring);
  if (newest === ring.primary) {
    throw new AppError("bad-request", `the newest key (epoch ${newest}) is already in use`, {
      hint: "Install a new key first.",
    });
  }
  return { ...ring, primary: newest };
}

/**
 * Whether `ring` is at an earlier rotation step than `other`. It compares what `install`, `use` and `remove` change.
 */
export function isEarlierRing(ring: Keyring, other: Keyring): boolean {
  if (lastEpoch(ring) !== lastEpoch(other)) return lastEpoch(ring) < lastEpoch(other); // `install` raises it.
  if (ring.primary !== other.primary) return ring.primary < other.primary; // `use` raises it.
  return ring.keys.length > other.keys.length; // `remove` reduces the number of keys.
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
