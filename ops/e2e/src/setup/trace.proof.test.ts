/**
 * Replays a month's trace into a fleet of three regions, tens of thousands of times faster than its own time. All
 * agents end equal, every app resolves to exactly its regions, and the index has no more writes than class changes.
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "@patina/security/testing";
import { runPatina } from "@patina/testkit";
import { expect, test } from "vitest";
import { traceAsCsv } from "../testing/trace.ts";

test("a replayed trace leaves the fleet consistent", { timeout: 400_000 }, async () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-trace-"));
  const trace = join(dir, "trace.csv");
  writeFileSync(trace, traceAsCsv());
  const port = String(await freePorts(40));
  const { status, stderr } = await runPatina([
    "dev",
    "--once",
    "--dir",
    join(dir, "fleet"),
    "--base-port",
    port,
    "--trace",
    trace,
    "--speed",
    "80000",
  ]);
  rmSync(dir, { recursive: true });
  expect(stderr).toContain("every app resolves to exactly the regions that have it");
  const told = /(\d+) class transitions, (\d+) rows that an audit repaired and (\d+) requests without an answer/.exec(
    stderr,
  );
  const written = Number(/rows written to the global index: (\d+)/.exec(stderr)?.[1]);
  expect(written).toBeGreaterThan(300);
  // A request that takes too long is repeated at another global agent, which writes the row as well if it does not know it yet.
  const atMost = told?.slice(1).reduce((sum, count) => sum + Number(count), 0);
  expect(written).toBeLessThanOrEqual(atMost ?? 0);
  expect(status).toBe(0);
});
