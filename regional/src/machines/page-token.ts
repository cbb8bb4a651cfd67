/**
 * Encodes a position in a list of machines as the opaque token that a page returns in `next`, and that the client sends
 * back in `after`. The list consists of numbered groups of rows, each in the order of its primary keys.
 */
import { AppError, type SqlValue } from "@patina/base";
import { decodeKey, encodeKey } from "@patina/database";

/** A page begins in this group, after the row with this key. */
export interface Cursor {
  readonly group: number;
  readonly key: readonly SqlValue[];
}

/** The key of a cursor that points before its group's first row. */
export const GROUP_START: readonly SqlValue[] = [];

export function encodeCursor({ group, key }: Cursor): string {
  return Buffer.from(encodeKey([BigInt(group), ...key])).toString("base64url");
}

/** Decodes a page token. Throws `bad-request` if it is invalid. */
export function parseCursor(token: string, groups: number): Cursor {
  try {
    const bytes = Buffer.from(token, "base64url");
    const [group, ...key] = decodeKey(bytes, bytes.length);
    if (typeof group === "bigint" && group >= 0n && group < BigInt(groups)) return { group: Number(group), key };
  } catch {
    // Reported below.
  }
  throw new AppError("bad-request", "after= is not a valid page token", {
    hint: "Set ?after= to the `next` field of the previous page.",
  });
}
