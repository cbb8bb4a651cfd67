/** What the DNS does while its agent knows that its lists may be outdated. */
import { connect } from "node:net";
import { buffer } from "node:stream/consumers";
import { monotonicMs } from "@patina/system";
import { streamDecode } from "dns-packet";
import { expect, test } from "vitest";
import { DelayedReplies } from "./dns-server.ts";
import { questionFor, Tiers } from "./testing/tiers.ts";

/** Returns once the main thread has resumed after a stall, and has repeatedly found its replica behind. */
async function askAfterStall() {
  const agent = { nowMs: monotonicMs(), isStale: true, checks: 0 };
  const isCatchingUp = (): boolean => {
    agent.checks++;
    return agent.isStale;
  };
  const tiers = new Tiers().run("web", "iad", ["10.0.0.1"]);
  const worker = await tiers.atWorker({}, { nowMs: () => agent.nowMs, isCatchingUp });
  await worker.find("web");
  agent.nowMs += 25_000;
  let isAnswered = false;
  const answer = worker.find("web").finally(() => (isAnswered = true));
  await expect.poll(() => isAnswered || agent.checks > 2).toBe(true);
  expect(isAnswered, "the query was answered from the old lists").toBe(false);
  return { agent, tiers, answer };
}

test("after a stall, a query waits for the writes that the replica has missed", async () => {
  const { agent, tiers, answer } = await askAfterStall();
  tiers.run("web", "iad", ["10.0.0.2"]);
  agent.isStale = false;
  expect(await answer).toBe("10.0.0.2");
});

test("an agent that cannot catch up answers three seconds after its stall", async () => {
  const { agent, answer } = await askAfterStall();
  agent.nowMs += 3001;
  expect(await answer).toBe("10.0.0.1");
});

test("a starting worker holds each reply briefly for its peer's list, and uses its replica until that has arrived", async () => {
  const tiers = new Tiers().run("web", "iad", ["10.0.0.1"]);
  tiers.peerState = { generation: 1, class: "serving", machines: [{ address: "10.0.0.2" }] };
  const worker = await tiers.atWorker({ startLenderMs: 600_000 });
  for (const name of ["web", "web", "web.iad"]) {
    const beganMs = monotonicMs();
    expect(await worker.find(name)).toBe("10.0.0.1");
    expect(monotonicMs() - beganMs).toBeGreaterThan(100);
  }
  tiers.lend();
  await expect
    .poll(async () => [await worker.find("web"), await worker.find("web.iad")])
    .toEqual(["10.0.0.2", "10.0.0.2"]);
});

test("an outdated worker answers late, over UDP and TCP, until it has caught up", async () => {
  let isOutdated = true;
  const ownLists = { areOutdated: () => isOutdated, onChanged: () => undefined };
  const worker = await new Tiers().run("web", "iad", ["10.0.0.1"]).atWorker({}, { ownLists });
  const timeQuery = async (): Promise<number> => {
    const beganMs = monotonicMs();
    expect(await worker.find("web")).toBe("10.0.0.1");
    return monotonicMs() - beganMs;
  };
  await timeQuery();
  expect(Math.min(await timeQuery(), await timeQuery())).toBeGreaterThan(50);
  const query = questionFor("web");
  const reply = await buffer(connect(worker.port, "127.0.0.1").end(Buffer.concat([Buffer.of(0, query.length), query])));
  expect(streamDecode(reply).answers).toMatchObject([{ data: "10.0.0.1" }]);
  isOutdated = false;
  await expect.poll(timeQuery).toBeLessThan(50);
});

test.each([
  { bytes: 100, room: 10_000 },
  { bytes: 1 << 15, room: 256 },
])("only $room replies of $bytes bytes wait at a time, and none is lost", async ({ bytes, room }) => {
  const delayed = new DelayedReplies((thrown) => expect.unreachable(String(thrown)));
  const reply = Buffer.alloc(bytes);
  for (const surplus of [5, 0]) {
    const sent: Buffer[] = [];
    for (let n = 0; n < room + surplus; n++) delayed.send({ send: (it) => void sent.push(it) }, reply);
    expect(sent.length).toBe(surplus);
    await expect.poll(() => sent.length).toBe(room + surplus);
  }
});
