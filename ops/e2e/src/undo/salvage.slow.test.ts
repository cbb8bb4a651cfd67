/** Salvaged rows are reported until an operator replays or dismisses them. A replay keeps owners, and loses to newer writes. */
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Fleet, outputOf, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { agreedRows, checkpointOf, outcomesOf } from "../testing/undoing.ts";

let fleet: Fleet;
beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 2 });
});
afterAll(async () => fleet.stop());

const put = async (n: number, id: string, cpus = 1) =>
  fleet
    .client(`iad-${n}`)
    .transact([`REPLACE INTO machines (id, app, worker, cpus) VALUES ('${id}', 'web', 'iad-${n}', ${cpus})`]);
const drop = async (n: number, id: string) =>
  fleet.client(`iad-${n}`).transact([`DELETE FROM machines WHERE id = '${id}'`]);
const machines = async (start: string) =>
  agreedRows(fleet, `SELECT id, worker, cpus FROM machines WHERE id LIKE '${start}%' ORDER BY id`);
const salvage = async (...args: string[]) => fleet.patina("salvage", ...args, "--region", "iad", "-o", "json");
const isFault = async () =>
  (await fleet.client("iad-2").text("/metrics")).includes('patina_setup_faults{fault="salvaged-rows"} 1');

/** A line as the first two releases wrote it. */
function line(id: string, cpus: number, more: object = {}): string {
  const values = { id, app: "web", worker: "iad-2", cpus };
  const at = new Date(fleet.nowMs()).toISOString();
  return `${JSON.stringify({ table: "machines", values, deleted: false, origin: "e".repeat(48), version: 1, at, ...more })}\n`;
}

function write(dir: string, name: string, text: string): string {
  writeFileSync(join(dir, name), text);
  return join(dir, name);
}

describe("salvaged rows", () => {
  test("fail the status from the moment that their file appears, until they are replayed", async () => {
    const { nodeDir } = fleet.host("iad-2");
    write(nodeDir, "state.abandoned-1.ndjson", "");
    write(nodeDir, "state.abandoned-2.ndjson", line("a1", 2) + line("a1", 1, { at: "2020-01-01T00:00:00Z" }));
    await until("the agent reports the file", isFault);
    const status = await fleet.patina("status");
    expect(status.stdout).toMatch(/problem +iad iad-2: .*abandoned-2.*patina salvage list --region iad/);
    expect(status.status).toBe(7);
    expect(outcomesOf(await salvage("replay", "--dry-run"))).toEqual({ status: 0, insert: 1 });
    expect([await machines("a"), await isFault()]).toEqual([[], true]);
    expect(JSON.parse(await outputOf(salvage("replay")))).toMatchObject({ rows: 1, changed: 1 });
    expect(await machines("a")).toEqual(["a1 iad-2 2"]);
    await outputOf(fleet.patina("status"));
  });

  test("are written from a copy of the file, all or none", async () => {
    const text = line("b1", 1);
    write(fleet.host("iad-2").nodeDir, "state.abandoned-2.ndjson", text);
    await until("the agent reports the file that was written again", isFault);
    const copy = write(fleet.dir, "copy.ndjson", text);
    const unusable = {
      2: '{"table":"mach',
      3: line("b2", 1, { table: "none" }),
      4: line("b2", 1).replace("iad-2", "gone"),
    };
    for (const [status, other] of Object.entries(unusable))
      expect((await salvage("replay", copy, write(fleet.dir, "other.ndjson", other))).status).toBe(Number(status));
    expect(await machines("b")).toEqual([]);
    expect(outcomesOf(await salvage("replay", copy))).toEqual({ status: 0, insert: 1 });
    expect(await isFault()).toBe(false);
  });

  test("of a rollback are a warning, and are replayed only by name, with their owners and behind newer writes", async () => {
    await Promise.all([put(2, "c1"), put(1, "c2")]);
    const id = await checkpointOf(fleet);
    await Promise.all([drop(2, "c1"), put(1, "c3"), put(2, "c4"), put(2, "c5"), put(2, "c6")]);
    await fleet
      .client("iad-1")
      .request("/v1/handoffs", { method: "POST", body: { table: "machines", key: "c2", to: "iad-2" } });
    await fleet.untilEqual("iad");
    const { nodeDir } = fleet.host("iad-2");
    write(nodeDir, "state.abandoned-3.ndjson", line("c9", 1));
    const discarded = await checkpointOf(fleet);
    await outputOf(fleet.patina("region", "rollback", "--region", "iad", "--to", id));
    expect(
      (await fleet.patina("region", "rollback", "--region", "iad", "--to", discarded, "--dry-run")).stderr,
    ).toMatch(/revert at least .*3 rows in machines/);
    await Promise.all([put(2, "c5", 7), put(2, "c6", 7)]);
    await drop(2, "c6");

    expect(await isFault()).toBe(true);
    const path = `${nodeDir}.replaced-by-generation-2/state.abandoned-3.ndjson`;
    expect(JSON.parse(await outputOf(salvage("dismiss")))).toMatchObject([{ agent: "iad-2", path }]);
    expect(existsSync(path)).toBe(true);
    expect(await outputOf(fleet.patina("status"))).toMatch(/note +iad iad-1, iad-2: .*--rollback 2/);
    expect(outcomesOf(await salvage("replay"))).toEqual({ status: 0 });

    const replay = async (...flags: string[]) => salvage("replay", "--rollback", "2", ...flags);
    expect((await replay("--except-origin", "iad1")).status).toBe(2);
    expect(outcomesOf(await replay("--except-origin", "iad-1"))).toEqual({ status: 0, insert: 1, delete: 1, newer: 2 });
    expect(outcomesOf(await replay("--rollback", "3"))).toEqual({ status: 0, insert: 1, update: 1, newer: 2 });
    expect(await machines("c")).toEqual(["c2 iad-2 1", "c3 iad-1 1", "c4 iad-2 1", "c5 iad-2 7"]);
    expect(await outputOf(fleet.patina("status"))).not.toContain("salvage");
  });

  test("of a rollback are in an agent's first answer after its start", async () => {
    const host = fleet.host("iad-1");
    await host.stop();
    const replaced = `${host.nodeDir}.replaced-by-generation-3`;
    mkdirSync(replaced, { recursive: true });
    write(replaced, "salvage.ndjson", line("d1", 1));
    await host.start();
    expect(await host.client.text("/metrics")).toContain('{fault="rolled-back-rows"} 1');
  });
});
