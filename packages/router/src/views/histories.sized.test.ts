/** After any changes, reconnections and changes of agent, a follower has what its region has. Meanwhile it shows only states that there were. */
import { must, Rng } from "@patina/base";
import { sized } from "@patina/base/testing";
import type { InstanceRow } from "@patina/placement";
import type { DetailLevel, View } from "@patina/view";
import { expect, test } from "vitest";
import { machinesOf, SmallFleet } from "../testing/small-fleet.ts";

const APPS = ["a", "b", "__proto__"];
const PROCESSES = ["syd-1", "syd-2", "syd-3", "router-1", "router-2"];
const NEEDS: readonly DetailLevel[] = ["endpoints", "rows"];
/** Around the limits for patches and for pieces. */
const SIZES = [0, 1, 2, 3, 32, 33, 200, 600];
const STEPS = 80;

const textOf = (rows: readonly InstanceRow[], need: DetailLevel): string =>
  JSON.stringify(need === "rows" ? rows : rows.map(({ id, address, state, tags }) => [id, address, state, tags]));

/** One transaction. */
function changeOf(rows: readonly InstanceRow[], rng: Rng, step: number): readonly InstanceRow[] {
  const some = (share: number, change: (row: InstanceRow) => InstanceRow[]) =>
    rows.flatMap((row) => (rng.below(100) < share ? change(row) : [row]));
  const changes = [
    () => machinesOf(rng.pick(SIZES) ?? 0, { updated_ms: step }),
    () => some(rng.pick([1, 50, 100]) ?? 0, (row) => [{ ...row, address: `10.1.${step}.${rng.below(250)}:80` }]),
    () => some(rng.pick([1, 100]) ?? 0, (row) => [{ ...row, meta: `"\n😀${step}`.repeat(rng.below(9)) }]),
    () => some(10, () => []),
    () => some(5, (row) => [{ ...row, id: `${String(row["id"])}+${step}` }, row]),
    () => [...rows.slice(rows.length / 2), ...rows.slice(0, rows.length / 2)],
    () => rows.map((row) => ({ ...row })),
  ];
  return must(rng.pick(changes), "a change")();
}

async function play(seed: number): Promise<void> {
  const [rng, fleet] = [new Rng(seed), new SmallFleet()];
  fleet.addRegion("syd", 3);
  fleet.addRegion("fra", 1);
  const routers = [fleet.addRouter(), fleet.addRouter()];
  const views = [fleet.addWorker("fra"), fleet.addWorker("fra"), ...routers.map(({ view }) => view)];
  for (const served of fleet.served.values())
    served.line = { delayMs: rng.below(100), charsPerMs: 100 + rng.below(2000) };
  const states = new Map(APPS.map((app): [string, (readonly InstanceRow[])[]] => [app, [[]]]));
  const known = new Set(APPS.flatMap((app) => NEEDS.map((need) => `${app} ${textOf([], need)}`)));
  const asked = new Map<string, readonly [View, string, DetailLevel]>();
  const listOf = (view: View, app: string, need: DetailLevel): string | undefined => {
    const [region] = view.subscribeAndRead(app, need).placement.regions;
    return region?.shortened === true ? undefined : `${app} ${textOf(region?.instances ?? [], need)}`;
  };
  for (let step = 0; step < STEPS; step++) {
    const [app, need, at] = [must(rng.pick(APPS), "an app"), must(rng.pick(NEEDS), "a need"), rng.below(views.length)];
    const [history, draw] = [must(states.get(app), "a history"), rng.below(10)];
    if (draw < 5) {
      const rows = changeOf(history.at(-1) ?? [], rng, step);
      history.push(rows);
      for (const each of NEEDS) known.add(`${app} ${textOf(rows, each)}`);
      fleet.put("syd", app, rows);
    } else if (draw < 7) asked.set(`${at} ${app} ${need}`, [must(views[at], "a view"), app, need]);
    else if (draw < 9)
      fleet.set(rng.pick(["running", "running", "frozen", "down"] as const) ?? "running", rng.pick(PROCESSES) ?? "");
    else routers[at % 2]?.links.getOrOpen("syd").setSubscribedToAll(need === "rows");
    for (let looks = rng.below(4); looks > 0; looks--) {
      await fleet.clock.run(rng.pick([1, 30, 500]) ?? 0);
      for (const [name, question] of asked) {
        const list = listOf(...question);
        expect(list === undefined || known.has(list), `seed ${seed}, step ${step}: ${name}`).toBe(true);
      }
    }
  }
  fleet.set("running", ...PROCESSES);
  for (const question of asked.values()) listOf(...question);
  await fleet.clock.run(30_000);
  for (const [name, [view, app, need]] of asked)
    expect(listOf(view, app, need), `seed ${seed}: ${name}`).toBe(
      `${app} ${textOf(states.get(app)?.at(-1) ?? [], need)}`,
    );
  expect([...fleet.served.values()].some(({ sent }) => sent.length > 0)).toBe(true);
}

test("random histories", { timeout: 600_000 }, async () => {
  for (let seed = 1; seed <= sized(15, 400); seed++) await play(seed);
});
