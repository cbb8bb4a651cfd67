/** Takes a checkpoint of a region, changes its apps, writes bad data, and rolls it back while requests flow. */
import { type Fleet, until } from "@patina/testkit";
import { NEAR } from "../single-faults/cases.ts";
import { sharedMs } from "../single-faults/host/order.ts";
import { untilCalm } from "../single-faults/play.ts";
import { Stage } from "../single-faults/stage.ts";
import { faultsAfter } from "./aftermath.ts";
import { Apps } from "./apps.ts";
import type { Series } from "./attempts.ts";
import { Clients } from "./clients.ts";
import type { Run } from "./judge.ts";
import { seriesSince, WATCH } from "./measurement.ts";
import { Rollback } from "./rollback.ts";
import { TroubledRegion, type TroubleName } from "./troubles.ts";

const SET_UP_WITHIN_MS = 300_000;
const CALM_MS = 3000;

export const ROLLBACK_FLEETS = ["one-host", "three-hosts", "two-regions"] as const;

export interface RollbackOrder {
  readonly fleet: (typeof ROLLBACK_FLEETS)[number];
  readonly rows: number;
  readonly poisonsLeased: boolean;
  readonly trouble?: TroubleName;
}

export async function playRollback(order: RollbackOrder, under: string, say: Stage["say"]): Promise<Run> {
  const stage = await Stage.start({ fleet: order.fleet, release: "current", checkpoints: "minio" }, under, say);
  const { fleet } = stage;
  const clients = new Clients(stage);
  try {
    say(`the fleet runs in ${fleet.dir}`);
    const region = order.trouble && new TroubledRegion(stage, order.trouble);
    const apps = new Apps(fleet, await fleet.token(NEAR, "write"), order.poisonsLeased, region?.troubled[0]);
    await apps.fill(order.rows);
    await fleet.untilEqual(NEAR, SET_UP_WITHIN_MS);
    await stage.serve();
    await untilCalm(stage);
    await apps.startBeforeCheckpoint();
    await region?.addWitnessRow();
    const checkpoint = await takeCheckpoint(fleet);
    say(`took ${checkpoint}`);
    await region?.cause();
    await apps.changeAfterCheckpoint();
    await clients.start(apps);
    await untilServed(stage, clients, apps);
    const flags = ["--region", NEAR, "--to", checkpoint, ...(order.poisonsLeased ? ["--no-keep-leased"] : [])];
    const rule = order.poisonsLeased ? "revert-leased" : "keep-leased";
    const run = await new Rollback({ stage, clients, apps, region, flags, rule }).play();
    const programs = [...apps.schedulers, ...clients.proxies, ...fleet.workers.map(({ registrar }) => registrar)];
    const exits = programs.flatMap(({ name, failures }) => failures.map((words) => `${name} has exited: ${words}`));
    const after = await faultsAfter(stage, { run, clients, rows: order.rows, region });
    return { ...run, faults: [...run.faults, ...exits, ...stage.takeFailures(), ...after] };
  } finally {
    await clients.stop();
    await fleet.stop();
  }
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
