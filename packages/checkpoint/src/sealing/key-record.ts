/**
 * Encodes and decodes key records. Two kinds of key are involved. The store's key signs or encrypts the objects of an
 * object store. A wrapping key, from the operator's key file (the "ring"), encrypts the store's key. A key record is an
 * object in the store that holds the result:
 *
 *     {"fmt":1, "mode":…, "by":"<id of the wrapping key>", "nonce":…, "wrapped":…}
 */
import { createCipheriv, createDecipheriv } from "node:crypto";
import { must } from "@patina/base";
import { z } from "zod";
import { canonicalBytes, canonicalJson, sha256Hex } from "../manifest/canonical-json.ts";
import type { Entropy, KeyRing } from "./key-ring.ts";

const recordSchema = z.strictObject({
  fmt: z.literal(1),
  mode: z.enum(["signed", "encrypted"]),
  by: z.string(),
  nonce: z.string().regex(/^[0-9a-f]{24}$/),
  /** The 32 bytes of the encrypted key, followed by the authentication tag. */
  wrapped: z.string().regex(/^[0-9a-f]{96}$/),
});

/** The largest object that `repairFlippedBit` tries to repair. A record has 188 bytes. */
const REPAIRED_BYTES_MAX = 256;

export interface Opened {
  readonly kind: "opened";
  /** The id of the wrapping key. */
  readonly by: string;
  readonly mode: KeyRing["mode"];
  readonly key: Buffer;
}

/**
 * The result of reading a record:
 *
 * - `opened`: the store's key was decrypted.
 * - `unknown-key`: the ring lacks the wrapping key.
 * - `undecryptable`: the ring has a key with that id, but decryption failed.
 * - `junk`: the bytes are not a key record.
 */
export type UnwrapResult =
  | Opened
  | { readonly kind: "unknown-key" | "undecryptable"; readonly by: string }
  | { readonly kind: "junk" };

/** Returns a new record that holds the store's `key`, encrypted with the ring's current wrapping key. */
export function wrapKey(key: Buffer, ring: KeyRing, entropy: Entropy): Uint8Array {
  const current = must(ring.keys[0], "a current key");
  const nonce = Buffer.from(entropy(12));
  const cipher = createCipheriv("aes-256-gcm", Buffer.from(current.key, "hex"), nonce);
  cipher.setAAD(authenticatedData(ring, ring.mode, current.id));
  const wrapped = Buffer.concat([cipher.update(key), cipher.final(), cipher.getAuthTag()]).toString("hex");
  return canonicalBytes({ fmt: 1, mode: ring.mode, by: current.id, nonce: nonce.toString("hex"), wrapped });
}

/** Returns what a record states, or undefined for other bytes. Without the key, this cannot be verified. */
export function claimsOfRecord(bytes: Uint8Array): Pick<Opened, "mode" | "by"> | undefined {
  return recordSchema.safeParse(parseJson(bytes)).data;
}

/** Parses a key record, and tries to decrypt the store's key in it with the ring. */
export function unwrapKey(bytes: Uint8Array, ring: KeyRing): UnwrapResult {
  const { data: record } = recordSchema.safeParse(parseJson(bytes));
  if (record === undefined) return { kind: "junk" };
  const { mode, by, nonce } = record;
  const wrapping = ring.keys.find(({ id }) => id === by);
  if (wrapping === undefined) return { kind: "unknown-key", by };
  const wrapped = Buffer.from(record.wrapped, "hex");
  try {
    const decipher = createDecipheriv("aes-256-gcm", Buffer.from(wrapping.key, "hex"), Buffer.from(nonce, "hex"));
    decipher.setAAD(authenticatedData(ring, mode, by)).setAuthTag(wrapped.subarray(32));
    const key = Buffer.concat([decipher.update(wrapped.subarray(0, 32)), decipher.final()]);
    return { kind: "opened", by, mode, key };
  } catch {
    return { kind: "undecryptable", by };
  }
}

/**
 * Opens a record in which one bit has flipped, by flipping each bit in turn until the authentication tag matches.
 * Earlier releases wrote only one record, so a single flipped bit could otherwise make a whole store unreadable.
 */
export function repairFlippedBit(bytes: Uint8Array, ring: KeyRing): Opened | undefined {
  if (bytes.length > REPAIRED_BYTES_MAX) return undefined;
  for (const [at, byte] of bytes.entries()) {
    for (let bit = 1; bit < 256; bit *= 2) {
      const unwrapped = unwrapKey(bytes.with(at, byte ^ bit), ring);
      if (unwrapped.kind === "opened") return unwrapped;
    }
  }
  return undefined;
}

/**
 * Returns the values that must be the same for decryption as they were for encryption.
 *
 * They include `ring.names`, the secret from which the names of encrypted objects are derived. With the right wrapping
 * key but the wrong secret, a host would open the store and then find no objects. Instead, its decryption fails.
 */
function authenticatedData(ring: KeyRing, mode: string, by: string): Buffer {
  return Buffer.from(canonicalJson({ by, fmt: 1, mode, names: sha256Hex(ring.names) }));
}

function parseJson(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(Buffer.from(bytes).toString("utf8"));
  } catch {
    return undefined; // The schema refuses it.
  }
}
