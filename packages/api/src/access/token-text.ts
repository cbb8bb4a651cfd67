/**
 * The text of an API token, `patina_<id>_<secret>`. The id is public, and names the token in lists and logs. Agents
 * store only a hash of the text, so a copy of their database does not reveal the secret.
 */
import { createHash } from "node:crypto";

/** The id is 8 bytes in hex, and the secret is 32 bytes in base64url. */
const TOKEN = /^patina_([0-9a-f]{16})_[\w-]{43}$/;

export function hashOf(token: string): string {
  return createHash("sha256").update(token).digest("hex");
}

/** Generates a new token. `random` must return the given number of cryptographically secure bytes. */
export function newTokenText(random: (bytes: number) => Uint8Array): { readonly id: string; readonly token: string } {
  const id = Buffer.from(random(8)).toString("hex");
  return { id, token: `patina_${id}_${Buffer.from(random(32)).toString("base64url")}` };
}

/** The id in a token's text; undefined for any other text. */
export function idInToken(text: string): string | undefined {
  return TOKEN.exec(text)?.[1];
}
