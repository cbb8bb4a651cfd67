/** The largest inputs that the limits allow end no agent, stay within its memory, and leave other apps' answers right. */
import { once } from "node:events";
import { get } from "node:http";
import { type Fleet, type Host, Observer, until, withoutTls } from "@patina/testkit";
import { afterEach, beforeEach, expect, onTestFinished, test } from "vitest";
import { WebSocket } from "ws";
import { startQuietFleet } from "../testing/fleets.ts";

const MEMORY_BYTES_MAX = 512 << 20;
const WITHIN_MS = 120_000;
const LONG = { timeout: 600_000 };

let fleet: Fleet;
let router: Host;
let writer: Host;
let asked: Host;
let mostBytes: Map<string, number>;
let measuring: NodeJS.Timeout;

beforeEach(async () => {
  fleet = await startQuietFleet({ global: 1, syd: 2, fra: 1 });
  [router, writer, asked, mostBytes] = [fleet.host("global-1"), fleet.host("syd-1"), fleet.host("fra-1"), new Map()];
  await fleet.machines.spread("small", 2, [writer]);
  measuring = setInterval(() => {
    for (const host of fleet.hosts())
      mostBytes.set(host.name, Math.max(mostBytes.get(host.name) ?? 0, host.rssBytes()));
  }, 100);
});

afterEach(async () => {
  clearInterval(measuring);
  await fleet.stop();
});

async function expectUnharmed(): Promise<void> {
  const observer = await Observer.start(fleet, { apps: ["small"], at: (host) => host === router || host === asked });
  await fleet.machines.spread("small", 1, [writer]);
  await observer.untilRight();
  await observer.stop();
  console.log([...mostBytes].map(([name, bytes]) => `${name} ${bytes >> 20} MiB`).join(", "));
  expect(fleet.hosts().flatMap(({ failures }) => failures)).toEqual([]);
  expect([...mostBytes].filter(([, bytes]) => bytes > MEMORY_BYTES_MAX)).toEqual([]);
}

async function load(count: number, metaBytes: number, state: string): Promise<void> {
  const [meta, atOnce] = ["x".repeat(metaBytes), Math.floor((3 << 20) / metaBytes)];
  const rows = Array.from({ length: count }, (_, n) => {
    return {
      id: `large-${n}`,
      app: "large",
      worker: writer.name,
      state,
      address: `10.0.${n >> 8}.${n & 255}:80`,
      meta,
    };
  });
  for (let at = 0; at < count; at += atOnce) {
    await writer.client.request("/v1/tables/machines/rows", { method: "PUT", body: rows.slice(at, at + atOnce) });
    await fleet.untilEqual("syd", WITHIN_MS);
  }
}

interface Answer {
  readonly complete: boolean;
  readonly endpoints?: readonly unknown[];
  readonly regions?: readonly { readonly shortened?: true }[];
}

const answerOf = async ({ client }: Host, route: string): Promise<Answer> =>
  client.request<Answer>(`/v1/apps/large/${route}`, { accept: [404, 503] });

async function linkTo({ api, cluster }: Host): Promise<WebSocket> {
  const headers = { authorization: `Bearer ${await fleet.token(cluster, "read")}` };
  const socket = new WebSocket(`${withoutTls(api).replace("http", "ws")}/v1/link`, { headers });
  onTestFinished(() => socket.terminate());
  await once(socket, "open");
  return socket;
}

test.each([
  { count: 550, metaBytes: 1_000_000, state: "stopped", endpoints: 0 },
  { count: 10_000, metaBytes: 10_000, state: "started", endpoints: 10_000 },
])("$count $state machines of $metaBytes bytes", LONG, async ({ count, metaBytes, state, endpoints }) => {
  await load(count, metaBytes, state);
  const isShortened = async (): Promise<boolean> =>
    (await answerOf(asked, "placement")).regions?.[0]?.shortened === true;
  await until("the far worker says that the rows are shortened", isShortened, WITHIN_MS);
  await until("it has the endpoints", async () => (await answerOf(asked, "endpoints")).endpoints?.length === endpoints);
  expect([(await answerOf(asked, "placement")).complete, (await answerOf(asked, "endpoints")).complete]).toEqual([
    false,
    true,
  ]);
  const headers = { "x-consul-token": await fleet.token("global", "read") };
  const statusOf = async (query: string): Promise<number> =>
    (await fetch(`${withoutTls(router.consul)}/v1/health/service/large?${query}`, { headers })).status;
  expect([await statusOf("passing"), await statusOf('filter=Service.Meta.env=="prod"')]).toEqual([200, 500]);
  await until("status names the app", async () =>
    (await fleet.patina("status")).stdout.includes("too large, so their answers are incomplete: large"),
  );
  await expectUnharmed();
});

test("watchers that do not read, of 2,000 machines that change", LONG, async () => {
  await load(2000, 1000, "started");
  await until("the router has the app", async () => (await answerOf(router, "endpoints")).endpoints?.length === 2000);
  const headers = { authorization: `Bearer ${await fleet.token("global", "read")}` };
  const watching = [0, 1, 2].map(() =>
    get(`${withoutTls(router.api)}/v1/apps/large/watch`, { headers }).on("error", () => undefined),
  );
  onTestFinished(() => watching.forEach((it) => it.destroy()));
  const paused = await Promise.all(watching.map(async (it) => (await once(it, "response")) as [NodeJS.ReadableStream]));
  for (let change = 1; change <= 145; change++) {
    await writer.client.transact([`UPDATE machines SET address = '10.9.9.${change}:80' WHERE id = 'large-0'`]);
    await until("it shows", async () =>
      JSON.stringify(await answerOf(asked, "endpoints")).includes(`"10.9.9.${change}"`),
    );
  }
  let chars = 0;
  for (const [stream] of paused) {
    let tail = "";
    for await (const chunk of stream) {
      [tail, chars] = [tail.slice(-20) + String(chunk), chars + chunk.length];
      if (tail.includes("10.9.9.145")) break;
    }
  }
  expect(chars).toBeLessThan(60 << 20);
  await expectUnharmed();
});

test("41 workers that follow 5,000 unknown names each, and a megabyte of empty lines", LONG, async () => {
  for (let worker = 0; worker < 41; worker++) {
    const socket = await linkTo(router);
    const follows = Array.from({ length: 5000 }, (_, n) => JSON.stringify({ follow: `nobody-${worker}-${n}` }));
    let replies = 0;
    socket.on("message", (data: Buffer) => (replies += data.toString().split("\n").length));
    socket.send(follows.join("\n"));
    socket.send("\n".repeat(1_000_000));
    await until("each name has a reply", () => replies >= follows.length, WITHIN_MS);
  }
  await expectUnharmed();
  await expect(asked.client.request("/v1/apps/typo/endpoints", { accept: [404] })).resolves.toMatchObject({
    result: "absent",
  });
});

test("one write of 400,000 rows", LONG, async () => {
  const body = Array.from({ length: 400_000 }, (_, n) => ({ id: `m${n}` }));
  await expect(writer.client.request("/v1/tables/machines/rows", { method: "PUT", body })).rejects.toMatchObject({
    code: "transaction-too-large",
  });
  await expectUnharmed();
});
