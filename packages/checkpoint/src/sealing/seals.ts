/**
 * Implements the two ways to seal (protect) an object in a checkpoint store: signing and encryption. Both use keys that
 * are derived from the store's own key. The result is bound to the object's name, so that no object can be substituted
 * for another.
 *
 *     signed     bytes ‖ "\npatina-signed:" ‖ hex HMAC-SHA-256(name ‖ 0 ‖ bytes)
 *     encrypted  "PTN1" ‖ nonce (12, random) ‖ AES-256-GCM(bytes, AAD = name) ‖ tag (16)
 *
 * Random nonces under one key are safe for 2^32 objects (NIST SP 800-38D §8.3), which is a delta every 10 s for 1,300
 * years.
 */
import { createCipheriv, createDecipheriv, createHmac, hkdfSync, timingSafeEqual } from "node:crypto";
import { yieldingSlices } from "../yielding-slices.ts";
import type { Entropy } from "./key-ring.ts";

export interface Seal {
  /** The number of bytes that sealing adds to an object. */
  readonly overhead: number;
  /** Returns the signed or encrypted form of an object. */
  protect: (name: string, bytes: Uint8Array) => Promise<Uint8Array>;
  /** The original bytes, or undefined if they were not sealed with this key under this name. */
  openIfAuthentic: (name: string, stored: Uint8Array) => Promise<Uint8Array | undefined>;
}

const SIGNATURE_PREFIX = Buffer.from("\npatina-signed:");
const MAGIC = Buffer.from("PTN1");
const NONCE_BYTES = 12;
const TAG_BYTES = 16;

export function createSigningSeal(storeKey: Uint8Array): Seal {
  const key = derived(storeKey, "sign");
  const sign = (name: string, bytes: Uint8Array): Buffer => {
    const mac = createHmac("sha256", key).update(name).update(Buffer.alloc(1)).update(bytes).digest("hex");
    return Buffer.concat([SIGNATURE_PREFIX, Buffer.from(mac)]);
  };
  const overhead = SIGNATURE_PREFIX.length + 64;
  return {
    overhead,
    protect: async (name, bytes) => Buffer.concat([bytes, sign(name, bytes)]),
    openIfAuthentic: async (name, stored) => {
      if (stored.length < overhead) return undefined;
      const bytes = stored.subarray(0, stored.length - overhead);
      return timingSafeEqual(stored.subarray(bytes.length), sign(name, bytes)) ? bytes : undefined;
    },
  };
}

export function createEncryptingSeal(storeKey: Uint8Array, entropy: Entropy): Seal {
  const key = derived(storeKey, "seal");
  const overhead = MAGIC.length + NONCE_BYTES + TAG_BYTES;
  return {
    overhead,
    protect: async (name, bytes) => {
      const nonce = entropy(NONCE_BYTES);
      const cipher = createCipheriv("aes-256-gcm", key, nonce).setAAD(Buffer.from(name));
      const sealed: Uint8Array[] = [MAGIC, nonce];
      for await (const slice of yieldingSlices(bytes)) sealed.push(cipher.update(slice));
      cipher.final();
      return Buffer.concat([...sealed, cipher.getAuthTag()]);
    },
    openIfAuthentic: async (name, stored) => {
      if (stored.length < overhead || !MAGIC.equals(stored.subarray(0, MAGIC.length))) return undefined;
      const ciphertextStart = MAGIC.length + NONCE_BYTES;
      const ciphertextEnd = stored.length - TAG_BYTES;
      const decipher = createDecipheriv("aes-256-gcm", key, stored.subarray(MAGIC.length, ciphertextStart));
      decipher.setAAD(Buffer.from(name)).setAuthTag(stored.subarray(ciphertextEnd));
      const opened: Uint8Array[] = [];
      for await (const slice of yieldingSlices(stored.subarray(ciphertextStart, ciphertextEnd)))
        opened.push(decipher.update(slice));
      return isAuthentic(decipher) ? Buffer.concat(opened) : undefined;
    },
  };
}

/**
 * Whether the bytes appear to be signed or encrypted. Nothing is verified, so use this only to choose an error message.
 */
export function looksSealed(stored: Uint8Array): boolean {
  return MAGIC.equals(stored.subarray(0, MAGIC.length)) || Buffer.from(stored).includes(SIGNATURE_PREFIX);
}

function isAuthentic(decipher: ReturnType<typeof createDecipheriv>): boolean {
  try {
    decipher.final();
    return true;
  } catch {
    return false; // The caller reports the object and the consequence.
  }
}

function derived(storeKey: Uint8Array, purpose: string): Buffer {
  return Buffer.from(hkdfSync("sha256", storeKey, Buffer.alloc(0), `patina checkpoint ${purpose}`, 32));
}
