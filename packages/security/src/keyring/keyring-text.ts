/**
 * Parses and formats the keyring file, a JSON file with the keys that encrypt a cluster's datagrams. Each key has a
 * sequence number, called its epoch. `primary` is the epoch of the key that is used for encrypting.
 */
import { AppError } from "@patina/base";
import { parseJsonText } from "@patina/system";
import { z } from "zod";
import { KEY_BYTES, type Keyring, KEYS_MAX, lastEpoch, newestEpoch } from "./keyring.ts";

const EPOCH_MAX = 2 ** 32 - 1;

const epoch = z.number().int().min(1).max(EPOCH_MAX);
const document = z
  .strictObject({
    primary: epoch,
    last: epoch.optional(), // The highest epoch ever installed, even if its key has since been deleted.
    keys: z
      .array(z.strictObject({ epoch, key: z.base64().length(44, `must be ${KEY_BYTES} bytes in base64`) }))
      .min(1)
      .max(KEYS_MAX),
  })
  .refine(({ keys }) => new Set(keys.map((key) => key.epoch)).size === keys.length, "two keys have the same epoch")
  .refine(({ primary, keys }) => keys.some((key) => key.epoch === primary), "the primary key is missing");

/** Parses a keyring file's text, or throws `config-invalid`. `source` is the file name for the error message. */
export function parseKeyring(text: string, source: string): Keyring {
  const parsed = document.safeParse(parseJsonText(text, source, "config-invalid"));
  if (!parsed.success) {
    const problems = parsed.error.issues.map(({ path, message }) =>
      path.length === 0 ? message : `${path.join(".")}: ${message}`,
    );
    throw invalid(source, problems.join("; "));
  }
  const { primary, last } = parsed.data;
  const keys = parsed.data.keys.map((it) => ({ epoch: it.epoch, key: new Uint8Array(Buffer.from(it.key, "base64")) }));
  // Say that an operator installs key 3, and then cancels the rotation by deleting that key. `last` stays 3, so the
  // next key gets epoch 4 instead of reusing 3. In all other cases, `last` follows from the keys, and is dropped.
  const wasCancelled = last !== undefined && last > newestEpoch({ primary, keys });
  return { primary, keys, ...(wasCancelled ? { last } : {}) };
}

export function formatKeyring(ring: Keyring): string {
  const { primary, keys } = ring;
  const last = lastEpoch(ring);
  const readable = keys.map((it) => ({ epoch: it.epoch, key: Buffer.from(it.key).toString("base64") }));
  // Older releases reject the field `last`, so it is written only if it is higher than `primary`.
  return `${JSON.stringify({ primary, ...(last > primary ? { last } : {}), keys: readable }, undefined, 2)}\n`;
}

function invalid(source: string, why: string): AppError {
  return new AppError("config-invalid", `${source} is not a keyring: ${why}`, {
    hint: "`patina tls ca DIR --region REGION` makes one, and `patina tls rotate install FILE` adds a key to it.",
  });
}
