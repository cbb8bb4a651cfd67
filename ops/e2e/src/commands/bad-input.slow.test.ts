/**
 * Commands with invalid input, and commands for a fleet in which no agent answers: the exit status tells which of the two it
 * was.
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "@patina/security/testing";
import { type CommandResult, runPatina } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";

const dir = mkdtempSync(join(tmpdir(), "patina-bad-input-"));
const fleet = join(dir, "fleet.json");
const good = join(dir, "salvage.ndjson");
afterAll(() => rmSync(dir, { recursive: true }));

beforeAll(async () => {
  const port = await freePorts(1);
  const agents = [{ name: "nobody", api: `http://127.0.0.1:${port}` }];
  writeFileSync(fleet, JSON.stringify({ regions: { iad: agents }, global: agents }));
  const row = {
    table: "machines",
    origin: "a".repeat(49),
    version: 1,
    at: "2026-03-01T00:00:00Z",
    values: { id: "1" },
  };
  writeFileSync(good, `${JSON.stringify(row)}\n`);
});

const patina = async (...args: string[]): Promise<CommandResult> => runPatina([...args, "--fleet", fleet]);

describe("no agent answers", () => {
  test.each([
    ["handoff --list"],
    ["members"],
    ["quarantine list"],
    ["query", "SELECT 1"],
    ["exec --region iad", "DELETE FROM machines"],
  ])("patina %s exits with 4 and names the agent or region", async (command, ...sql) => {
    const { status, stderr } = await patina(...command.split(" "), ...sql);
    expect([status, stderr]).toEqual([4, expect.stringMatching(/nobody|iad/)]);
  });
});

describe("invalid input", () => {
  test.each([
    ["an invalid time", ["salvage", "list", good, "--since", "yesterday"], /--since.*such as `10 minutes ago`/],
    ["a missing file", ["salvage", "list", join(dir, "none.ndjson")], /cannot read .*none\.ndjson/],
    ["another kind of file", ["salvage", "list", fleet], /fleet\.json:1: not a salvaged row/],
    [
      "a text with an unescaped quote",
      ["query", "SELECT ?", "-p", '"a"b"'],
      /starts with a quote but is not a JSON string/,
    ],
  ])("%s is refused with an explanation", async (_what, args, expected) => {
    const { status, stderr } = await patina(...args);
    expect([status, stderr]).toEqual([2, expect.stringMatching(expected)]);
  });

  test("valid input is accepted", async () => {
    const { status, stdout } = await patina("salvage", "list", good, "--since", "2026-02-28", "-o", "json");
    expect([status, JSON.parse(stdout)]).toEqual([0, [expect.objectContaining({ table: "machines", rows: 1 })]]);
  });
});
