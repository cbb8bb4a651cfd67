/** A move never loses or invents a machine: not after deletions, reused ids, skipped weeks, or a rollback of one region. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import { persistentOpenMoves, moveMachine, settleMoves } from "@patina/operator";
import { type Fleet, type Machine, Observer, outputOf, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { agentsIn, startQuietFleet } from "../testing/fleets.ts";
import { expectRows } from "../testing/restores.ts";
import { checkpointOf, outcomesOf } from "../testing/undoing.ts";

const REGIONS = ["iad", "fra", "syd"];
let fleet: Fleet;
let observer: Observer;

/** `web` keeps a machine in iad, so readers always get that region's notes. `db` has no other machines. */
beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 1, fra: 1, syd: 1 });
  await start("anchor", "iad");
  observer = await Observer.start(fleet, { apps: ["web", "db"] });
});

afterAll(async () => fleet.stop());

async function start(id: string, region: string, app = "web"): Promise<Machine> {
  return must((await fleet.machines.start([{ id, app, worker: fleet.host(`${region}-1`) }]))[0], "a machine");
}

async function moveRow(id: string, to: string, more: { app?: string; set?: Record<string, string> } = {}) {
  return moveMachine({ fleet: agentsIn(fleet), table: "machines", id, to, set: {}, say: () => undefined, ...more });
}

async function move(machine: Machine, region: string): Promise<Machine> {
  return fleet.machines.move(machine, fleet.host(`${region}-1`), async ({ id, app, worker, address }) =>
    moveRow(id, worker.name, { app, set: { address } }),
  );
}

async function create(id: string, region: string): Promise<unknown> {
  const sql = "INSERT INTO machines (id, app, worker) VALUES (?, 'web', ?)";
  return fleet.client(`${region}-1`).transact([[sql, [id, `${region}-1`]]]);
}

/** The rows, and every interface at every host, have exactly the machines that run. */
async function expectRight(): Promise<void> {
  for (const region of REGIONS) await expectRows(fleet, region);
  await observer.untilRight();
}

/** Sends a step as the command of release b5eda3d does. */
async function releasedStep(region: string, id: string, step: object): Promise<unknown> {
  const client = fleet.client(`${region}-1`);
  const { seen } = await client.request<{ seen: string | null }>(`/v1/moves/${id}`);
  return client.request("/v1/moves", { method: "POST", body: { id, table: "machines", seen, ...step } });
}

async function releasedMove(machine: Machine, to: string): Promise<Machine> {
  const from = machine.worker.cluster;
  return fleet.machines.move(machine, fleet.host(`${to}-1`), async ({ id, app, address }) => {
    const row = { id, app, address, state: "started", worker: `${to}-1` };
    await releasedStep(from, id, { kind: "leave", note: { number: 1, state: "leaving", region: to } });
    await releasedStep(to, id, { kind: "arrive", row, note: { number: 1, state: "here", region: from } });
    await releasedStep(from, id, { kind: "depart", note: { number: 1, state: "gone", region: to, row } });
  });
}

describe.each([
  ["this release", "a", move],
  ["release b5eda3d", "b", releasedMove],
])("after a move by %s", (_, prefix, firstMove) => {
  const moved = async (id: string, app = "web") => firstMove(await start(`${prefix}-${id}`, "iad", app), "fra");

  test("a deleted machine is no endpoint, whether or not its app has others", async () => {
    const machines = [await moved("deleted"), await moved("only", "db")];
    await observer.untilRight();
    await fleet.machines.stop(machines);
    await until("the router asks fra no more", async () => {
      const { regions } = await fleet
        .client("global-1")
        .request<{ regions: { region: string }[] }>("/v1/apps/db/placement", { accept: [404, 503] });
      return regions.length === 0;
    });
    await expectRight();
  });

  test("its id serves a new machine in a third region, and another app's machine", async () => {
    await fleet.machines.stop([await moved("again")]);
    const again = await start(`${prefix}-again`, "syd");
    const [first, other] = [await moved("shared"), await start(`${prefix}-shared`, "syd", "db")];
    await expectRight();
    await moveRow(again.id, "syd-1");
    await expect(moveRow(first.id, "iad-1")).rejects.toMatchObject({ hint: expect.stringContaining("--app") });
    await expect(moveRow(first.id, "syd-1", { app: "web" })).rejects.toThrow("belongs to another machine");
    const back = await move(first, "iad");
    await expectRight();
    await fleet.machines.stop([again, back, other]);
  });

  test("the old region may use the id again once `patina move` has found the machine ended", async () => {
    const machine = await moved("freed");
    await fleet.machines.stop([machine]);
    await expect(create(machine.id, "iad")).rejects.toMatchObject({ code: "not-owner" });
    await expect(moveRow(machine.id, "iad-1")).rejects.toMatchObject({
      hint: expect.stringContaining("create it again"),
    });
    await start(machine.id, "iad");
    await expectRight();
  });
});

