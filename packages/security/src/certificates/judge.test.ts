/** The purposes for which each kind of certificate is accepted. */
import { X509Certificate } from "node:crypto";
import { expect, test } from "vitest";
import { HOUR_MS, Issuer } from "../testing/issuer.ts";
import { type Authority, issueCertificate, type KeyPair } from "./authority.ts";
import { judgeCertificate, ParsedCertificate } from "./judge.ts";

const NOW = 1_800_000_000_000;
const node = "0a".repeat(16);
const cluster = "iad";
const issuer = new Issuer(NOW);
const iad = await issuer.authority("iad");
const fra = await issuer.authority("fra");
const routers = await issuer.authority("global");
const signers = await issuer.signersAuthority("iad");
const authoritiesOf = (name: string): X509Certificate[] =>
  [iad, fra, routers, signers].flatMap((ca) => (ca.cluster === name ? new X509Certificate(ca.certificate) : []));
const PURPOSES = [
  { kind: "caller", cluster },
  { kind: "publisher" },
  { kind: "operator", cluster, signedMs: NOW - HOUR_MS },
  { kind: "renewal", cluster },
  { kind: "signer", cluster, authorityKeys: [new X509Certificate(iad.certificate).publicKey] },
  { kind: "peer", cluster, role: "regional", node },
  { kind: "server", cluster, issuers: [] },
] as const;

async function signerFrom(ca: Authority, untilMs = NOW + HOUR_MS): Promise<KeyPair> {
  return issueCertificate(ca, { role: "regional", node, isSigner: true }, { fromMs: NOW - HOUR_MS, untilMs }, node);
}

function purposesOf({ certificate }: KeyPair, isRevoked: boolean): string {
  const leaf = new ParsedCertificate(new X509Certificate(certificate));
  const trust = { authoritiesOf, isRevoked: () => isRevoked };
  return PURPOSES.flatMap((it) => ("refused" in judgeCertificate(leaf, it, trust, NOW) ? [] : it.kind)).join(" ");
}

test.each([
  ["a worker", "caller publisher peer server", await issuer.pair(iad, { node })],
  ["a worker that was not dialled", "caller publisher server", await issuer.pair(iad, { node: "0b".repeat(16) })],
  ["a signer", "caller publisher signer peer server", await signerFrom(iad)],
  ["an expired signer", "", await signerFrom(iad, NOW)],
  ["an enrolled host that claims to sign", "caller publisher renewal peer server", await signerFrom(signers)],
  ["an expired enrolled host", "renewal", await issuer.pair(signers, { node, forMs: 0 })],
  ["a host that is not valid yet", "", await issuer.pair(signers, { node, inMs: 1000 })],
  ["another region's signer", "caller publisher", await signerFrom(fra)],
  ["a router", "caller", await issuer.pair(routers, { node, role: "global" })],
  ["an operator", "caller operator", await issuer.client(iad)],
  ["an expired operator", "operator", await issuer.client(iad, "operate", 0)],
  ["a writer", "caller", await issuer.client(iad, "write")],
  ["another region's operator", "", await issuer.client(fra)],
  ["an operator from the signers' CA", "", await issuer.client(signers)],
])("%s is accepted as [%s], and as nothing once it is revoked", (_what, purposes, pair) => {
  expect([purposesOf(pair, false), purposesOf(pair, true)]).toEqual([purposes, ""]);
});
