/**
 * Validates a request of `patina token extend`, which gives a token or a join token a later expiry time. The result is
 * an _extension_, a record that the caller stores beside the token. Some tokens can be extended only with the signature
 * of an operator's certificate, which is also checked here.
 */
import { type Extension, expiryAfterExtension, type TokenRules } from "@patina/api";
import { AppError } from "@patina/base";
import type { Api, Body } from "@patina/contract";

export type WantedExtension = Body<Api["extendToken"]>;

export interface Extendable {
  readonly id: string;
  /** The token's current expiry time, in Unix milliseconds. */
  readonly endMs: number;
  /** Why the token is invalid regardless of its expiry, for example because it was revoked. */
  readonly defect: string | undefined;
  readonly needsSignature: boolean;
}

export const SIGNING_HINT =
  "Run the command with an operator's certificate in PATINA_IDENTITY, and without PATINA_TOKEN.";

/** Returns the extension to store. An expired token can be extended too. Throws `bad-request` or `right-missing`. */
export function extensionFor(token: Extendable, wanted: WantedExtension, rules: TokenRules): Extension {
  const { id, endMs, defect, needsSignature } = token;
  const { signed, expires_in_seconds: seconds } = wanted;
  if (defect !== undefined)
    throw new AppError("bad-request", `${id} cannot be extended: ${defect}`, { hint: "Make a new token." });
  const at = signed?.at ?? Math.floor(rules.wallMs());
  // The signature (`grant`) is stored even if it is not needed now, because the cluster may require signatures later.
  const extension = { expiresMs: at + seconds * 1000, at, grant: signed };
  if (extension.expiresMs < endMs) {
    throw new AppError("bad-request", `the token ${id} is already valid until ${new Date(endMs).toISOString()}`, {
      hint: "Give a longer duration, which counts from now. To invalidate a token sooner, revoke it.",
    });
  }
  if (!needsSignature) return extension;
  if (signed === undefined) {
    const message = `an extension of the token ${id} needs the signature of an operator's certificate`;
    throw new AppError("right-missing", message, { hint: SIGNING_HINT, details: { right: "operate" } });
  }
  // Verify the signature: `signers` is empty unless it is valid. `expiryAfterExtension` would skip an extension that
  // merely equals the current expiry, so 0 is passed as that expiry.
  const { signers } = expiryAfterExtension(id, 0, extension, needsSignature, rules);
  if (signers.length > 0 && !signers.some(rules.isRevoked)) return extension;
  throw new AppError("bad-request", "the extension's signature is not that of a valid operator", {
    hint: SIGNING_HINT,
  });
}
