/** Takes a checkpoint of the region of three, changes its apps, writes bad data, and rolls it back while requests flow. */
import { loadavg } from "node:os";
import { type Fleet, outputOf, until } from "@patina/testkit";
import { NEAR } from "../single-faults/cases.ts";
import { sharedMs } from "../single-faults/host/order.ts";
import { untilCalm } from "../single-faults/play.ts";
import { Stage, type StageOrder } from "../single-faults/stage.ts";
import { faultsAfter } from "./aftermath.ts";
import { Apps } from "./apps.ts";
import type { Series } from "./attempts.ts";
import { Clients } from "./clients.ts";
import type { Run } from "./judge.ts";
import { seriesSince, WATCH, watchUntilQuiet } from "./measurement.ts";
import { TroubledRollback } from "./troubled-rollback.ts";
import { TroubledRegion, type TroubleOrder } from "./troubles.ts";

const SET_UP_WITHIN_MS = 300_000;
const CALM_MS = 3000;

export interface RollbackOrder extends StageOrder {
  readonly rows: number;
  readonly poisonsLeased: boolean;
  readonly trouble?: TroubleOrder;
}

export async function playRollback(order: RollbackOrder, under: string, say: Stage["say"]): Promise<Run> {
  const stage = await Stage.start({ ...order, checkpoints: "minio" }, under, say);
  const { fleet } = stage;
  const clients = new Clients(stage);
  try {
    say(`the fleet runs in ${fleet.dir}`);
    const region = order.trouble && (await TroubledRegion.choose(stage, order.trouble));
    const apps = new Apps(fleet, await fleet.token(NEAR, "write"), order.poisonsLeased, region?.troubled[0]);
    await apps.fill(order.rows);
    await fleet.untilEqual(NEAR, SET_UP_WITHIN_MS);
    await stage.serve();
    for (const worker of fleet.workers) stage.setPlainResolvers(worker, 2);
    await untilCalm(stage);
    await apps.startBeforeCheckpoint();
    await region?.addWitnessRow();
    const checkpoint = await takeCheckpoint(fleet);
    say(`took ${checkpoint}`);
    await region?.cause();
    await apps.changeAfterCheckpoint();
    await clients.start(apps.all);
    for (const host of region?.impaired ?? []) clients.addLookupsAt(host, apps.all);
    await untilServed(stage, clients, apps);
    const flags = ["--region", NEAR, "--to", checkpoint, ...(order.poisonsLeased ? [] : ["--keep-leased"])];
    const run =
      region === undefined
        ? await rollBack(stage, clients, flags, ruleOf(order))
        : await new TroubledRollback({ stage, clients, apps, region, flags, rule: ruleOf(order) }).play();
    const programs = [...apps.schedulers, ...clients.proxies, ...fleet.workers.map(({ registrar }) => registrar)];
    const exits = programs.flatMap(({ name, failures }) => failures.map((words) => `${name} has exited: ${words}`));
    const after = await faultsAfter(stage, { run, clients, rows: order.rows, region });
    return { ...run, faults: [...run.faults, ...exits, ...stage.takeFailures(), ...after] };
  } finally {
    await clients.stop();
    await fleet.stop();
  }
}

function ruleOf({ release, poisonsLeased }: RollbackOrder): Run["rule"] {
  if (release === "last") return "last-release";
  return poisonsLeased ? "revert-leased" : "keep-leased";
}

async function takeCheckpoint(fleet: Fleet): Promise<string> {
  await fleet.untilEqual(NEAR, SET_UP_WITHIN_MS);
  const options = { method: "POST", timeoutMs: SET_UP_WITHIN_MS } as const;
  return (await fleet.client(`${NEAR}-1`).request<{ id: string }>("/v1/checkpoints", options)).id;
}

/** Waits until every agent serves the bad data, and everything else is right. */
async function untilServed(stage: Stage, clients: Clients, apps: Apps): Promise<void> {
  const poisoned = apps.all.filter(({ hasBadData }) => hasBadData === true).map(({ name }) => name);
  const obstacle = (): Series | undefined =>
    seriesSince(stage, clients, sharedMs() - CALM_MS).find(({ app, attempts }) => {
      const expected = poisoned.includes(app) ? "bad" : undefined;
      return attempts.length === 0 || attempts.some(({ flaw }) => flaw !== expected);
    });
  await until(
    () => `all clients are served: ${JSON.stringify(obstacle())}`,
    () => obstacle() === undefined,
    WATCH.maxMs,
  );
}

async function rollBack(stage: Stage, clients: Clients, flags: readonly string[], rule: Run["rule"]): Promise<Run> {
  const { fleet, say } = stage;
  say(`rolling back at ${fleet.nowMs()} by the clock of the agents' logs`);
  const fromMs = sharedMs();
  const command = fleet.patina("region", "rollback", ...flags, "--yes");
  const printed = await outputOf(command);
  const commandEndedMs = sharedMs();
  say(`the command has ended, at a load of ${loadavg()[0]?.toFixed(1)}:\n${(await command).stderr}${printed}`);
  const toMs = await watchUntilQuiet(stage, clients);
  return { rule, fromMs, commandEndedMs, toMs, series: seriesSince(stage, clients, fromMs), faults: [] };
}
