/** The join tokens, addresses, names and certificates that a signer rejects. */
import { X509Certificate } from "node:crypto";
import { type Authority, hostId, type JoinToken, readJoinToken, signJoinToken, tokenId } from "@patina/security";
import { Issuer } from "@patina/security/testing";
import { expect, test } from "vitest";
import { checkAddress, checkNameAndAddressFree, enrolledNodeOf, checkToken, type Holder, type Trust } from "./judge.ts";

const NOW = 1_800_000_000_000;
const FROM = "10.1.0.5";
const REVOKED_TOKEN = "2".repeat(16);
const REVOKED_NODE = "0b".repeat(16);
const node = "0a".repeat(16);
const issuer = new Issuer(NOW);
const iad = await issuer.authority("iad");
const expiredCa = await issuer.authority("iad", 0);
const signers = await issuer.signersAuthority("iad");
const expiredSigners = await issuer.signersAuthority("iad", 0);
const trust: Trust = {
  region: "iad",
  authorities: [iad, expiredCa, signers, expiredSigners].map(({ certificate }) => new X509Certificate(certificate)),
  isRevoked: (id) => [tokenId(REVOKED_TOKEN), hostId("iad", REVOKED_NODE)].includes(id),
  nowMs: NOW,
};

async function tokenOf(authority: Authority, changes: Partial<JoinToken> = {}): Promise<JoinToken> {
  const grant = { id: "1".repeat(16), expiresMs: NOW + 1000, networks: [], ...changes };
  return readJoinToken(await signJoinToken(authority, grant));
}

test("a join token works until its CA expires", async () => {
  const token = await tokenOf(expiredCa);
  expect(() => checkToken(token, FROM, { ...trust, nowMs: NOW - 1 })).not.toThrow();
  expect(() => checkToken(token, FROM, trust)).toThrow("a CA that has expired");
});

test.each([
  ["from an unknown CA", await tokenOf(await issuer.authority("iad")), "not signed by the CA"],
  ["from the signers' CA", await tokenOf(signers), "not signed by the CA"],
  ["for another region", await tokenOf({ ...iad, cluster: "fra" }), "not signed by the CA"],
  ["that was revoked", await tokenOf(iad, { id: REVOKED_TOKEN }), "was revoked"],
  ["for another network", await tokenOf(iad, { networks: ["10.2.0.0/16"] }), "connects from"],
])("a join token %s is rejected", (_what, token, reason) => {
  expect(() => checkToken(token, FROM, trust)).toThrow(reason);
});

test.each([
  ["does not resolve", [], [], "cannot be looked up"],
  ["is not the caller's", ["10.1.0.6"], [], `is not ${FROM}`],
  ["is outside the token's networks", ["10.2.0.6"], ["10.1.0.0/16"], `is not ${FROM}`],
])("an address that %s is rejected", (_what, ips, networks, reason) => {
  expect(() => checkAddress("w.internal", ips, FROM, networks)).toThrow(reason);
});

test.each<[string, Holder, string]>([
  ["a member's address", { node: "b", name: "x", address: FROM }, "the address of x"],
  ["a router's address", { name: undefined, address: FROM }, "another agent"],
  ["another host's name", { name: "w", address: "10.1.0.6" }, "has the name w"],
])("a host may not take %s", (_what, holder, reason) => {
  expect(() => checkNameAndAddressFree({ node, name: "w", address: FROM }, [holder])).toThrow(reason);
});

test.each([
  ["from the operator's CA", await issuer.pair(iad, { node }), "not signed by the signers' CA"],
  ["that expired before its CA did", await issuer.pair(expiredSigners, { node, forMs: -1000 }), "the CA of its"],
  ["for another region", await issuer.pair({ ...signers, cluster: "fra" }, { node }), "not a worker of iad"],
  ["of a router", await issuer.pair(signers, { node, role: "global" }), "not a worker of iad"],
  ["of a client", await issuer.client(signers), "not a worker of iad"],
  ["that is not valid yet", await issuer.pair(signers, { node, inMs: 1000 }), "not valid yet"],
  ["of a revoked host", await issuer.pair(signers, { node: REVOKED_NODE }), "was revoked"],
])("a certificate %s is not renewed", (_what, { certificate }, reason) => {
  expect(() => enrolledNodeOf(new X509Certificate(certificate), trust)).toThrow(reason);
});
