/** Agents on real databases that know 100 and 20,000 origins. The work is counted by V8, block by block, and never timed. */
import { mkdtempSync, rmSync } from "node:fs";
import { Session } from "node:inspector/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setFlagsFromString } from "node:v8";
import { defaultAgentConfig } from "@patina/agent";
import { cluster, idOf, type ModelStore, Net, originOf, WALL_MS } from "@patina/agent/testing";
import { Ranges } from "@patina/base";
import { encodeFrame } from "@patina/gossip";
import { SqliteStore } from "@patina/store";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";

const SIZES = [100, 20_000] as const;
const dir = mkdtempSync(join(tmpdir(), "patina-origins-"));
const session = new Session();
let files = 0;

async function beginCounting(): Promise<void> {
  // Optimized functions do not count their calls.
  setFlagsFromString("--max-optimized-bytecode-size=0");
  session.connect();
  onTestFinished(() => {
    session.disconnect();
    setFlagsFromString("--max-optimized-bytecode-size=61440");
  });
  await session.post("Profiler.enable");
  await session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: true });
}

afterAll(() => rmSync(dir, { recursive: true }));

/** Blocks of Patina's code that have run since the last call. */
async function blocksRun(): Promise<number> {
  const { result } = await session.post("Profiler.takePreciseCoverage");
  const own = result.filter(({ url }) => /\/packages\/(agent|base|gossip|store)\/(?!.*\/testing\/)/.test(url));
  const ranges = own.flatMap(({ functions }) => functions.flatMap((it) => it.ranges));
  return ranges.reduce((sum, { count }) => sum + count, 0);
}

/** A database that holds 60,000 versions of so many former hosts, and has forgotten a deletion of each. */
function open(node: number, formerHosts: number): SqliteStore {
  const store = new SqliteStore({
    path: join(dir, `${++files}.db`),
    cluster,
    node: idOf(node),
    newDbId: () => "a".repeat(16),
    schemaSql: "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, value TEXT);",
  });
  onTestFinished(() => store.close());
  if (formerHosts === 0) return store;
  const origins = Array.from({ length: formerHosts }, (_, n) => originOf(1000 + n));
  const heads = new Map(origins.map((origin) => [origin, 1]));
  const held = new Map(origins.map((origin) => [origin, Ranges.of(1, 60_000 / formerHosts)]));
  store.merges.finish(held, { heads, horizon: 1n, settled: heads });
  return store;
}

function netOf(...stores: readonly SqliteStore[]): Net {
  const net = new Net();
  // The search for forgettable deletions is left out. It takes a fixed share of the time, which the last test checks.
  net.config = { ...defaultAgentConfig, restPerOriginMs: 1e9 };
  stores.forEach((store, n) => net.add(n + 1, store as unknown as ModelStore));
  return net;
}

function bytesIn(frames: Net["frames"]): number {
  return frames.reduce((sum, { frame }) => sum + encodeFrame(frame).length, 0);
}

function expectAlike([few = 0, many = 0]: readonly number[]): void {
  expect(few).toBeGreaterThan(0);
  expect(many / few).toBeGreaterThan(0.9);
  expect(many / few).toBeLessThan(1.1);
}

test(
  "a change takes the same work and the same bytes, with the comparisons beside it",
  { timeout: 60_000 },
  async () => {
    await beginCounting();
    const [blocks, bytes]: [number[], number[]] = [[], []];
    for (const size of SIZES) {
      const [writer, receiver] = [open(1, size), open(2, size)];
      const net = netOf(writer, receiver);
      net.frameMs = 20; // Some comparisons meet a change on its way.
      const write = (count: number): void => {
        for (let n = 0; n < count; n++) {
          net.put(1, n, `row-${n % 50}`, String(net.nowMs).padStart(9));
          net.run(50);
        }
        net.run(100);
      };
      write(300);
      net.frames.length = 0;
      await blocksRun();
      write(400);
      blocks.push(await blocksRun());
      bytes.push(bytesIn(net.frames));
      expect(net.frames.filter(({ frame }) => frame.kind === "recent").length).toBeGreaterThan(3);
      expect(receiver.digest()).toBe(writer.digest());
    }
    expect(blocks[0]).toBeGreaterThan(400 * 500);
    expectAlike(blocks);
    expectAlike(bytes);
  },
);

test("a row of a snapshot takes the same bytes: only the first piece names the origins", { timeout: 60_000 }, () => {
  const perRow = SIZES.map((size) => {
    const [full, empty] = [open(1, size), open(2, 0)];
    const rows = Array.from({ length: 3000 }, (_, n) => ({
      table: "t",
      values: { id: `row-${n}`, value: "x".repeat(150) },
    }));
    full.commit([{ kind: "rows", rows }], WALL_MS);
    const net = netOf(full, empty);
    net.run(5000);
    expect([empty.digest(), empty.held.hash()]).toEqual([full.digest(), full.held.hash()]);
    const isPiece = ({ frame }: Net["frames"][number]): boolean => frame.kind === "piece";
    const rest = net.frames.slice(net.frames.findIndex(isPiece) + 1, net.frames.findLastIndex(isPiece) + 1);
    expect(rest.filter(isPiece).length).toBeGreaterThan(5);
    return bytesIn(rest) / rows.length;
  });
  expectAlike(perRow);
});

test(
  "deletions are still forgotten among many origins, in rounds that are rarer by as much",
  { timeout: 60_000 },
  () => {
    const net = new Net();
    net.config = defaultAgentConfig;
    const stores = [open(1, 5000), open(2, 5000)] as const;
    stores.forEach((store, n) => net.add(n + 1, store as unknown as ModelStore));
    const noteStable = vi.spyOn(stores[0].deletions, "noteStable");
    for (let n = 0; n < 120; n++) {
      net.put(1, n, "row", String(n));
      net.run(1000);
    }
    const rounds = noteStable.mock.calls.length;
    expect(rounds).toBeGreaterThanOrEqual(2);
    expect(rounds).toBeLessThanOrEqual(120_000 / (5000 * defaultAgentConfig.restPerOriginMs));
  },
);
