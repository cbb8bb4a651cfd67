/** Each HAProxy configuration of the guide does what the list says, while weights come and go, a spill ends, and a tag's name ends. */
import { connect } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { must } from "@patina/base";
import { needs } from "@patina/base/testing";
import { freePorts } from "@patina/security/testing";
import { expectWithin, type Fleet, manualBlocks, serveBoth, startTool, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { withoutChangeOfUser } from "../testing/first-steps.ts";
import { startQuietFleet } from "../testing/fleets.ts";

/** All machines are on one host. iad has the first twelve ports, and fra the others. */
const [IAD, FRA] = [12, 4];
const FAILING = "failing";
/** HAProxy's weights have 255 steps. */
const ROUNDING = 0.01;
const FOLLOWS_WITHIN_MS = 6000;

/** iad's machines by their ports: each has a weight, fails its check, or has no row. */
type Weights = readonly (number | typeof FAILING | undefined)[];

const times = <T extends Weights[number]>(count: number, weight: T): T[] => Array.from({ length: count }, () => weight);
/** None brings a new heaviest machine, which is the limit that the guide names. */
const CHANGES: readonly [what: string, before: Weights, after: Weights][] = [
  ["a canary comes", [19, 19, 19], [19, 19, 19, 3]],
  ["a canary fails", [19, 19, 19, 3], [19, 19, 19, FAILING]],
  ["a canary fails among unequal machines", [100, 10, 10, 3], [100, 10, 10, FAILING]],
  ["the heaviest machine fails", [100, 10, 10, 3], [FAILING, 10, 10, 3]],
  ["a spill ends", [1, ...times(11, FAILING)], times(12, 1)],
  ["a spill ends among unequal machines", [19, 1, ...times(10, FAILING)], [19, ...times(11, 1)]],
];

let fleet: Fleet;
let firstPort: number;
let closings: (() => void)[];

async function put(worker: string, app: string, rows: readonly { at: number; tags?: string; state?: string }[]) {
  const insert = "INSERT INTO machines (id, app, worker, state, address, tags) VALUES (?, ?, ?, ?, ?, ?)";
  await fleet
    .client(worker)
    .transact([
      ["DELETE FROM machines WHERE app = ?", [app]],
      ...rows.map(({ at, tags = "", state = "started" }) => [
        insert,
        [`${app}-${at}`, app, worker, state, `127.0.0.1:${firstPort + at}`, tags],
      ]),
    ]);
}

async function weigh(weights: Weights): Promise<void> {
  const rows = weights.flatMap((weight, at) => {
    if (weight === undefined) return [];
    return weight === FAILING
      ? { at, state: "stopped", tags: "patina.failing" }
      : { at, tags: `patina.weight=${weight}` };
  });
  await put("iad-1", "hello", rows);
}

/** By the machine's number. Those of fra count as one, since SRV records name only as many as it has seats. */
function sharesOf(machines: readonly (readonly [at: number, share: number])[]): Map<number, number> {
  const shares = new Map<number, number>();
  for (const [at, share] of machines) shares.set(Math.min(at, IAD), (shares.get(Math.min(at, IAD)) ?? 0) + share);
  return shares;
}

/** Starts HAProxy at iad's worker. The result reads the shares that HAProxy gives now. */
async function startHaproxy(page: string, name: string): Promise<() => Promise<Map<number, number>>> {
  const socket = join(fleet.dir, `${await freePorts(1)}.sock`);
  const config = withoutChangeOfUser(must(manualBlocks(page, "haproxy")[0], page))
    .replaceAll(/(nameserver \S+) \S+/g, `$1 ${fleet.host("iad-1").dns}`)
    .replace(/bind .*/, "bind 127.0.0.1:8000")
    .replace("_http._tcp.hello.patina.internal", name);
  const haproxy = await startTool(fleet, "haproxy", 0, `global\n    stats socket ${socket}\n${config}`);
  onTestFinished(async () => haproxy.stop());
  return async () => {
    const state = await text(connect(socket).end("show servers state hello\n")).catch(() => "");
    // The columns srv_op_state, srv_port and srv_uweight.
    const running = state.split("\n").flatMap((line) => {
      const cells = line.split(" ");
      return cells[5] === "2" ? [[Number(cells[18]), Number(cells[7])] as const] : [];
    });
    const total = running.reduce((sum, [, weight]) => sum + weight, 0);
    return sharesOf(running.map(([at, weight]) => [at - firstPort, weight / total]));
  };
}

async function listedShares(): Promise<Map<number, number>> {
  const { machines } = await fleet
    .client("iad-1")
    .request<{ machines: { id: string; share: number }[] }>("/v1/apps/hello/shares");
  return sharesOf(machines.map(({ id, share }) => [Number(id.split("-")[1]), share]));
}

/** Returns all shares that HAProxy has had until they were those of the list. */
async function untilAsListed(read: () => Promise<Map<number, number>>): Promise<Map<number, number>[]> {
  const seen: Map<number, number>[] = [];
  const isAsListed = async (): Promise<boolean> => {
    const [own, listed] = [await read(), await listedShares()];
    seen.push(own);
    return own.size === listed.size && [...listed].every(([at, it]) => Math.abs((own.get(at) ?? -1) - it) < ROUNDING);
  };
  await until(() => `HAProxy has the list's shares, and not ${JSON.stringify([...(seen.at(-1) ?? [])])}`, isAsListed);
  return seen;
}

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 1, fra: 1 }, { "endpoints.spill": true });
  firstPort = await freePorts(IAD + FRA);
  closings = await Promise.all(
    times(IAD + FRA, 1).map(async (_, at) => serveBoth("127.0.0.1", firstPort + at, () => "")),
  );
  await put(
    "fra-1",
    "hello",
    times(FRA, 1).map((_, n) => ({ at: IAD + n })),
  );
  await until(
    "iad knows the machines of fra",
    async () => (await listedShares().catch(() => undefined))?.has(IAD) === true,
  );
});

