/** Work and bytes among 100 and among 20,000 origins. They are counted, and never timed. */
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { defaultAgentConfig } from "@patina/replication";
import { type Net, WALL_MS } from "@patina/replication/testing";
import type { ReplicatedDatabase } from "@patina/database";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { bytesIn, netOf, openAmong, SIZES } from "./many-origins.ts";

const dir = mkdtempSync(join(tmpdir(), "patina-origins-"));
let files = 0;

afterAll(() => rmSync(dir, { recursive: true }));

function open(node: number, formerHosts: number): ReplicatedDatabase {
  const database = openAmong(join(dir, `${++files}.db`), node, formerHosts);
  onTestFinished(() => database.close());
  return database;
}

function expectAlike([few = 0, many = 0]: readonly number[]): void {
  expect(few).toBeGreaterThan(0);
  expect(many / few).toBeGreaterThan(0.9);
  expect(many / few).toBeLessThan(1.1);
}

test("a change takes the same work and the same bytes, with the comparisons beside it", async () => {
  const program = join(import.meta.dirname, "./many-origins.child.ts");
  const args = ["--max-optimized-bytecode-size=0", program];
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: dir });
  const results = JSON.parse(stdout) as Record<"blocks" | "bytes" | "reports" | "digests", number>[];
  for (const { blocks, reports, digests } of results)
    expect([blocks > 400 * 500, reports > 3, digests]).toEqual([true, true, 1]);
  expectAlike(results.map(({ blocks }) => blocks));
  expectAlike(results.map(({ bytes }) => bytes));
});

test("a row of a snapshot takes the same bytes: only the first piece names the origins", () => {
  const perRow = SIZES.map((size) => {
    const [full, empty] = [open(1, size), open(2, 0)];
    const rows = Array.from({ length: 3000 }, (_, n) => ({
      table: "t",
      values: { id: `row-${n}`, value: "x".repeat(150) },
    }));
    full.commit([{ kind: "rows", rows }], WALL_MS);
    const net = netOf([full, empty]);
    net.run(5000);
    expect([empty.digest(), empty.held.hash()]).toEqual([full.digest(), full.held.hash()]);
    const isPiece = ({ frame }: Net["frames"][number]): boolean => frame.kind === "piece";
    const rest = net.frames.slice(net.frames.findIndex(isPiece) + 1, net.frames.findLastIndex(isPiece) + 1);
    expect(rest.filter(isPiece).length).toBeGreaterThan(5);
    return bytesIn(rest) / rows.length;
  });
  expectAlike(perRow);
});

test("deletions are still forgotten among many origins, in rounds that are rarer by as much", () => {
  const stores = [open(1, 5000), open(2, 5000)] as const;
  const net = netOf(stores, defaultAgentConfig);
  const startPurge = vi.spyOn(stores[0].deletions, "startPurge");
  for (let n = 0; n < 120; n++) {
    net.put(1, n, "row", String(n));
    net.run(1000);
  }
  const rounds = startPurge.mock.calls.length;
  expect(rounds).toBeGreaterThanOrEqual(2);
  expect(rounds).toBeLessThanOrEqual(120_000 / (5000 * defaultAgentConfig.restPerOriginMs));
});
