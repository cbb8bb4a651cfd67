/**
 * The text of an API token, `patina_<id>_<secret>`. The id is public, and names the token in lists and logs. Agents
 * store only a hash of the text, so a copy of their database does not reveal the secret. The secret ends with a mark of
 * the token's cluster, so that the command can tell where the token belongs before it sends it anywhere.
 */
import { createHash } from "node:crypto";

/** The id is 8 bytes in hex. The secret is `SECRET_BYTES` in base64url, followed by the mark. */
const TOKEN = /^patina_([0-9a-f]{16})_[\w-]{43}$/;
const SECRET_BYTES = 24;
/** Stored by 0.7.0: a secret of 32 bytes without a mark. In base64url, 32 bytes never end with this character. */
const MARK_END = "x";

export function hashOf(token: string): string {
  return createHash("sha256").update(token).digest("hex");
}

/** Generates a new token. `random` must return the given number of cryptographically secure bytes. */
export function newTokenText(
  cluster: string,
  random: (bytes: number) => Uint8Array,
): { readonly id: string; readonly token: string } {
  const id = Buffer.from(random(8)).toString("hex");
  const secret = Buffer.from(random(SECRET_BYTES)).toString("base64url");
  return { id, token: `patina_${id}_${secret}${markOf(cluster)}` };
}

/** Whether the token was created in this cluster. Undefined if its text does not tell. */
export function isTokenOf(cluster: string, text: string): boolean | undefined {
  return TOKEN.test(text) && text.endsWith(MARK_END) ? text.endsWith(markOf(cluster)) : undefined;
}

function markOf(cluster: string): string {
  return hashOf(cluster).slice(0, 10) + MARK_END;
}

/** The id in a token's text; undefined for any other text. */
export function idInToken(text: string): string | undefined {
  return TOKEN.exec(text)?.[1];
}
