/** The parsers of certificates, and of the texts that they sign, survive any input. */
import { X509Certificate } from "node:crypto";
import { fuzz, FUZZ_TEST, type Parser, sized } from "@patina/base/testing";
import { expect, test } from "vitest";
import { readEnrolmentRequest, signEnrolmentRequest } from "../enrolment/enrolment-request.ts";
import { signRequest, verifyRequest } from "../requests/signed-request.ts";
import { Issuer } from "../testing/issuer.ts";
import { parseCredentials } from "./credentials.ts";

const NOW = 1_800_000_000_000;
const issuer = new Issuer(NOW);
const authority = await issuer.authority("iad");
const member = await issuer.pair(authority, { node: "0a".repeat(16) });
const texts = { ...member, ca: authority.certificate };
const request = { method: "POST", path: "/v1/placements", body: new Uint8Array() };
const trusted = [new X509Certificate(authority.certificate)];

/** Damage to the PEM text would seldom get past its base64, so the bytes inside are damaged. */
function bytesIn(pem: string): string {
  return new X509Certificate(pem).raw.toString("latin1");
}

function pemOf(latin1: string): string {
  return `-----BEGIN CERTIFICATE-----\n${Buffer.from(latin1, "latin1").toString("base64")}\n-----END CERTIFICATE-----\n`;
}

const PARSERS: readonly Parser[] = [
  {
    name: "certificates",
    samples: [bytesIn(member.certificate)],
    parse: (text) => parseCredentials({ ...texts, certificate: pemOf(text) }),
  },
  {
    name: "authorities",
    samples: [bytesIn(authority.certificate)],
    parse: (text) => parseCredentials({ ...texts, ca: pemOf(text) }),
  },
  { name: "private keys", samples: [member.key], parse: (key) => parseCredentials({ ...texts, key }) },
  {
    name: "signed requests",
    samples: [await signRequest(member, request, NOW)],
    parse: async (header) =>
      verifyRequest(header, request, { authoritiesOf: () => trusted, isRevoked: () => false }, NOW),
  },
  {
    name: "applications",
    samples: [await signEnrolmentRequest({ token: "t", name: "w", address: "w.internal" }, member.key)],
    parse: readEnrolmentRequest,
  },
];

test.each(PARSERS)("$name: any input is read or refused", FUZZ_TEST, async (parser) => {
  await expect(fuzz(parser, sized(200, 2000))).resolves.toBeUndefined();
});

test("a certificate whose names cannot be decoded names no member", () => {
  // The tag before the URI and its length becomes one that no name has.
  const damaged = bytesIn(member.certificate).replace(/\x86(.patina:)/s, "\x8f$1");
  expect(() => parseCredentials({ ...texts, certificate: pemOf(damaged) })).toThrow(/gossip\.tls\.cert/);
});
