/** Certificates: which names are valid, and which files do not belong together. */
import { KeyObject, webcrypto, X509Certificate } from "node:crypto";
import { describe, expect, test } from "vitest";
import { HOUR_MS, Issuer } from "../testing/issuer.ts";
import { issueCertificate, openAuthority } from "./authority.ts";
import { expiryOf, parseCredentials } from "./credentials.ts";
import { authorityClusterOf, hostNamesOf, memberNameOf, sharedNameOf } from "./member-name.ts";

const NOW = 1_800_000_000_000;
const NODE = "0a".repeat(16);
const issuer = new Issuer(NOW);
const authority = await issuer.authority("iad");
const pair = await issuer.pair(authority, { node: NODE, role: "global" });
const ca = authority.certificate;

test("every member's certificate has its cluster's shared name once, behind its own names", async () => {
  const validity = { fromMs: NOW, untilMs: NOW + HOUR_MS };
  const member = { role: "regional", node: NODE, hosts: ["patina-iad", "10.0.0.1"] } as const;
  const renewed = await issueCertificate(authority, member, validity, NODE);
  expect(hostNamesOf(new X509Certificate(renewed.certificate))).toEqual(["10.0.0.1", "patina-iad"]);
  expect(hostNamesOf(new X509Certificate(pair.certificate))).toEqual(["patina-iad"]);
  expect(sharedNameOf(`${"a".repeat(55)}-long`)).toBe(`patina-${"a".repeat(55)}`);
});

describe("a member's name", () => {
  const named = (subjectAltName: string | undefined) => memberNameOf({ subjectAltName, ca: false } as X509Certificate);
  const uri = `URI:patina://iad/regional/${NODE}`;

  test("is read from its certificate, and an authority has none", () => {
    const certificate = new X509Certificate(pair.certificate);
    expect(memberNameOf(certificate)).toEqual({ cluster: "iad", role: "global", node: NODE });
    expect(authorityClusterOf(certificate)).toBeUndefined();
    expect(memberNameOf(new X509Certificate(ca))).toBeUndefined();
    expect(authorityClusterOf(new X509Certificate(ca))).toBe("iad");
    expect([expiryOf(certificate), certificate.ca]).toEqual([NOW + HOUR_MS, false]);
  });

  test("may stand among other names", () => {
    expect(named(`DNS:worker-1, ${uri}, IP Address:10.0.0.1`)).toMatchObject({ cluster: "iad", node: NODE });
  });

  test.each([
    ["nothing", undefined],
    ["another scheme", `URI:spiffe://iad/regional/${NODE}`],
    ["two members", `${uri}, URI:patina://fra/regional/${NODE}`],
    ["an unknown role", `URI:patina://iad/admin/${NODE}`],
    ["an invalid node id", "URI:patina://iad/regional/worker-1"],
    ["more than a member", `${uri}/more`],
    ["a part of a name with commas", `DNS:"x, ${uri}, y"`],
  ])("is not %s", (_what, names) => {
    expect(named(names)).toBeUndefined();
  });
});

describe("credentials", () => {
  test("name their member and its expiry, even after that", async () => {
    const self = { cluster: "iad", role: "global", node: NODE };
    const authorityExpiresMs = NOW + 24 * HOUR_MS;
    expect(parseCredentials({ ca, ...pair })).toMatchObject({ self, expiresMs: NOW + HOUR_MS, authorityExpiresMs });
    const expired = await issuer.pair(authority, { node: NODE, forMs: -HOUR_MS });
    expect(parseCredentials({ ca, ...expired }).expiresMs).toBe(NOW - HOUR_MS);
  });

  test("that do not belong together are refused, with the configuration key at fault", async () => {
    const other = await issuer.pair(authority, { node: NODE });
    const impostor = await issuer.authority("iad");
    const cases: [string, Parameters<typeof parseCredentials>[0]][] = [
      ["gossip.tls.ca: it holds no certificate", { ...pair, ca: "" }],
      ["gossip.tls.cert: it holds no certificate", { ...pair, ca, certificate: pair.key }],
      ["gossip.tls.key: it is not the key", { ...pair, ca, key: other.key }],
      ["gossip.tls.key: ", { ...pair, ca, key: "no key" }],
      ["gossip.tls.cert: none of the CAs", { ...pair, ca: impostor.certificate }],
      ["gossip.tls.cert: it does not name a member", { ca, ...authority }],
    ];
    for (const [message, texts] of cases) {
      expect(() => parseCredentials(texts), message).toThrow(
        expect.objectContaining({ code: "config-invalid", message: expect.stringContaining(message) }),
      );
    }
  });

  test("of another curve are refused, since they cannot sign requests", async () => {
    await import("reflect-metadata");
    const { SubjectAlternativeNameExtension, X509CertificateGenerator } = await import("@peculiar/x509");
    const signingAlgorithm = { name: "ECDSA", namedCurve: "P-384", hash: "SHA-256" };
    const keys = await webcrypto.subtle.generateKey(signingAlgorithm, true, ["sign", "verify"]);
    const names = new SubjectAlternativeNameExtension([{ type: "url", value: `patina://iad/regional/${NODE}` }]);
    const made = await X509CertificateGenerator.createSelfSigned({ keys, signingAlgorithm, extensions: [names] });
    const certificate = made.toString("pem");
    const key = KeyObject.from(keys.privateKey).export({ format: "pem", type: "pkcs8" }).toString();
    expect(() => parseCredentials({ ca: certificate, certificate, key })).toThrow(
      expect.objectContaining({ code: "config-invalid", message: expect.stringContaining("P-256") }),
    );
  });

  test("an authority is opened with its own key only, and a member's certificate is refused", () => {
    expect(openAuthority(authority, "here").cluster).toBe("iad");
    expect(() => openAuthority({ ...authority, key: pair.key }, "here")).toThrow(
      "the key does not match the certificate",
    );
    expect(() => openAuthority(pair, "here")).toThrow("here is not the CA of a Patina cluster");
  });
});
