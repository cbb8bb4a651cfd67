/** The plain questions at the gossip port pass only between members that are not revoked. */
import { join } from "node:path";
import { DATABASE_FILE } from "@patina/checkpoint";
import { hostId, MemberTls } from "@patina/security";
import { Issuer } from "@patina/security/testing";
import { systemNow } from "@patina/system";
import { afterEach, expect, onTestFinished, test } from "vitest";
import { revokedHostsIn } from "../access/revocations.ts";
import { End } from "../testing/stream-end.ts";
import { WholeAgent } from "../testing/whole-agent.ts";
import { askGeneration, pollPeer } from "./generation-question.ts";
import { askTime } from "./time-question.ts";

const [ALICE, BOB, CAROL] = ["1".repeat(32), "2".repeat(32), "3".repeat(32)];
const issuer = new Issuer(systemNow().wallMs);
const iad = await issuer.authority("iad");
const alice = await issuer.credentials(iad, { node: ALICE });
const bob = await issuer.credentials(iad, { node: BOB });
const RESTORED = { name: "iad", generation: 2 };

afterEach(async () => End.stopAll());

async function openBob(): Promise<{ end: End; polls: number[] }> {
  const polls: number[] = [];
  const answerPoll = (generation: number): string => {
    polls.push(generation);
    return "settled";
  };
  return { end: await End.open(bob, undefined, { cluster: RESTORED, answerPoll, tellTime: () => "bob 1" }), polls };
}

async function askAll({ address }: End, tls: MemberTls): Promise<unknown[]> {
  const poll = await pollPeer({ nodeId: BOB, address }, RESTORED, tls);
  const time = await askTime(address, tls, AbortSignal.timeout(20_000));
  return [await askGeneration([address], "iad", tls), typeof poll === "string" ? poll : poll.generation, time?.process];
}

test("a member answers another, until that one is revoked", async () => {
  const { end, polls } = await openBob();
  expect(await askAll(end, new MemberTls(alice, []))).toEqual([2, 2, "bob"]);
  end.revoke(ALICE);
  polls.length = 0;
  expect(await askAll(end, new MemberTls(alice, []))).toEqual([undefined, "silent", undefined]);
  expect(polls).toEqual([]);
  expect(end.told).toEqual(Array(3).fill("refused: revoked"));
});

test("a revoked member is asked nothing", async () => {
  const { end, polls } = await openBob();
  expect(await askAll(end, new MemberTls(alice, [BOB]))).toEqual([undefined, "silent", undefined]);
  expect(polls).toEqual([]);
});

test("no member can answer a poll for another", async () => {
  const { end, polls } = await openBob();
  expect(await pollPeer({ nodeId: CAROL, address: end.address }, RESTORED, new MemberTls(alice, []))).toBe("silent");
  expect(polls).toEqual([]);
});

test("a starting agent knows the revocations before it has opened its database", async () => {
  const agent = await WholeAgent.start("", { isEnforced: true });
  onTestFinished(async () => agent.stop());
  const { access, config } = agent.daemon;
  const rows = access.revocations.rowsToRevoke([hostId("iad", BOB), hostId("fra", CAROL)], "the test");
  await agent.daemon.write({ kind: "rows", rows });
  await agent.daemon.stop();
  expect(revokedHostsIn(join(config.node_dir, DATABASE_FILE), "iad")).toEqual([BOB]);
  expect(revokedHostsIn(join(config.node_dir, "missing.db"), "iad")).toEqual([]);
});
