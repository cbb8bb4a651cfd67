/** Every reason for rejecting a certificate, a signed request or an operator's signature on a token. */
import { X509Certificate } from "node:crypto";
import { expect, test } from "vitest";
import { HOUR_MS, Issuer } from "../testing/issuer.ts";
import { extensionOf, verifyGrant, signGrant } from "./grant.ts";
import { judgeCertificate, ParsedCertificate } from "../certificates/judge.ts";
import { signIdentity } from "./identity.ts";
import { signRequest, verifyRequest } from "./signed-request.ts";

const NOW = 1_800_000_000_000;
const node = "0a".repeat(16);
const issuer = new Issuer(NOW);
const iad = await issuer.authority("iad");
const fra = await issuer.authority("fra");
const expiredCa = await issuer.authority("iad", 0);
const signers = await issuer.signersAuthority("iad");
const authoritiesOf = (cluster: string): X509Certificate[] =>
  [iad, fra, expiredCa, signers]
    .filter((ca) => ca.cluster === cluster)
    .map((ca) => new X509Certificate(ca.certificate));
const trust = { authoritiesOf, isRevoked: () => false };
const operator = await issuer.client(iad);
const expiredOperator = await issuer.client(iad, "operate", 0);
const operatorOfExpiredCa = await issuer.client(expiredCa);
const member = await issuer.pair(iad, { node });
const wrongKey = { ...operator, key: member.key };
const request = { method: "GET", path: "/", body: new Uint8Array() };
const token = { id: "1".repeat(16), hash: "ab", expiresMs: NOW + HOUR_MS };
const refusal = (reason: string): object => ({ refused: expect.stringContaining(reason) });

test.each([
  ["names nobody", iad, "neither a member nor a client"],
  ["comes from an unknown CA", await issuer.client(await issuer.authority("iad")), "known CA"],
  ["comes from another cluster's CA", await issuer.client({ ...fra, cluster: "iad" }), "known CA"],
  ["names the CA but lacks its signature", await issuer.client({ ...iad, key: fra.key }), "known CA"],
  ["a signer issued to a client", await issuer.client(signers), "only for workers"],
  ["a signer issued to a router", await issuer.pair(signers, { node, role: "global" }), "only for workers"],
  ["has expired", expiredOperator, "expired"],
  ["has outlived its CA", operatorOfExpiredCa, "expired"],
  ["is not valid yet", await issuer.pair(iad, { node, inMs: 1000 }), "not valid yet"],
])("a certificate that %s is rejected", (_what, { certificate }, reason) => {
  const leaf = new ParsedCertificate(new X509Certificate(certificate));
  expect(judgeCertificate(leaf, { kind: "caller", cluster: "iad" }, trust, NOW)).toMatchObject(refusal(reason));
});

test.each([
  ["an identity header", await signIdentity(member, "here", NOW), "another purpose"],
  ["a client's signature", await signRequest(operator, request, NOW), "member of a region"],
  ["an expired CA", await signRequest(await issuer.pair(expiredCa, { node }), request, NOW), "expired"],
])("a signed request with %s is rejected", async (_what, header, reason) => {
  expect(await verifyRequest(header, request, trust, NOW)).toMatchObject(refusal(reason));
});

test.each([
  ["by a writer", signGrant(await issuer.client(iad, "write"), token, NOW), "not an operator"],
  ["by a member", signGrant(member, token, NOW), "not an operator"],
  ["by another cluster's operator", signGrant(await issuer.client(fra), token, NOW), "not an operator"],
  ["dated after its certificate expired", signGrant(expiredOperator, token, NOW), "expired"],
  ["whose CA has since expired", signGrant(operatorOfExpiredCa, token, NOW - 1000), "the CA of its certificate"],
  ["by another key", signGrant(wrongKey, token, NOW), "another token"],
  ["for another id", signGrant(operator, { ...token, id: "2" }, NOW), "another token"],
  ["for another secret", signGrant(operator, { ...token, hash: "cd" }, NOW), "another token"],
  ["for another expiry", signGrant(operator, { ...token, expiresMs: NOW }, NOW), "another token"],
  ["for an extension", signGrant(operator, extensionOf(token.id, token.expiresMs), NOW), "another token"],
  ["with a changed time", { ...signGrant(operator, token, NOW), at: NOW - 1 }, "another token"],
  ["without a certificate", { certificate: "", signature: "", at: NOW }, "invalid"],
])("a grant %s is rejected", (_what, grant, reason) => {
  expect(verifyGrant(grant, token, "iad", authoritiesOf, NOW)).toMatchObject(refusal(reason));
});
