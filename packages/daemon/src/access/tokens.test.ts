/** The changes to tokens and revocations that an agent rejects, tested on its real database. */
import { X509Certificate } from "node:crypto";
import type { TokenRules } from "@patina/api";
import type { RowWrite } from "@patina/base";
import { certificateId, extensionOf, type KeyPair, nodeOfKey, signGrant } from "@patina/security";
import { Issuer } from "@patina/security/testing";
import { afterAll, expect, test } from "vitest";
import { WholeAgent } from "../testing/whole-agent.ts";
import { JoinTokens } from "./join-tokens.ts";
import { Revocations } from "./revocations.ts";
import { Tokens } from "./tokens.ts";

const SCHEMA = "CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY);";
const NOW = 1_800_000_000_000;
const SIGNED_AT = NOW - 1000;
const EXISTING = "1".repeat(16);
const NEW = "2".repeat(16);
const CALLER = { name: "bob", level: "operate", isMember: false } as const;
const issuer = new Issuer(NOW);
const iad = await issuer.authority("iad");
const expiredCa = await issuer.authority("iad", 0);
const operator = await issuer.client(iad);
const revoked = await issuer.client(iad);
const ofExpiredCa = await issuer.client(expiredCa);
const agent = await WholeAgent.start(SCHEMA);
afterAll(async () => agent.stop());

const { database } = agent.daemon;
const revocations = new Revocations(database);
const rules: TokenRules = {
  cluster: "iad",
  needsGrants: true,
  authoritiesOf: () => [iad, expiredCa].map(({ certificate }) => new X509Certificate(certificate)),
  isRevoked: (id) => revocations.has(id),
  wallMs: () => NOW,
};
const host = { id: "host", name: "host" };
const tokens = new Tokens({ database, commit, rules, revocations, host, isJoinToken: () => false });
const joinTokens = new JoinTokens({ database, commit, rules });
await tokens.revokeCredential(idOf(revoked), CALLER);
await create(EXISTING, operator);

async function commit(rows: readonly RowWrite[]): Promise<void> {
  const outcome = await agent.daemon.write({ kind: "rows", rows });
  if (!outcome.ok) throw outcome.error;
  revocations.reload();
}

function idOf({ certificate }: KeyPair): string {
  return certificateId(new X509Certificate(certificate).serialNumber);
}

async function create(id: string, signer: KeyPair | undefined): ReturnType<Tokens["create"]> {
  const hash = "a".repeat(64);
  const signed = signer && { id, hash, ...signGrant(signer, { id, hash, expiresMs: SIGNED_AT + 60_000 }, SIGNED_AT) };
  return tokens.create({ name: "ci", right: "operate", expires_in_seconds: 60, signed }, CALLER);
}

function extension(id: string, signer: KeyPair | undefined) {
  const signed = signer && signGrant(signer, extensionOf(id, SIGNED_AT + 120_000), SIGNED_AT);
  return { expires_in_seconds: 120, signed };
}

test.each([
  ["without a signature", NEW, undefined, "needs the signature"],
  ["by a revoked operator", NEW, revoked, "was revoked"],
  ["under an expired CA", NEW, ofExpiredCa, "has expired"],
  ["with an existing id", EXISTING, operator, "already"],
])("an operator token cannot be created %s", async (_what, id, signer, reason) => {
  await expect(create(id, signer)).rejects.toThrow(reason);
});

test("a documented limit: an expired certificate can sign a backdated token", async () => {
  const { stored } = await create("3".repeat(16), await issuer.client(iad, "operate", 0));
  expect(tokens.check(stored).problem()).toBeUndefined();
});

test.each([
  ["without a signature", undefined, "needs the signature"],
  ["by a revoked operator", revoked, "valid operator"],
  ["under an expired CA", ofExpiredCa, "valid operator"],
])("an operator token cannot be extended %s", async (_what, signer, reason) => {
  await expect(tokens.extend(EXISTING, extension(EXISTING, signer))).rejects.toThrow(reason);
});

test.each([
  ["without a new signature", CALLER, "another operator's signature"],
  ["by that same operator", { ...CALLER, ids: [idOf(operator)] }, "revoked too"],
])("a revoked operator's token cannot be kept %s", async (_what, caller, reason) => {
  await expect(tokens.revokeCredential(idOf(operator), caller, [{ id: EXISTING }])).rejects.toThrow(reason);
});

test("a kept token with a long chain of issuers depends on both ends of the old chain and of the new one", async () => {
  const oldChain = Array.from({ length: 32 }, (_, n) => certificateId(`a${n}`));
  const newChain = [certificateId("b1"), certificateId("b2")];
  const request = { name: "proxy", right: "read", expires_in_seconds: 60 } as const;
  const { stored } = await tokens.create(request, { ...CALLER, ids: oldChain });
  await tokens.revokeCredential(certificateId("a5"), { ...CALLER, ids: newChain }, [{ id: stored.id }]);
  const issuers = tokens.list().find(({ id }) => id === stored.id)?.origin?.issuers;
  expect(issuers).toHaveLength(32);
  expect(issuers).toEqual(expect.arrayContaining([oldChain[0], oldChain[31], ...newChain]));
});

test.each([
  ["has expired", "4".repeat(16), expiredCa],
  ["was replaced", "5".repeat(16), await issuer.authority("iad")],
])("a join token whose CA %s is listed as invalid, and cannot be extended", async (reason, id, { certificate }) => {
  const authority = nodeOfKey(new X509Certificate(certificate).publicKey);
  expect((await joinTokens.record({ id, expires_ms: NOW + 1, networks: [], authority })).problem).toContain(reason);
  await expect(joinTokens.extend(id, extension(id, operator))).rejects.toThrow(reason);
});

test("a join token loses its extension when the operator who signed it is revoked", async () => {
  const id = "6".repeat(16);
  const signer = await issuer.client(iad);
  const authority = nodeOfKey(new X509Certificate(iad.certificate).publicKey);
  await joinTokens.record({ id, expires_ms: NOW, networks: [], authority });
  expect((await joinTokens.extend(id, extension(id, signer)))?.endMs).toBeGreaterThan(NOW);
  await tokens.revokeCredential(idOf(signer), CALLER);
  expect(joinTokens.expiryMsOf({ id, expiresMs: NOW })).toBe(NOW);
});

test("an agent without certificates refuses to start with enforced access", async () => {
  const sections = (address: string): object => ({ api: { address, access: "enforce" } });
  await expect(WholeAgent.start(SCHEMA, { sections })).rejects.toThrow("cannot prove who they are");
});
