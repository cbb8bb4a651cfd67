/** Which stored operator tokens are valid, given that any member can write their rows. */
import { X509Certificate } from "node:crypto";
import { certificateId, extensionOf, type KeyPair, signGrant, takeoverOf } from "@patina/security";
import { Issuer } from "@patina/security/testing";
import { expect, test } from "vitest";
import { checkToken, fingerprintOf, type StoredToken, type TokenRules } from "./token-check.ts";

const NOW = 1_800_000_000_000;
const at = NOW - 5000;
const expiresMs = NOW + 5000;
const issuer = new Issuer(NOW);
const iad = await issuer.authority("iad");
const expiredCa = await issuer.authority("iad", 0);
const operator = await issuer.client(iad);
const revoked = await issuer.client(iad);
const writer = await issuer.client(iad, "write");
const ofExpiredCa = await issuer.client(expiredCa);
const rules: TokenRules = {
  cluster: "iad",
  needsGrants: true,
  authoritiesOf: () => [iad, expiredCa].map(({ certificate }) => new X509Certificate(certificate)),
  isRevoked: (id) => ["token:gone", certificateId(new X509Certificate(revoked.certificate).serialNumber)].includes(id),
  wallMs: () => NOW,
};
const UNSIGNED: StoredToken = { id: "1", name: "ci", right: "operate", hash: "ab", expiresMs };

function signedBy(signer: KeyPair, token = UNSIGNED, issuers: string[] = []) {
  return { ...token, origin: { by: "alice", at, issuers, grant: signGrant(signer, token, at) } };
}

/** An expired token with an extension. */
function extendedBy(signer: KeyPair | undefined, id = UNSIGNED.id): StoredToken {
  const grant = signer && signGrant(signer, extensionOf(id, expiresMs), at);
  return { ...signedBy(operator, { ...UNSIGNED, expiresMs: NOW }), extension: { expiresMs, at, grant } };
}

/** A revoked operator's token with a takeover. */
function takenOverBy(signer: KeyPair, fingerprint = fingerprintOf(UNSIGNED)): StoredToken {
  const token = signedBy(revoked);
  const keeper = { ...signGrant(signer, takeoverOf(token.id, fingerprint, expiresMs), at), expiresMs };
  return { ...token, origin: { ...token.origin, keeper } };
}

test.each<[string, StoredToken]>([
  ["signed by an operator", signedBy(operator)],
  ["dated before its signer's certificate expired", signedBy(await issuer.client(iad, "operate", 0))],
  ["extended by an operator", extendedBy(operator)],
  ["taken over by an operator", takenOverBy(operator)],
])("a token %s is valid", (_what, token) => {
  expect(checkToken(token, rules).problem()).toBeUndefined();
});

test.each<[string, StoredToken, string]>([
  ["without a signature", UNSIGNED, "it has none"],
  ["for some apps without a signature", { ...UNSIGNED, right: "operate blog" }, "it has none"],
  ["that was revoked", signedBy(operator, { ...UNSIGNED, id: "gone" }), "the token was revoked"],
  ["with a revoked issuer", signedBy(operator, UNSIGNED, ["token:gone"]), "issuer token:gone"],
  ["signed by a revoked operator", signedBy(revoked), "was revoked"],
  ["signed under an expired CA", signedBy(ofExpiredCa), "the CA of its certificate has expired"],
  ["extended without a signature", extendedBy(undefined), "the token has expired"],
  ["extended by a writer", extendedBy(writer), "the token has expired"],
  ["with another token's extension", extendedBy(operator, "2"), "the token has expired"],
  ["extended under an expired CA", extendedBy(ofExpiredCa), "the token has expired"],
  ["extended by a revoked operator", extendedBy(revoked), "was revoked"],
  ["taken over by a writer", takenOverBy(writer), "was revoked"],
  ["taken over with another secret", takenOverBy(operator, "cd"), "was revoked"],
  ["taken over under an expired CA", takenOverBy(ofExpiredCa), "was revoked"],
])("a token %s is invalid", (_what, token, reason) => {
  expect(checkToken(token, rules).problem()).toContain(reason);
});
