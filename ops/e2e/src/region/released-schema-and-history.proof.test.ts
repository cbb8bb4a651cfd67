/** Weights in the history and removed views, across an upgrade from 0.5.0 and beside its agents. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { buildRelease, needsRelease, outputOf } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

const RELEASE = "6f3983d82";
const SOON = { timeout: 40_000 };

test("neither an upgrade nor a downgrade invents a weight change", needsRelease(RELEASE), async () => {
  const release = buildRelease(RELEASE);
  const fleet = await startQuietFleet({ iad: 1 }, { "global.standalone": true }, { release });
  onTestFinished(async () => fleet.stop());
  const host = fleet.host("iad-1");
  const weigh = async (weight: number) =>
    host.client.transact([`UPDATE machines SET tags = 'patina.weight=${weight}'`]);
  const changes = async () =>
    (await host.client.history("shop", {})).changes.map(({ change, to }) => `${change} ${to?.weight ?? "-"}`);
  await host.client.transact(["INSERT INTO machines (id, app, state, address) VALUES ('m', 'shop', 'started', 'a:1')"]);
  await weigh(0.5);
  await expect.poll(changes, SOON).toEqual(["started -"]);
  await host.upgrade();
  await expect.poll(changes, SOON).toEqual(["started -"]);
  await weigh(0.2);
  await expect.poll(changes, SOON).toEqual(["moved 0.2", "started -"]);
  await host.downgrade(release);
  await weigh(0.1);
  await expect.poll(changes, SOON).toEqual(["moved -", "started -"]);
  await host.upgrade();
  await expect.poll(changes, SOON).toEqual(["moved 0.2", "started -"]);
  await weigh(0);
  await expect.poll(changes, SOON).toEqual(["moved -", "moved 0.2", "started -"]);
  expect(await outputOf(fleet.patina("apps", "explain", "shop"))).toMatch(
    /weight 0.1 → 1.*weight 0.5 → 0.2.*The stored weight of m in iad is 0 or less/s,
  );
});

test("a view can be removed as soon as one agent is upgraded", needsRelease(RELEASE), async () => {
  const fleet = await startQuietFleet({ iad: 2 }, {}, { release: buildRelease(RELEASE) });
  onTestFinished(async () => fleet.stop());
  const old = fleet.client("iad-1");
  const { sql } = await old.request<{ sql: string }>("/v1/schema");
  const apply = async (text: string, ...flags: string[]) => {
    const file = join(fleet.dir, "schema.sql");
    writeFileSync(file, text);
    return fleet.patina("schema", "apply", file, "--region", "iad", ...flags);
  };
  await outputOf(apply(`${sql}\nCREATE VIEW IF NOT EXISTS ids AS SELECT id FROM machines;`));
  expect(await apply(sql)).toMatchObject({ status: 4, stderr: expect.stringContaining("cannot remove the view ids") });
  await fleet.host("iad-2").upgrade();
  expect((await apply(sql, "--dry-run")).stdout).toBe("- view ids\n");
  expect(await outputOf(apply(sql))).toContain("version 2, adopted by 2 of 2");
  await expect(old.query("SELECT * FROM ids")).rejects.toMatchObject({ code: "sql-error" });
  expect((await apply(sql)).stdout).toBe("nothing to change\n");
});
