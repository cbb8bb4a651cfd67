/** The requests that a running signer rejects. */
import { createPublicKey } from "node:crypto";
import { appendFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { connect as connectTls } from "node:tls";
import { API } from "@patina/contract";
import { dnsCallersPathOf, enrolledPaths, storeIssued } from "@patina/daemon";
import { WholeAgent } from "@patina/daemon/testing";
import {
  createMemberKey,
  hostId,
  type KeyPair,
  nodeOfKey,
  signEnrolmentRequest,
  signJoinToken,
} from "@patina/security";
import { HOUR_MS, Issuer } from "@patina/security/testing";
import { afterAll, expect, test } from "vitest";
import { enrolment } from "./feature.ts";

const NOW = Date.now();
const host = "127.0.0.1";
const issuer = new Issuer(NOW);
const routers = await issuer.authority("global");
const iad = await issuer.authority("iad");
const signers = await issuer.signersAuthority("iad");
const agent = await WholeAgent.start("CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY);", {
  isEnforced: true,
  feature: enrolment,
  sections: (address, dir) => {
    const signer = { authority: join(dir, "signers.pem"), fleet: join(dir, "fleet.json") };
    const authorities = join(dir, "authorities");
    mkdirSync(authorities);
    writeFileSync(join(authorities, "global.crt"), routers.certificate);
    writeFileSync(signer.authority, signers.certificate + signers.key, { mode: 0o600 });
    writeFileSync(signer.fleet, '{"machines": []}', { mode: 0o600 });
    appendFileSync(join(dir, "ca.crt"), iad.certificate + signers.certificate);
    return { signer, api: { address, access: "enforce", authorities } };
  },
});
afterAll(async () => agent.stop());

const validKey = await createMemberKey();
const revokedKey = await createMemberKey();
const operator = { name: "alice", level: "operate", isMember: false } as const;
await agent.daemon.access.revoke(hostId("iad", nodeOfKey(createPublicKey(revokedKey))), operator);

async function application({ authority = iad, expiresMs = NOW + HOUR_MS, address = host, key = validKey } = {}) {
  const token = await signJoinToken(authority, { id: "1".repeat(16), expiresMs, networks: [] });
  return signEnrolmentRequest({ token, name: "w", address }, key);
}

async function post(scheme: string, path: string, body: string, pair?: KeyPair): Promise<string> {
  const { port, dir } = agent;
  const socket =
    scheme === "https"
      ? connectTls({ host, port, ca: readFileSync(join(dir, "ca.crt")), cert: pair?.certificate, key: pair?.key })
      : connect(port, host);
  const headers = [`Host: ${host}`, `Content-Length: ${body.length}`, "Connection: close"];
  socket.write([`POST ${path} HTTP/1.1`, ...headers, "", body].join("\r\n"));
  return text(socket);
}

test.each([
  ["in plaintext", "http", await application(), "HTTPS only"],
  ["that is too large", "https", "x".repeat(8193), "body-too-large"],
  ["without a signature", "https", "{}", "not a signed enrolment request"],
  ["with a token from the signers' CA", "https", await application({ authority: signers }), "not signed by the CA"],
  ["with an expired token", "https", await application({ expiresMs: NOW - HOUR_MS }), "expired at"],
  ["of a revoked host", "https", await application({ key: revokedKey }), "was revoked"],
  ["for another address", "https", await application({ address: "127.0.0.2" }), "which this host connects from"],
])("an enrolment %s is rejected", async (_what, scheme, body, reason) => {
  expect(await post(scheme, "/v1/enrolments", body)).toContain(reason);
});

test.each([
  ["in plaintext", "http", "HTTPS only"],
  ["without a certificate", "https", "needs the host's certificate"],
])("a renewal %s is rejected", async (_what, scheme, reason) => {
  expect(await post(scheme, "/v1/renewals", "")).toContain(reason);
});

test.each([
  ["a valid", HOUR_MS],
  ["an expired", -HOUR_MS],
])("a removed host with %s certificate gets no keys until it is resumed", async (_what, forMs) => {
  const node = "0a".repeat(16);
  const pair = await issuer.pair(signers, { node, hosts: [host], forMs });
  const { daemon } = agent;
  const { orders } = daemon.database;
  await daemon.write({ kind: "rows", rows: [orders.buildWrite("w", "removal", daemon.now().wallMs, [node])] });
  expect(await post("https", "/v1/renewals", "", pair)).toContain("patina workers resume w --region iad");
  await daemon.write({ kind: "rows", rows: [orders.buildCancellation("w", "removal", daemon.now().wallMs)] });
  expect(await post("https", "/v1/renewals", "", pair)).toContain("200 OK");
});

test("an enrolled host gets the signer's list of DNS callers, and keeps it if a signer has none", async () => {
  const pair = await issuer.pair(signers, { node: "0b".repeat(16), hosts: [host], forMs: HOUR_MS });
  const [atSigner, dir] = [join(agent.dir, "dns-callers.txt"), join(agent.dir, "enrolled")];
  const renew = async (): Promise<string> => {
    const response = await post("https", "/v1/renewals", "", pair);
    const issued = API.renew.answer().parse(JSON.parse(/\{[^]*\}/.exec(response)?.[0] ?? ""));
    storeIssued(dir, issued, pair.key);
    return readFileSync(dnsCallersPathOf(enrolledPaths(dir)), "utf8");
  };
  const signer = { cluster: "iad", name: "iad-1", address: host, api: `https://${host}:${agent.port}`, signer: true };
  writeFileSync(join(agent.dir, "fleet.json"), JSON.stringify({ machines: [signer] }));
  writeFileSync(atSigner, "203.0.113.0/24\n");
  expect(await renew()).toBe("203.0.113.0/24\n");
  rmSync(atSigner);
  expect(await renew()).toBe("203.0.113.0/24\n");
});
