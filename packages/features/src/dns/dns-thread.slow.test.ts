/** The DNS across its real thread: answers are fresh after every change, and go on while the main thread is blocked. */
import { connect } from "node:net";
import { buffer } from "node:stream/consumers";
import { MessageChannel } from "node:worker_threads";
import { defaultEndpointRules } from "@patina/endpoints";
import { freePorts } from "@patina/security/testing";
import { streamDecode } from "dns-packet";
import { expect, onTestFinished, test } from "vitest";
import { DnsServer } from "./dns-server.ts";
import type { ToDnsThread, ToMainThread } from "./protocol.ts";
import { CODE } from "./wire.ts";
import { findWhileBlocked } from "./testing/blocking-client.ts";
import { DOMAIN, machines, questionFor, Tiers } from "./testing/tiers.ts";

const IN_THREAD = { inThread: true };
/** All machines have one IP address, so an answer shows which state it was made from. */
const deploy = (count: number, round: number): string[] => machines(count, (n) => `10.0.0.${round}:${n}`);

test.each([
  { apps: 1, size: 3, rounds: 100 },
  { apps: 1, size: 900, rounds: 20 },
  { apps: 500, size: 1, rounds: 2 },
])(
  "the first query after a change of $apps apps with $size machines gets the new answer",
  async ({ apps, size, rounds }) => {
    const tiers = new Tiers();
    const worker = await tiers.atWorker({}, IN_THREAD);
    const names = Array.from({ length: apps }, (_, n) => `app-${n}`);
    for (let round = 1; round <= rounds; round++) {
      for (const name of names) tiers.run(name, "iad", deploy(size, round));
      // The names that changed last are refreshed last.
      for (const name of names.toReversed()) expect(await worker.find(name)).toBe(`10.0.0.${round}`);
    }
    tiers.run("app-0", "iad", []);
    expect(await worker.find("app-0")).not.toContain("10.0.0.");
  },
);

test("changed names are refreshed without a query, and answered while the main thread is blocked", async () => {
  const tiers = new Tiers().run("web", "iad", deploy(3, 1)).run("large", "iad", deploy(900, 1));
  const worker = await tiers.run("far", "fra", ["host-7:80"]).atWorker({}, IN_THREAD);
  const names = ["web", "large", "far", "host-7.", "new", "nobody"];
  for (const name of names) await worker.find(name);
  tiers.run("web", "iad", deploy(3, 2)).run("large", "iad", deploy(900, 2)).run("new", "iad", deploy(1, 2));
  await worker.find("nobody-else"); // By now the router has sent its changes too.
  await expect
    .poll(() => findWhileBlocked(worker.port, names))
    .toEqual(["10.0.0.2", "10.0.0.2", "10.1.0.7", "10.1.0.7", "10.0.0.2", "NXDOMAIN"]);
});

test("a replica that becomes stale keeps its names in the DNS thread, but denies no app and misses no write", async () => {
  const tiers = new Tiers().run("large", "iad", deploy(900, 1));
  const worker = await tiers.atWorker({}, IN_THREAD);
  expect(await worker.find("nobody")).toBe("NXDOMAIN");
  await worker.find("large");
  await expect.poll(() => findWhileBlocked(worker.port, ["large"])).toEqual(["10.0.0.1"]);

  tiers.makeWorkerStale();
  await Promise.resolve(); // The changes are sent in a microtask, but a large app is refreshed only by a later timer.
  expect(findWhileBlocked(worker.port, ["large"])).toEqual(["10.0.0.1"]);

  tiers.run("large", "iad", deploy(900, 2));
  await Promise.resolve();
  expect(findWhileBlocked(worker.port, ["large"])).not.toEqual(["10.0.0.1"]);
  expect(await worker.find("large")).toBe("10.0.0.2");
  expect(await worker.find("nobody")).toBe("SERVFAIL");
});

