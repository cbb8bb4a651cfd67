/** Bulk writes and imports of tens of thousands of rows, also while the command is interrupted or its agent is killed. */
import { type Fleet, type Host, PATINA, startProgram, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { countOf, fileIn, importArgs, lines, send, STREAM } from "../testing/rows.ts";

let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ iad: 3 });
});

afterAll(async () => fleet.stop());

const agent = (i = 0): Host => fleet.host(`iad-${i + 1}`);

test("a bulk write has no size limit, is split into versions that every peer accepts, and can be deleted in the same way", async () => {
  const text = lines("bulk", 30_000, { address: "x".repeat(300) });
  expect(text.length).toBeGreaterThan(8 << 20);
  const put = await send(agent(), "PUT", text, STREAM);
  expect(put).toMatchObject({ status: 200, committed_lines: 30_000, rows_read: 30_000, rows_changed: 30_000 });
  expect(Number((put as Record<string, unknown>)["versions"])).toBeGreaterThanOrEqual(300);
  expect(await send(agent(), "PUT", lines("bulk", 500, { address: "x".repeat(300) }), STREAM)).toMatchObject({
    rows_changed: 0,
    versions: 0,
    version: null,
  });
  await fleet.untilEqual("iad");
  expect(await countOf(agent(2), "bulk")).toBe(30_000);
  const keys = Array.from({ length: 30_000 }, (_, i) => `{"id":"bulk-${i}"}\n`).join("");
  expect(await send(agent(), "DELETE", keys, STREAM)).toMatchObject({ status: 200, rows_changed: 30_000 });
  expect(await countOf(agent(), "bulk")).toBe(0);
});

test("an import stops at Ctrl-C, reports the last imported line, and continues from there", async () => {
  const total = 60_000;
  const path = fileIn(fleet, "d.ndjson", lines("stop", total));
  const importing = startProgram(process.execPath, [PATINA, ...importArgs(path, "-o", "json")], fleet.env);
  await until("the import has begun", async () => (await countOf(agent(), "stop")) > 0);
  await importing.stop("SIGINT");
  const { status, stdout, stderr } = await importing.ended;
  const last = JSON.parse(stdout.trim().split("\n").at(-1) ?? "") as { end: string; committed_lines: number };
  const { end, committed_lines: line } = last;
  expect([status, end]).toEqual([130, "stopped"]);
  expect(line).toBeGreaterThan(0);
  expect(line).toBeLessThan(total);
  expect(stderr).toContain(`--skip ${line}`);
  expect(await countOf(agent(), "stop")).toBe(line);
  const rest = await fleet.patina(...importArgs(path, "--skip", String(line), "-o", "json"));
  expect(JSON.parse(rest.stdout.trim().split("\n").at(-1) ?? "")).toMatchObject({
    committed_lines: total,
    rows_read: total - line,
  });
  expect(await countOf(agent(), "stop")).toBe(total);
});

test("an import continues with another agent if the first one is killed", async () => {
  const path = fileIn(fleet, "e.ndjson", lines("over", 40_000));
  const importing = fleet.patina(...importArgs(path));
  await until("the import has begun", async () => (await countOf(agent(1), "over")) > 0);

  await agent().kill();
  const { status, stderr } = await importing;
  const besidesProgress = stderr.split("\n").filter((line) => !/^(\d+ rows, .* left)?$/.test(line));
  expect([status, besidesProgress]).toEqual([0, []]);
  // The killed agent took rows that it had not sent to any peer. They are on its disk, and spread after its restart.
  await agent().start();
  await fleet.untilEqual("iad");
  expect(await countOf(agent(1), "over")).toBe(40_000);
});
