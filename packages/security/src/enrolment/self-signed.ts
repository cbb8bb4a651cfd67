/**
 * Signs and verifies a JSON Web Signature (RFC 7515) that includes the signer's public key. Join tokens and enrolment
 * requests use this format. A valid signature proves only that the author has the matching private key, so the caller
 * must decide whether it trusts that key.
 */
import { createPrivateKey, createPublicKey, type KeyObject } from "node:crypto";
import { decodeProtectedHeader } from "jose/decode/protected_header";
import { CompactSign } from "jose/jws/compact/sign";
import { compactVerify } from "jose/jws/compact/verify";
import { z } from "zod";

const ALGORITHM = "ES256";

const publicJwk = z.object({ kty: z.literal("EC"), crv: z.literal("P-256"), x: z.string(), y: z.string() });

/** `key` is a private key as PEM. */
export async function signWithKey(type: string, claims: object, key: string): Promise<string> {
  const jwk = publicJwk.parse(createPublicKey(key).export({ format: "jwk" }));
  return new CompactSign(new TextEncoder().encode(JSON.stringify(claims)))
    .setProtectedHeader({ alg: ALGORITHM, typ: type, jwk })
    .sign(createPrivateKey(key));
}

/** Returns the claims and the signer's key, or undefined if the signature, the type or the claims are invalid. */
export async function verifyWithEmbeddedKey<T>(
  type: string,
  schema: z.ZodType<T>,
  text: string,
): Promise<{ readonly claims: T; readonly publicKey: KeyObject } | undefined> {
  try {
    const publicKey = createPublicKey({ format: "jwk", key: publicJwk.parse(decodeProtectedHeader(text).jwk) });
    const { payload, protectedHeader } = await compactVerify(text, publicKey, { algorithms: [ALGORITHM] });
    if (protectedHeader.typ !== type) return undefined;
    return { claims: schema.parse(JSON.parse(new TextDecoder().decode(payload))), publicKey };
  } catch {
    return undefined; // The libraries' error messages would not help a user who has copied half a token.
  }
}