test("a name that nobody asks for is dropped although its app keeps changing, and one in use is kept", async () => {
  const tiers = new Tiers().run("idle", "iad", deploy(1, 1)).run("used", "iad", deploy(1, 1));
  const worker = await tiers.atWorker({ idleMs: 8000 }, IN_THREAD);
  await worker.find("idle");
  await worker.find("used");
  const used = worker.view.subscribeAndRead("used", "endpoints").dependents;
  const isIdleFollowed = async (): Promise<boolean> => {
    tiers.run("idle", "iad", deploy(1, 2));
    await worker.find("used");
    return worker.view.isSubscribed("idle");
  };
  await expect.poll(isIdleFollowed, { timeout: 30_000 }).toBe(false);
  expect(used.size).toBe(1);
  tiers.run("idle", "iad", deploy(1, 3));
  expect(await worker.find("idle")).toBe("10.0.0.3");
});

test("a client that closes its side of the connection still gets the answer for a new name", async () => {
  const worker = await new Tiers().run("far", "fra", ["10.0.1.1"]).atWorker({}, IN_THREAD);
  const query = questionFor("far");
  const reply = await buffer(connect(worker.port, "127.0.0.1").end(Buffer.concat([Buffer.of(0, query.length), query])));
  expect(streamDecode(reply).answers).toMatchObject([{ data: "10.0.1.1" }]);
});

/** A server whose main thread says only what the test sends, and whose clock the test sets. */
async function withoutMainThread() {
  const [{ port1: main, port2: port }, at] = [new MessageChannel(), await freePorts()];
  const seen = { nowMs: 0, messages: [] as ToMainThread[], codes: [] as number[] };
  const server = await DnsServer.start({
    admits: () => true,
    address: `127.0.0.1:${at}`,
    config: { domain: DOMAIN, ttlSeconds: 5, rules: defaultEndpointRules, recordsMax: 16 },
    port,
    nowMs: () => seen.nowMs,
    isOff: () => false,
    onLeftOut: () => undefined,
    onFault: (thrown) => expect.unreachable(String(thrown)),
  });
  main.on("message", (message: ToMainThread) => seen.messages.push(message));
  const client = connect(at, "127.0.0.1");
  let rest: Buffer = Buffer.alloc(0);
  client.on("data", (bytes: Buffer) => {
    for (
      rest = Buffer.concat([rest, bytes]);
      rest.length >= 2 && rest.length >= 2 + rest.readUInt16BE();
      rest = rest.subarray(2 + rest.readUInt16BE())
    )
      seen.codes.push(rest.readUInt8(5) & 0x0f);
  });
  onTestFinished(async () => {
    client.destroy();
    main.close();
    await server.close();
  });
  const framed = (query: Buffer): Buffer[] => [Buffer.of(0, query.length), query];
  const send = (queries: readonly Buffer[]): void => void client.write(Buffer.concat(queries.flatMap(framed)));
  return { seen, send, tell: (message: ToDnsThread) => main.postMessage(message) };
}

test("2,000 queries for a new name share one question, and all get its answer", async () => {
  const { seen, send, tell } = await withoutMainThread();
  send([...Array<Buffer>(2000).fill(questionFor("new")), questionFor("example.com.")]);
  await expect.poll(() => [seen.codes, seen.messages.length]).toEqual([[CODE.REFUSED], 1]);
  const name = seen.messages[0]?.kind === "question" ? seen.messages[0].question.name : "";
  tell({
    kind: "names",
    states: new Map([[name, { meaning: '{"kind":"absent"}', isCurrent: false }]]),
    answers: [[name, name]],
  });
  await expect.poll(() => seen.codes.slice(1)).toEqual(Array(2000).fill(CODE.NXDOMAIN));
  expect(seen.messages).toHaveLength(1);
});

test("after eight seconds without a heartbeat nothing is answered, until the next one", async () => {
  const { seen, send, tell } = await withoutMainThread();
  seen.nowMs = 7999;
  send([questionFor("ip-0a000001")]);
  await expect.poll(() => seen.codes).toEqual([CODE.NOERROR]);
  seen.nowMs = 8000;
  send([questionFor("web", "A", { questions: [] }), questionFor("ip-0a000001"), questionFor("example.com.")]);
  await expect.poll(() => seen.messages).toEqual([{ kind: "heartbeat-wanted" }]);
  expect(seen.codes).toHaveLength(1);
  tell({ kind: "heartbeat" });
  await expect.poll(() => seen.codes).toEqual([CODE.NOERROR, CODE.NOERROR, CODE.REFUSED]);
});
