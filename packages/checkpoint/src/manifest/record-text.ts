/**
 * Reads, parses and checksums the small JSON records that a cluster keeps beside its checkpoints, such as the record of
 * which fleet owns the store. The functions report damage in their results instead of throwing, so that callers can
 * skip the record or use a copy.
 */
import { z } from "zod";
import type { ObjectStore } from "../object-store.ts";
import { isUnreadable } from "../store-failure.ts";
import { canonicalBytes, canonicalJson, type Json, sha256Hex } from "./canonical-json.ts";

const objectSchema = z.record(z.string(), z.json());

/** A time in milliseconds. The limit is that of `Date`, which throws when it formats a later time. */
export const timeSchema = z.number().int().nonnegative().max(8.64e15);

/** Stands for the text of a record that is archived or fails authentication. It is invalid JSON, like other damage. */
export const UNREADABLE_TEXT = "";

/** Returns undefined for a missing record, and `UNREADABLE_TEXT` for an unreadable one. Throws if the store fails. */
export async function readRecordText(objects: ObjectStore, key: string): Promise<string | undefined> {
  try {
    const bytes = await objects.get(key);
    return bytes && Buffer.from(bytes).toString("utf8");
  } catch (thrown) {
    // The error may be about another object, such as the store's encryption key. This record is then not at fault.
    if (isUnreadable(thrown) && thrown.details["object"] === key) return UNREADABLE_TEXT;
    throw thrown;
  }
}

/** Returns undefined if the text is not valid JSON. */
export function tryParseJsonText(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** Parses UTF-8 JSON. Returns undefined if the bytes are not valid JSON. */
export function tryParseJsonBytes(bytes: Uint8Array): unknown {
  return tryParseJsonText(Buffer.from(bytes).toString("utf8"));
}

/**
 * Serialises a record with a checksum, because a flipped bit can turn one valid record into another. Earlier releases
 * ignore the extra field.
 */
export function withChecksum(record: Readonly<Record<string, Json | undefined>>): Uint8Array {
  return canonicalBytes({ ...record, sha256: sha256Hex(canonicalJson(record)) });
}

/** Verifies a record's checksum. `none` means that the record has no checksum. Invalid JSON counts as `wrong`. */
export function checksumStatusOf(text: string): "right" | "wrong" | "none" {
  try {
    const { sha256, ...rest } = objectSchema.parse(JSON.parse(text));
    if (sha256 === undefined) return "none";
    return sha256 === sha256Hex(canonicalJson(rest)) ? "right" : "wrong";
  } catch {
    return "wrong"; // The text is not a JSON object, is nested too deeply, or has a number that is not a safe integer.
  }
}
