/** Takes a checkpoint of the region of three, changes its apps, writes bad data, and rolls it back while requests flow. */
import { loadavg } from "node:os";
import { type Fleet, outputOf, succeeds, until } from "@patina/testkit";
import { NEAR } from "../single-faults/cases.js";
import { APP, sharedMs } from "../single-faults/host/order.js";
import { flawOf, type Request, type Span } from "../single-faults/judge.js";
import { untilCalm } from "../single-faults/play.js";
import { Stage, type StageOrder } from "../single-faults/stage.js";
import { Apps } from "./apps.js";
import { Clients, WRITTEN_APP, writtenId } from "./clients.js";
import { type Attempt, pauseOf, QUIET_MS, type Run, type Series } from "./judge.js";

const SET_UP_WITHIN_MS = 300_000;
const CALM_MS = 3000;
/** How long the clients go on after the command. The minimum outlasts a lease, and the maximum a registrar's full pass. */
const WATCH = { minMs: 15_000, maxMs: 45_000 } as const;

export interface RollbackOrder extends StageOrder {
  readonly rows: number;
  readonly poisonsLeased: boolean;
}

export async function playRollback(order: RollbackOrder, under: string, say: Stage["say"]): Promise<Run> {
  const stage = await Stage.start({ ...order, checkpoints: "minio" }, under, say);
  const { fleet } = stage;
  const clients = new Clients(stage);
  try {
    say(`the fleet runs in ${fleet.dir}`);
    const apps = new Apps(fleet, await fleet.token(NEAR, "write"), order.poisonsLeased);
    await apps.fill(order.rows);
    await fleet.untilEqual(NEAR, SET_UP_WITHIN_MS);
    await stage.serve();
    for (const worker of fleet.workers) stage.setPlainResolvers(worker, 2);
    await untilCalm(stage);
    await apps.startBeforeCheckpoint();
    const checkpoint = await takeCheckpoint(fleet);
    say(`took ${checkpoint}`);
    await apps.changeAfterCheckpoint();
    await clients.start(apps.all);
    await untilServed(stage, clients, apps);
    const run = await rollBack(stage, clients, checkpoint, order);
    const programs = [...apps.schedulers, ...clients.proxies, ...fleet.workers.map(({ registrar }) => registrar)];
    const exits = programs.flatMap(({ name, failures }) => failures.map((words) => `${name} has exited: ${words}`));
    return { ...run, faults: [...exits, ...stage.takeFailures(), ...(await faultsAfter(stage, run, order.rows))] };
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

/** The attempts of all clients since this time, including those of the stage's clients on the workers. */
function seriesSince({ traffic, callers }: Stage, clients: Clients, fromMs: number): Series[] {
  traffic.read();
  const onWorkers = callers.map(({ host, client }): Series => {
    const own = traffic.requests.filter((it) => it.host === host && it.client === client);
    return { kind: "request", app: APP, client: `${client} on ${host}`, attempts: own.map(attemptOf) };
  });
  return [...onWorkers, ...clients.series].map((it) => ({
    ...it,
    attempts: it.attempts.filter(({ sentMs }) => sentMs >= fromMs),
  }));
}

function attemptOf(request: Request): Attempt {
  const { sentMs, error } = request;
  const times = { sentMs, endedMs: sentMs };
  if (error !== undefined) return { ...times, flaw: "failed", detail: error };
  return flawOf(request) === undefined ? times : { ...times, flaw: "distant" };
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

async function rollBack(stage: Stage, clients: Clients, checkpoint: string, order: RollbackOrder): Promise<Run> {
  const { fleet, traffic, say } = stage;
  const flags = ["--region", NEAR, "--to", checkpoint, "--yes", ...(order.poisonsLeased ? [] : ["--keep-leased"])];
  say(`rolling back at ${fleet.nowMs()} by the clock of the agents' logs`);
  const fromMs = sharedMs();
  const command = fleet.patina("region", "rollback", ...flags);
  const printed = await outputOf(command);
  const commandEndedMs = sharedMs();
  say(`the command has ended, at a load of ${loadavg()[0]?.toFixed(1)}:\n${(await command).stderr}${printed}`);
  const isOver = (): boolean => {
    if (sharedMs() < commandEndedMs + WATCH.minMs) return false;
    const recent = seriesSince(stage, clients, sharedMs() - QUIET_MS).flatMap(({ attempts }) => attempts);
    return recent.every(({ flaw }) => flaw === undefined);
  };
  await succeeds(until("all clients are right", isOver, WATCH.maxMs)); // The verdict names those that are not.
  const toMs = sharedMs();
  await clients.stop();
  await until("the workers' requests have ended", () => {
    traffic.read();
    return traffic.knownUntilMs(stage.callers) >= toMs;
  });
  return { rule: ruleOf(order), fromMs, commandEndedMs, toMs, series: seriesSince(stage, clients, fromMs), faults: [] };
}

async function faultsAfter(stage: Stage, run: Run, rows: number): Promise<string[]> {
  const { fleet, traffic, appHosts } = stage;
  const stuck = appHosts.filter(({ name }) => (traffic.replacedMs.get(name) ?? 0) < run.commandEndedMs);
  const faults = stuck.map(({ name }) => `the deploy of ${name} has not resumed`);
  for (const { name, cluster, failures } of fleet.hosts()) {
    if (failures.length > (cluster === NEAR ? 1 : 0))
      faults.push(`${name} has exited too often: ${failures.join("; ")}`);
  }
  const verified = await fleet.patina("verify", "--all", "--within", "60");
  if (verified.status !== 0) faults.push(`patina verify fails:\n${verified.stdout}${verified.stderr}`);
  const counted = await fleet.client(`${NEAR}-1`).query("SELECT count(*) FROM machines WHERE app GLOB 'filler-*'");
  const left = Number(counted.rows[0]?.[0]);
  if (left !== rows) faults.push(`${left} of the checkpoint's ${rows} rows are left`);
  for (const writer of run.series.filter(({ kind }) => kind === "write")) {
    const lost = await lostWritesOf(fleet, writer, run);
    if (lost > 0) faults.push(`${writer.client} has lost ${lost} writes that it acknowledged after its pause`);
  }
  return faults;
}

async function lostWritesOf(fleet: Fleet, writer: Series, span: Span): Promise<number> {
  const { rows } = await fleet.client(writer.client).query(`SELECT id FROM machines WHERE app = '${WRITTEN_APP}'`);
  const stored = new Set(rows.flat());
  const resumedMs = pauseOf([writer], span).toMs;
  const acknowledged = writer.attempts.filter(({ flaw, endedMs }) => flaw === undefined && endedMs >= resumedMs);
  return acknowledged.filter(({ sentMs }) => !stored.has(writtenId(writer.client, sentMs))).length;
}
