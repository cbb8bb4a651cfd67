/** A caller is identified only by a credential that it has proved to hold, and a warm cache changes no verdict. */
import { X509Certificate } from "node:crypto";
import { signIdentity, signRequest } from "@patina/security";
import { HOUR_MS, Issuer } from "@patina/security/testing";
import { expect, test } from "vitest";
import { Identifier, type Presented } from "./identify.ts";

const NOW = Date.UTC(2026, 8, 1);
const issuer = new Issuer(NOW);
const iad = await issuer.authority("iad");
const expiringCa = await issuer.authority("iad", 1000);
const member = await issuer.pair(iad, { node: "1".repeat(32) });
const operator = await issuer.client(iad);
const request: Presented = {
  method: "GET",
  url: "/",
  certificate: undefined,
  authorization: undefined,
  isThisAgent: (host) => host === "here",
};
const refusal = (reason: string): object => ({ refused: expect.stringContaining(reason) });

function start() {
  const cas = [iad, expiringCa].map(({ certificate }) => new X509Certificate(certificate));
  const state = { cas, isRevoked: false, nowMs: NOW };
  const identifier = new Identifier({
    cluster: "iad",
    authoritiesOf: () => state.cas,
    isRevoked: () => state.isRevoked,
    tokenOf: () => undefined,
    wallMs: () => state.nowMs,
  });
  return { state, identifier };
}

test("the fingerprint of a certificate that was accepted earlier is not a credential", async () => {
  const { identifier } = start();
  const certificate = new X509Certificate(member.certificate);
  expect(await identifier.identify({ ...request, certificate })).toMatchObject({ isMember: true });

  const authorization = certificate.fingerprint256;
  expect(identifier.identifySync({ ...request, authorization })).toBeUndefined();
  expect(await identifier.identify({ ...request, authorization })).toHaveProperty("refused");
});

test.each([
  ["is too long", (await signIdentity(operator, "here", NOW)) + "x".repeat(9000), "too long"],
  ["has no certificate", `Patina ${Buffer.from('{"typ":"patina-identity"}').toString("base64url")}.e30.e30`, "no cert"],
  ["has an expired certificate", await signIdentity(await issuer.client(iad, "read", 0), "here", NOW), "expired"],
  ["was signed with another key", await signIdentity({ ...operator, key: member.key }, "here", NOW), "invalid"],
  ["names another host", await signIdentity(operator, "there", NOW), "another host"],
  [
    "is for one other request",
    await signRequest(member, { method: "GET", path: "/a", body: Buffer.of() }, NOW),
    "another",
  ],
  ["is too old", await signIdentity(operator, "here", NOW - 60_001), "clock"],
  ["is dated in the future", await signIdentity(operator, "here", NOW + 60_001), "clock"],
  ["has no time", await signIdentity(operator, "here", NaN), "a time"],
])("a signed header that %s is rejected", async (_what, authorization, reason) => {
  expect(await start().identifier.identify({ ...request, authorization })).toMatchObject(refusal(reason));
});

test.each([
  ["it is revoked", operator, { isRevoked: true }, "was revoked"],
  ["it expires", await issuer.client(iad, "operate", 1000), { nowMs: NOW + 1000 }, "has expired"],
  ["its CA expires", await issuer.client(expiringCa), { nowMs: NOW + 1000 }, "the CA of its certificate"],
  ["its CA is removed", operator, { cas: [] }, "known CA"],
])("a cached certificate and its running requests are rejected once %s", async (_what, pair, change, reason) => {
  const authorization = await signIdentity(pair, "here", NOW);
  for (const credential of [{ authorization }, { certificate: new X509Certificate(pair.certificate) }]) {
    const { state, identifier } = start();
    const caller = await identifier.identify({ ...request, ...credential });
    expect(identifier.identifySync({ ...request, ...credential })).toMatchObject({ level: "operate" });
    Object.assign(state, change);
    expect(identifier.identifySync({ ...request, ...credential })).toMatchObject(refusal(reason));
    expect("whyEnded" in caller && caller.whyEnded?.()).toContain(reason);
  }
});

test("a cached header expires, but the request that it has opened continues", async () => {
  const { state, identifier } = start();
  const signed = { ...request, authorization: await signIdentity(operator, "here", NOW) };
  const caller = await identifier.identify(signed);
  state.nowMs += HOUR_MS / 2;
  expect(identifier.identifySync(signed)).toMatchObject(refusal("clock"));
  expect("whyEnded" in caller && caller.whyEnded?.()).toBeUndefined();
});
