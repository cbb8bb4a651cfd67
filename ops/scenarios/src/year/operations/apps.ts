/** Operations on machines and tables. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { must, type Rng } from "@patina/base";
import { DEFAULT_APP, type Host } from "@patina/testkit";
import { bystandersWorker, LARGE_APP, patina, REGIONS, type Scene, workersOf, type World } from "../world.ts";

const DEPLOYED_WORKERS = 3;
const MOVES = 2;

/** The app is down while its worker is out. That of every second worker also runs in a safe region, and is only degraded then. */
export async function startOwnApp({ fleet }: World, worker: Host): Promise<void> {
  const workers = /[02468]$/.test(worker.name) ? [worker, bystandersWorker(fleet)] : [worker];
  await fleet.machines.spread(ownAppOf(worker), workers.length, workers);
}

export function ownAppOf({ name }: Host): string {
  return `of-${name}`;
}

/** Each chosen worker starts new machines, and then stops its old ones. */
export async function deploy(scene: Scene, rng: Rng): Promise<void> {
  const { fleet, claimed, say } = scene;
  const workers = rng.shuffle(workersOf(fleet)).slice(0, DEPLOYED_WORKERS);
  for (const worker of workers) claimed.add(worker);
  for (const worker of workers) {
    const old = fleet.machines.running(DEFAULT_APP).filter((machine) => machine.worker === worker);
    say(`${worker.name} replaces ${old.length} machines`);
    await fleet.machines.spread(DEFAULT_APP, Math.max(1, old.length), [worker]);
    await patina(scene, "apps", "resolve", DEFAULT_APP);
    await fleet.machines.stop(old);
    await replaceMachines(scene, worker, LARGE_APP);
  }
}

/** Replaces a worker's machines of an app, or so many of them. */
export async function replaceMachines({ fleet }: World, worker: Host, app: string, count = Infinity): Promise<void> {
  const old = fleet.machines
    .running(app)
    .filter((machine) => machine.worker === worker)
    .slice(0, count);
  await fleet.machines.spread(app, old.length, [worker]);
  await fleet.machines.stop(old);
}

export async function move(scene: Scene, rng: Rng): Promise<void> {
  const { fleet, claimed, verdicts } = scene;
  const [from, to] = rng.shuffle(workersOf(fleet));
  const worker = must(to, "a second worker");
  claimed.add(must(from, "a worker")).add(worker);
  const machines = fleet.machines.running(DEFAULT_APP).filter((machine) => machine.worker === from);
  for (const machine of machines.slice(0, MOVES)) {
    // The machine runs at both addresses during the command, and clients find it at one of them.
    const end = verdicts.allow({ ageless: (wrong) => wrong.machine === machine && wrong.kind === "missing" });
    await fleet.machines.move(machine, worker, async ({ address }) =>
      patina(scene, "move", machine.id, "--to", worker.name, "--set", `address=${address}`),
    );
    end(0);
  }
  await scene.calm();
  await patina(scene, "move", "--settle");
}

export async function changeSchema(scene: Scene, rng: Rng): Promise<void> {
  const column = `added_${rng.below(1000)} TEXT NOT NULL DEFAULT ''`;
  for (const region of REGIONS)
    await editSchema(scene, region, (sql) => sql.replaceAll(/(CREATE TABLE \w+ \(\s*id [^,]+,)/g, `$1 ${column},`));
}

export async function editSchema(world: World, region: string, edit: (sql: string) => string): Promise<void> {
  const file = join(world.fleet.dir, `${region}.sql`);
  const shown = JSON.parse(await patina(world, "schema", "show", "--region", region, "-o", "json")) as { sql: string };
  writeFileSync(file, edit(shown.sql));
  await patina(world, "schema", "apply", file, "--region", region);
}