describe("moves", () => {
  test("a registered row does not move, and a released command deletes no row without a successor", async () => {
    const { id } = await start("iad-1/file/web", "iad");
    expect(await fleet.patina("move", id, "--to", "fra-1")).toMatchObject({
      status: 2,
      stderr: expect.stringContaining("is managed by `patina register` on iad-1"),
    });
    const depart = { kind: "depart", note: { number: 1, state: "gone", region: "fra" } };
    await expect(releasedStep("iad", "anchor", depart)).rejects.toThrow("no row that replaces it");
    await expectRight();
  });

  test("`verify` reports an open move until it is settled", async () => {
    const { id } = await start("open", "iad");
    await releasedStep("iad", id, { kind: "leave", note: { number: 1, state: "leaving", region: "fra" } });
    expect(await fleet.patina("verify", "--within", "0")).toMatchObject({
      status: 7,
      stdout: expect.stringMatching(/the move of open is open: .*patina move --settle/),
    });
    expect(await outputOf(fleet.patina("move", "--settle"))).toBe("the move of open is settled\n");
    await expectRight();
  });

  test("a lost row does not return to a worker that is gone, and can be given up", async () => {
    const row = { id: "lost", app: "web", address: "10.0.0.1:80", state: "started", worker: "fra-9" };
    await releasedStep("syd", "lost", { kind: "depart", note: { number: 1, state: "gone", region: "fra", row } });
    const settle = { fleet: agentsIn(fleet), mayWrite: true };
    expect((await settleMoves(settle)).open).toMatchObject([
      { id: "lost", remedy: expect.stringContaining("--abandon") },
    ]);
    expect(await settleMoves({ ...settle, abandons: true })).toMatchObject({ settled: [{ id: "lost" }], open: [] });
    await expectRight();
  });

  test("a rollback settles the moves since its checkpoint, and a replay brings no machine back", async () => {
    const [out, ended, old] = [await start("out", "iad"), await start("ended", "iad"), await start("old", "iad")];
    const [inward, brief] = [await start("in", "fra", "db"), await start("brief", "syd")];
    const first = await start("reused", "iad");
    const checkpoint = await checkpointOf(fleet);
    await fleet.machines.stop([await move(first, "syd")]);
    await expect(moveRow("reused", "iad-1")).rejects.toMatchObject({ code: "row-absent" });
    const reused = await start("reused", "iad");
    const [left, later] = [await move(out, "fra"), await start("later", "iad")];
    await Promise.all([move(inward, "iad"), releasedMove(old, "syd")]);
    await fleet.machines.stop([await move(ended, "syd"), await move(brief, "iad")]);
    const rolledBack = await outputOf(
      fleet.patina("region", "rollback", "--region", "iad", "--to", checkpoint, "-o", "json"),
    );
    const { generation, moves } = JSON.parse(rolledBack) as {
      generation: number;
      moves: { settled: { id: string }[] };
    };
    expect(moves).toMatchObject({ open: [], unread: [] });
    expect(moves.settled.map(({ id }) => id)).toEqual(["brief", "ended", "in", "old", "out", "reused"]);
    // The worker writes a lost row again, and the machine moves away before the replay.
    await fleet.machines.register([later]);
    await move(later, "fra");
    await fleet.machines.stop([left]);
    const replay = ["salvage", "replay", "--region", "iad", "--rollback", String(generation), "-o", "json"];
    expect(outcomesOf(await fleet.patina(...replay))).toEqual({ status: 0, delete: 1, newer: 2 });
    // The rollback has also taken back that an id was freed. The refusal names the remedy.
    await expect(create("reused", "iad")).rejects.toMatchObject({
      hint: expect.stringContaining("patina move reused --to WORKER"),
    });
    await expect(moveRow("reused", "iad-1")).rejects.toMatchObject({ code: "row-absent" });
    await fleet.machines.register([reused]);
    await expectRight();
    expect(await persistentOpenMoves(agentsIn(fleet), 0)).toMatchObject({ open: [] });
  });

  test("after a week, a note that outlives newer ones hides nothing, and keeps no id", async () => {
    const far = await move(await move(await start("far", "iad"), "fra"), "syd");
    await fleet.machines.stop([await move(await start("expired", "iad"), "fra")]);
    const [at, file] = [new Date(fleet.nowMs()).toISOString(), join(fleet.dir, "salvage.ndjson")];
    const values = { id: "out", app: "web", worker: "iad-1" };
    writeFileSync(
      file,
      `${JSON.stringify({ table: "machines", values, deleted: false, origin: "e".repeat(48), version: 1, at })}\n`,
    );
    await fleet.skip({ hours: 8 * 24 });
    await move(await start("other", "syd"), "fra");
    await start("expired", "iad");
    await expectRight();
    await move(far, "iad");
    expect(await fleet.patina("salvage", "replay", file, "--region", "iad")).toMatchObject({
      status: 6,
      stderr: expect.stringContaining("--ignore-old-moves"),
    });
    await expectRight();
  });
});
