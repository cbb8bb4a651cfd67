/**
 * Encodes and decodes a key record. A signed or encrypted object store has its own key, which it keeps in such records.
 * Each record holds the key wrapped (encrypted) with one of the keys in the operator's key file, which is called the
 * ring:
 *
 *     {"fmt":1, "mode":…, "by":"<id of the wrapping key>", "nonce":…, "wrapped":…}
 */
import { createCipheriv, createDecipheriv } from "node:crypto";
import { must } from "@patina/base";
import { z } from "zod";
import { canonicalBytes, canonicalJson, sha256Hex } from "../manifest/canonical-json.js";
import type { Entropy, KeyRing } from "./key-ring.js";

const recordSchema = z.strictObject({
  fmt: z.literal(1),
  mode: z.enum(["signed", "encrypted"]),
  by: z.string(),
  nonce: z.string().regex(/^[0-9a-f]{24}$/),
  /** The 32 bytes of the encrypted key, followed by the authentication tag. */
  wrapped: z.string().regex(/^[0-9a-f]{96}$/),
});

/** A record has 188 bytes. Larger objects are not searched for a flipped bit. */
const REPAIRED_BYTES_MAX = 256;

export interface Opened {
  readonly kind: "opened";
  /** The id of the ring's key that wrapped the store's key. */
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

/** Returns a new record of `key`, encrypted with the ring's current key. */
export function wrapKey(key: Buffer, ring: KeyRing, entropy: Entropy): Uint8Array {
  const current = must(ring.keys[0], "a current key");
  const nonce = Buffer.from(entropy(12));
  const cipher = createCipheriv("aes-256-gcm", Buffer.from(current.key, "hex"), nonce);
  cipher.setAAD(authenticatedData(ring, ring.mode, current.id));
  const wrapped = Buffer.concat([cipher.update(key), cipher.final(), cipher.getAuthTag()]).toString("hex");
  return canonicalBytes({ fmt: 1, mode: ring.mode, by: current.id, nonce: nonce.toString("hex"), wrapped });
}

/** Parses a key record, and tries to decrypt the store's key in it with the ring. */
export function readRecord(bytes: Uint8Array, ring: KeyRing): UnwrapResult {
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
 * Opens a record in which one bit has flipped, by flipping each bit in turn until the authentication tag matches. This
 * can save a store from an earlier release, which wrote only one record.
 */
export function repairFlippedBit(bytes: Uint8Array, ring: KeyRing): Opened | undefined {
  if (bytes.length > REPAIRED_BYTES_MAX) return undefined;
  for (const [at, byte] of bytes.entries()) {
    for (let bit = 1; bit < 256; bit *= 2) {
      const reading = readRecord(bytes.with(at, byte ^ bit), ring);
      if (reading.kind === "opened") return reading;
    }
  }
  return undefined;
}

/**
 * A record opens only if these values are the same as when it was written. `ring.names` is the secret from which the
 * names of encrypted objects are derived. A key file with the wrong secret could find no objects, so it must fail here.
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
