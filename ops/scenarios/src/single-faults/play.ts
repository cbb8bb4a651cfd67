/** Plays the cases one after the other on one fleet, which recovers between them. */
import { availableParallelism, loadavg } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { messageOf } from "@patina/base";
import { type Host, runPatina, until, untilJoined } from "@patina/testkit";
import { type Case, FAR_CALLERS, GLOBAL } from "./cases.ts";
import { FAULTS, type Ongoing } from "./faults.ts";
import { APP, sharedMs } from "./host/order.ts";
import { caseNamed, flawOf, isDecided, problemsOf, type Result, type Run, tally } from "./judge.ts";
import { Stage, type StageOrder } from "./stage.ts";
import { lineOf } from "./table.ts";
import { findVictim } from "./victims.ts";

const LOOK_EVERY_MS = 1000;
/** The fleet has recovered once all requests have been right for so long. */
const CALM_MS = 3000;
/** A fleet may distrust a host or a region for minutes after a fault. */
const RECOVERY_WITHIN_MS = 300_000;
const SAY_WAIT_EVERY_MS = 20_000;
/** When `patina status` runs: first after this time, and again before the end if that comes so much later. */
const STATUS_AFTER_MS = 15_000;
/** A client's requests are known after five seconds. One that is further behind has stopped. */
const UNKNOWN_MAX_MS = 30_000;

export interface TableOrder extends StageOrder {
  readonly fleet: Run["fleet"];
  readonly chosen: readonly string[];
  /** The files that get the raw results after each case. */
  readonly files: readonly string[];
}

type Say = Stage["say"];
type Placement = { readonly regions: readonly { readonly region: string; readonly contact?: string }[] };
type Measured = Pick<Result, "name" | "victims" | "heldMs" | "tallies">;

/** `save` gets the results after each case. Throws if the fleet does not recover. */
export async function playTable(order: TableOrder, under: string, say: Say, save: (run: Run) => void): Promise<void> {
  const stage = await Stage.start(order, under, say);
  const { fleet, release, chosen } = order;
  const results: Result[] = [];
  const run = { fleet, release, chosen, results, cores: availableParallelism(), oldHosts: stage.oldHosts.map(nameOf) };
  try {
    say(`the fleet runs in ${stage.fleet.dir}`);
    if (!chosen.includes("upgrade")) await Promise.all(stage.outdated.map(async (host) => stage.upgrade(host)));
    await stage.serve();
    await untilCalm(stage);
    for (const [turn, name] of chosen.entries()) {
      const { result, end } = await playCase(stage, caseNamed(name), turn);
      results.push(result);
      save(run);
      say(lineOf(result));
      for (const problem of problemsOf(result, run)) say(`  FAILED  ${problem}`);
      if (turn === chosen.length - 1) break;
      const recovery = await recover(stage, end);
      results[turn] = { ...result, recovery };
      say(`  recovered after ${Math.round(recovery.tookMs / 1000)} s and ${recovery.badRequests} more bad requests`);
    }
  } finally {
    await stage.fleet.stop();
  }
}

function nameOf({ name }: Host): string {
  return name;
}

async function playCase(stage: Stage, played: Case, turn: number): Promise<{ result: Result; end: Ongoing["end"] }> {
  const { fleet, traffic } = stage;
  if (played.targets.includes("router")) await untilRoutersTrustRegions(stage);
  const [before, hosts] = await Promise.all([
    findingsAt(stage),
    Promise.all(played.targets.map(async (target) => findVictim(fleet, target, turn))),
  ]);
  const victims = Object.fromEntries(played.targets.map((target, at) => [target, hosts[at]?.name]));
  await untilCalm(stage, hosts);
  traffic.forgetBefore(sharedMs() - CALM_MS);
  const startMs = sharedMs();
  const ongoing = await FAULTS[played.fault](stage, hosts);
  const fromMs = ongoing.beganMs ?? startMs;
  const measure = (): Measured => {
    traffic.read();
    const knownMs = Math.max(traffic.knownUntilMs(stage.callers), sharedMs() - UNKNOWN_MAX_MS);
    const toMs = Math.min(knownMs, fromMs + (ongoing.lastsMs ?? Infinity));
    const tallies = tally(traffic.requests, stage.callers, { fromMs, toMs }, played.fault === "lost-region");
    return { name: played.name, victims, heldMs: toMs - fromMs, tallies };
  };
  const stepsMs = (ongoing.doneMs ?? (played.hold.startsOnceCaused === true ? sharedMs() : fromMs)) - fromMs;
  const isOver = (it: Measured): boolean => it.heldMs >= stepsMs + played.hold.minMs && isDecided(it);
  const during = new Set<string>();
  const askStatus = async (): Promise<void> => (await findingsAt(stage, hosts)).forEach((kind) => during.add(kind));
  let askedMs: number | undefined;
  let measured = measure();
  for (; !isOver(measured); measured = measure()) {
    if (askedMs === undefined && sharedMs() >= fromMs + STATUS_AFTER_MS) {
      await askStatus();
      askedMs = sharedMs();
    } else await delay(LOOK_EVERY_MS);
  }
  const load = Number((loadavg()[0] ?? 0).toFixed(1));
  if (askedMs === undefined || sharedMs() >= askedMs + STATUS_AFTER_MS) await askStatus();
  const doubts = await doubtsAbout(stage, ongoing, fromMs);
  const findings = { before, during: [...during].sort() };
  return { result: { ...measured, findings, load, doubts }, end: ongoing.end };
}

