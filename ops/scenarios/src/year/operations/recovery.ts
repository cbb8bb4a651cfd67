/** Operations after a mistake or a loss, as the runbooks have them. */
import { must, type Rng } from "@patina/base";
import { monotonicMs } from "@patina/system";
import { expectThat, type Host } from "@patina/testkit";
import { fromNowOn } from "../accidents/happening.ts";
import type { Allowance } from "../checks/verdicts.ts";
import { DELAYS_MS } from "../delays.ts";
import { SERVED_APP } from "../services.ts";
import { disturb, patina, REGIONS, type Scene, startBlank } from "../world.ts";

const DELETED_BY_MISTAKE = 20;

/** Rows are deleted by mistake, and come back while the region runs. */
export async function undo(scene: Scene, rng: Rng): Promise<void> {
  const region = must(rng.pick(REGIONS), "a region");
  const ids = scene.ledger.reserve(region, DELETED_BY_MISTAKE);
  const where = `id IN (${ids.join()})`;
  const checkpoint = await takeCheckpoint(scene, region);
  await patina(scene, "exec", "--region", region, `DELETE FROM ledger WHERE ${where}`);
  await patina(
    scene,
    "region",
    "undo",
    "--region",
    region,
    "--to",
    checkpoint,
    "--table",
    "ledger",
    "--where",
    where,
    "--yes",
  );
  scene.ledger.noteRewritten(region, ({ id }) => ids.includes(id));
}

/** A program writes bad rows. The region goes back behind them, and all other writes since then are replayed. */
export async function rollBack(scene: Scene, rng: Rng): Promise<void> {
  const { fleet, verdicts } = scene;
  const region = must(rng.pick(REGIONS), "a region");
  const where = ["--region", region];
  const beganMs = monotonicMs();
  const checkpoint = await takeCheckpoint(scene, region);
  await patina(scene, "exec", ...where, "INSERT OR REPLACE INTO notes (id, note) VALUES (1, 'bad')");
  disturb(scene, region);
  const end = verdicts.allow(whileRestarting(fleet.hosts(region)));
  const endSilence = verdicts.silence(region);
  let printed = "";
  await startBlank(
    scene,
    fleet.hosts(region),
    async () =>
      (printed = await patina(scene, "region", "rollback", ...where, "--to", checkpoint, "--reason", "bad data")),
  );
  endSilence();
  const generation = ["--rollback", must(/generation (\d+)/.exec(printed)?.[1], "a generation")];
  await scene.calm();
  await patina(scene, "verify", ...where, "--within", "60");
  end(DELAYS_MS.recovery);
  await patina(scene, "salvage", "replay", ...where, ...generation, "--table", "ledger", "--table", "machines");
  scene.ledger.noteRewritten(region, ({ changedMs }) => changedMs >= beganMs);
  await patina(scene, "salvage", "dismiss", ...where, ...generation);
  for (const { name, client } of fleet.hosts(region))
    expectThat((await client.query("SELECT 1 FROM notes")).rows.length === 0, `${name} still has the bad row`);
}

/** A region loses all its disks. Its agents restore themselves, or the operator restores it first. */
export async function restore(scene: Scene, rng: Rng): Promise<void> {
  const { fleet, claimed, verdicts, ledger, credentials } = scene;
  const region = must(rng.pick(REGIONS), "a region");
  const hosts = fleet.hosts(region);
  for (const host of hosts) claimed.add(host);
  const sinceMs = monotonicMs() - DELAYS_MS.checkpoint;
  const isLost = (changedMs: number): boolean => changedMs > sinceMs;
  const ends = [
    verdicts.allow(whileRestarting(hosts)),
    verdicts.allow({ ageless: ({ machine, changedMs }) => hosts.includes(machine.worker) && isLost(changedMs) }),
  ];
  const endSilence = verdicts.silence(region);
  await fleet.loseDisks(region);
  ledger.mayLose(({ cluster }) => cluster === region, sinceMs);
  credentials.mayLose(region, sinceMs);
  if (rng.chance(0.5)) await patina(scene, "region", "restore", "--region", region, "--from", "latest");
  await startBlank(scene, hosts, async () => fleet.startAgents(region));
  endSilence();
  await scene.calm();
  await patina(scene, "move", "--settle");
  await writeAgain(scene, hosts, isLost);
  for (const end of ends) end(DELAYS_MS.recovery);
}

/** Workers write their own latest changes again after a loss. Registrars do that by themselves. */
async function writeAgain({ fleet }: Scene, hosts: readonly Host[], isLost: (ms: number) => boolean): Promise<void> {
  const lives = fleet.machines
    .lives()
    .filter(({ machine }) => machine.app !== SERVED_APP && hosts.includes(machine.worker));
  const running = new Set(fleet.machines.running().map(({ id }) => id));
  const started = lives.filter(({ registeredMs, endedMs }) => endedMs === Infinity && isLost(registeredMs));
  const ended = lives.filter(({ machine, endedMs }) => !running.has(machine.id) && isLost(endedMs));
  await fleet.machines.register(started.map(({ machine }) => machine));
  await fleet.machines.stop(ended.map(({ machine }) => machine));
}

/** The agents restart one after the other, and the machines of those that have not enlisted yet get no traffic. Each begins with its last known lists. */
function whileRestarting(hosts: readonly Host[]): Allowance {
  const isRecent = fromNowOn();
  return {
    ageless: ({ kind, machine }) => kind === "missing" && hosts.includes(machine.worker),
    endpoints: ({ at, changedMs }) => hosts.includes(at) && isRecent(changedMs),
  };
}

async function takeCheckpoint(scene: Scene, region: string): Promise<string> {
  const printed = await patina(scene, "checkpoint", "create", "--region", region, "-o", "json");
  return must((JSON.parse(printed) as { id: string }[])[0], "a checkpoint").id;
}