afterAll(async () => {
  for (const close of closings) close();
  await fleet.stop();
});

describe.each(["integrate/proxies", "first-steps"])("the HAProxy of %s", (page) => {
  test.each(CHANGES)("follows when %s, and no leaving machine gains traffic", needs("haproxy"), async (_, from, to) => {
    await weigh(from);
    const read = await startHaproxy(page, "_http._tcp.hello.patina.internal");
    const before = must((await untilAsListed(read)).at(-1), "shares");
    await weigh(to);
    await until(
      "the list has changed",
      async () => [...(await listedShares()).keys()].join() !== [...before.keys()].join(),
    );
    const beganMs = performance.now();
    const meanwhile = await untilAsListed(read);
    expectWithin(FOLLOWS_WITHIN_MS, performance.now() - beganMs);
    const leaving = [...before].filter(([at]) => meanwhile.at(-1)?.has(at) === false);
    const peaks = leaving.map(([at, share]) => ({ share, peak: Math.max(...meanwhile.map((it) => it.get(at) ?? 0)) }));
    expect(peaks.filter(({ share, peak }) => peak > share + ROUNDING)).toEqual([]);
  });

  test.each([
    ["a former primary", "_pg._primary.service.consul", { tags: "replica" }],
    ["an app's last machine", "_pg._tcp.query.consul", { state: "stopped" }],
  ])("leaves %s within seconds, as %s", needs("haproxy"), async (what, name, change) => {
    await put("iad-1", "pg", [{ at: 0, tags: "primary" }]);
    const read = await startHaproxy(page, name);
    await until("it uses the primary", async () => (await read()).has(0));
    await put("iad-1", "pg", [{ at: 0, ...change }]);
    const tookMs = await until("it has no server", async () => (await read()).size === 0, 60_000);
    console.log(`${page}: HAProxy has left ${what} after ${tookMs.toFixed(0)} ms`);
    expectWithin(FOLLOWS_WITHIN_MS, tookMs);
  });

  test("always has a server while a deploy gives all machines of a host new ports", needs("haproxy"), async () => {
    await weigh([1, 1, 1]);
    const read = await startHaproxy(page, "_http._tcp.hello.patina.internal");
    await untilAsListed(read);
    await weigh([...times(3, undefined), 1, 1, 1]);
    await until("the list has changed", async () => (await listedShares()).has(3));
    expect((await untilAsListed(read)).filter(({ size }) => size === 0)).toEqual([]);
  });
});