async function doubtsAbout(stage: Stage, ongoing: Ongoing, fromMs: number): Promise<string[]> {
  const doubts = stage.takeFailures();
  if (![...stage.traffic.replacedMs.values()].some((ms) => ms > fromMs)) doubts.push("the deploy stood still");
  try {
    await ongoing.prove();
  } catch (thrown) {
    doubts.push(`the fault has not taken effect: ${messageOf(thrown)}`);
  }
  return doubts;
}

/** The kinds of findings in `patina status`, which begins at a running agent on a host without a fault. */
async function findingsAt({ fleet }: Stage, victims: readonly Host[] = []): Promise<string[]> {
  const preferred = [...fleet.hosts(GLOBAL), ...fleet.hosts(FAR_CALLERS), ...fleet.workers];
  const hosts = preferred.filter(({ agents }) => !agents.some((it) => victims.includes(it)));
  const env = { ...fleet.env, PATINA_ADDR: hosts.find(({ isRunning }) => isRunning)?.api };
  const { status, stdout } = await runPatina(["status", "-o", "json"], env, fleet.installed);
  if (!stdout.startsWith("[")) return [`exit status ${status}`];
  const clusters = JSON.parse(stdout) as { findings: { name: string }[] }[];
  return [...new Set(clusters.flatMap(({ findings }) => findings.map(({ name }) => name)))];
}

async function recover(stage: Stage, end: Ongoing["end"]): Promise<NonNullable<Result["recovery"]>> {
  const { fleet, traffic } = stage;
  const [fromMs, callers] = [sharedMs(), stage.callers];
  await end?.();
  for (const host of fleet.hosts()) await host.ready(1);
  for (const cluster of fleet.clusters) await untilJoined(fleet.hosts(cluster), RECOVERY_WITHIN_MS);
  await untilCalm(stage, [], sharedMs());
  const toMs = sharedMs();
  const tallies = tally(traffic.requests, callers, { fromMs, toMs });
  return { tookMs: toMs - fromMs, badRequests: tallies.reduce((sum, it) => sum + it.failed + it.distant, 0) };
}

/**
 * Waits until every client is right, and every deploy has replaced a machine since `sinceMs`. The workers among `victims` must also get
 * requests from other hosts, or else their fault would cost nothing.
 */
export async function untilCalm(stage: Stage, victims: readonly Host[] = [], sinceMs = 0): Promise<void> {
  const { traffic, callers } = stage;
  const deploying = stage.appHosts.map(nameOf);
  const serving = victims.map(nameOf).filter((name) => deploying.includes(name));
  const obstacle = (): string | undefined => {
    traffic.read();
    const knownMs = traffic.knownUntilMs(callers);
    if (knownMs < Math.max(sinceMs + CALM_MS, sharedMs() - CALM_MS)) return "a client's requests are still open";
    const recent = traffic.requests.filter(({ sentMs }) => sentMs > knownMs - CALM_MS);
    const bad = recent.find((it) => flawOf(it) !== undefined);
    if (bad !== undefined) return `a request through the ${bad.client} of ${bad.host} ${flawOf(bad)}`;
    const idle = serving.find((name) => !recent.some((it) => it.answeredBy === name && it.host !== name));
    if (idle !== undefined) return `${idle} gets no requests from other hosts`;
    const stuck = deploying.find((name) => (traffic.replacedMs.get(name) ?? -Infinity) < sinceMs);
    return stuck === undefined ? undefined : `the deploy of ${stuck} stands still`;
  };
  await untilWithout(stage, obstacle);
}

/** Says what a long wait is for. */
async function untilWithout(
  { say }: Stage,
  obstacle: () => Promise<string | undefined> | string | undefined,
): Promise<void> {
  let [last, saidMs]: [string | undefined, number] = [undefined, sharedMs()];
  const isClear = async (): Promise<boolean> => {
    last = await obstacle();
    if (last !== undefined && sharedMs() > saidMs + SAY_WAIT_EVERY_MS) {
      say(`  waiting, because ${last}`);
      saidMs = sharedMs();
    }
    return last === undefined;
  };
  await until(() => `the fleet recovers, because ${last}`, isClear, RECOVERY_WITHIN_MS);
}

/** Otherwise a router's fault would be a double one: the other router would still rank a region last because of an earlier case. */
async function untilRoutersTrustRegions(stage: Stage): Promise<void> {
  for (const { name, client } of stage.fleet.hosts(GLOBAL)) {
    await untilWithout(stage, async () => {
      const { regions } = await client.request<Placement>(`/v1/apps/${APP}/placement`);
      const distrusted = regions.find(({ contact }) => contact !== undefined);
      return distrusted && `${name} counts ${distrusted.region} as ${distrusted.contact}`;
    });
  }
}
