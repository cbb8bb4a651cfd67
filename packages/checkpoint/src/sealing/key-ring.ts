/**
 * Reads and creates the key file of a signed or encrypted object store. The file's content is called a key ring, and
 * never appears in the store, a URL or a manifest.
 *
 *     {"fmt": 1, "mode": "encrypted", "names": "<64 hex>", "keys": [{"id": "<8 hex>", "key": "<64 hex>"}, …]}
 *
 * The `keys` encrypt the store's own key. The first is current, and older ones stay until every reader has the newer
 * file. `names` is a secret that hides the content hashes in the names of encrypted objects. It never changes, because
 * objects are found by those names.
 *
 * The `mode` is in this file, so that a bucket's owner cannot downgrade it. The store's key is not derived from the
 * file, because a retired file would then open the store for ever.
 */
import { AppError, messageOf } from "@patina/base";
import { decodeText, parseJsonText } from "@patina/system";
import { z } from "zod";
import { readFile } from "node:fs/promises";
import { sha256Hex } from "../manifest/canonical-json.ts";

const key = z.string().regex(/^[0-9a-f]{64}$/, "must be 64 hex digits");

const ringSchema = z.strictObject({
  fmt: z.literal(1),
  /**
   * In a signed store, metadata is signed and data stays readable. In an encrypted store, all objects are encrypted,
   * and their names do not reveal their content.
   */
  mode: z.enum(["signed", "encrypted"]),
  names: key,
  keys: z
    .array(z.strictObject({ id: z.string().regex(/^[0-9a-f]{8}$/), key }))
    .min(1)
    .max(16),
});

export type KeyRing = z.infer<typeof ringSchema>;

/** Returns `count` unpredictable bytes. */
export type Entropy = (count: number) => Uint8Array;

export function newKeyRing(mode: KeyRing["mode"], entropy: Entropy): KeyRing {
  return { fmt: 1, mode, names: hex(entropy(32)), keys: [newKey(entropy)] };
}

/** Adds a new current key before the existing ones. */
export function withNewKey(ring: KeyRing, entropy: Entropy): KeyRing {
  return { ...ring, keys: [newKey(entropy), ...ring.keys] };
}

/** Throws `config-invalid` with the file's path and the reason, but never with its content. */
export async function readKeyRing(path: string): Promise<KeyRing> {
  const bytes = await readFile(path).catch((cause: unknown) => Promise.reject(refusal(path, messageOf(cause))));
  return parseKeyRing(decodeText(bytes, path, { code: "config-invalid" }), path);
}

/** Throws like `readKeyRing`. `source` says where the text is from. */
export function parseKeyRing(text: string, source: string): KeyRing {
  const parsed = ringSchema.safeParse(parseJsonText(text, source, "config-invalid"));
  if (parsed.success) return parsed.data;
  const places = parsed.error.issues.map(({ path: at, message }) => `${at.join(".") || "the whole file"}: ${message}`);
  throw refusal(source, places.join("; "));
}

export function textOfKeyRing(ring: KeyRing): string {
  return `${JSON.stringify(ring, undefined, 2)}\n`;
}

export const KEY_FILE_NAME = /^checkpoint-[0-9a-f]{16}\.json$/;

/**
 * Returns the key file's name on a host. A rotation keeps the name, and so replaces the file. Another store's key gets
 * a different name, so it cannot overwrite the file that an agent is using.
 */
export function keyFileNameOf({ names }: KeyRing): string {
  return `checkpoint-${sha256Hex(`key file ${names}`).slice(0, 16)}.json`;
}

function refusal(path: string, what: string): AppError {
  return new AppError("config-invalid", `${path} is not a key file for checkpoints: ${what}`, {
    hint: "Make one with `patina checkpoint keygen FILE`, or restore it from a backup.",
    details: { file: path },
  });
}

function newKey(entropy: Entropy): KeyRing["keys"][number] {
  return { id: hex(entropy(4)), key: hex(entropy(32)) };
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("hex");
}
