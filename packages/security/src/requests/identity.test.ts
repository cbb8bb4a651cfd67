/** Every reason for rejecting a certificate, a signed header or an operator's signature on a token. */
import { X509Certificate } from "node:crypto";
import { expect, test } from "vitest";
import { HOUR_MS, Issuer } from "../testing/issuer.js";
import { extensionOf, verifyGrant, signGrant } from "./grant.js";
import { verifyCertificate } from "./certificate-owner.js";
import { signIdentity, verifyIdentity } from "./identity.js";
import { signRequest, verifyRequest } from "./signed-request.js";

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
  expect(verifyCertificate(new X509Certificate(certificate), authoritiesOf, NOW)).toEqual(refusal(reason));
});

test.each([
  ["is too long", `Patina ${"x".repeat(9000)}`, "too long"],
  ["has no certificate", "Patina e30.e30.e30", "no certificate"],
  ["has an expired certificate", await signIdentity(expiredOperator, "here", NOW), "expired"],
  ["was signed with another key", await signIdentity(wrongKey, "here", NOW), "invalid"],
  ["names another host", await signIdentity(operator, "there", NOW), "another host"],
  ["was signed for a single request", await signRequest(member, request, NOW), "another host"],
  ["is too old", await signIdentity(operator, "here", NOW - 60_001), "clock"],
  ["is dated in the future", await signIdentity(operator, "here", NOW + 60_001), "clock"],
  ["has no time", await signIdentity(operator, "here", NaN), "clock"],
])("an identity header that %s is rejected", async (_what, header, reason) => {
  expect(await verifyIdentity(header, ({ host }) => host === "here", authoritiesOf, NOW)).toEqual(refusal(reason));
});

test.each([
  ["the header", operator, NOW + 59_000],
  ["its certificate", expiredOperator, NOW],
  ["its CA", operatorOfExpiredCa, NOW],
])("an identity header may be cached only until %s expires", async (_what, pair, untilMs) => {
  const header = await signIdentity(pair, "here", NOW - 1000);
  expect(await verifyIdentity(header, () => true, authoritiesOf, NOW - 1000)).toMatchObject({ untilMs });
});

test.each([
  ["an identity header", await signIdentity(member, "here", NOW), "another purpose"],
  ["a client's signature", await signRequest(operator, request, NOW), "member of a region"],
  ["an expired CA", await signRequest(await issuer.pair(expiredCa, { node }), request, NOW), "expired"],
])("a signed request with %s is rejected", async (_what, header, reason) => {
  expect(await verifyRequest(header, request, authoritiesOf, NOW)).toEqual(refusal(reason));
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
  expect(verifyGrant(grant, token, "iad", authoritiesOf, NOW)).toEqual(refusal(reason));
});
