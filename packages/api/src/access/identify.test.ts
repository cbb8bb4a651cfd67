/** A caller is identified only by a credential that it has proved to hold. */
import { X509Certificate } from "node:crypto";
import { Issuer } from "@patina/security/testing";
import { expect, test } from "vitest";
import { Identifier } from "./identify.js";

const NOW_MS = Date.UTC(2026, 8, 1);

test("the fingerprint of a certificate that was accepted earlier is not a credential", async () => {
  const issuer = new Issuer(NOW_MS);
  const authority = await issuer.authority("iad");
  const certificate = new X509Certificate((await issuer.pair(authority, { node: "1".repeat(32) })).certificate);
  const identifier = new Identifier({
    cluster: "iad",
    authoritiesOf: () => [new X509Certificate(authority.certificate)],
    isRevoked: () => false,
    tokenOf: () => undefined,
    wallMs: () => NOW_MS,
  });
  const request = { method: "GET", url: "/v1/members", isThisAgent: () => true };
  expect(await identifier.identify({ ...request, certificate, authorization: undefined })).toMatchObject({
    isMember: true,
  });

  const authorization = certificate.fingerprint256;
  expect(identifier.identifySync({ ...request, certificate: undefined, authorization })).toBeUndefined();
  expect(await identifier.identify({ ...request, certificate: undefined, authorization })).toHaveProperty("refused");
});
