/**
 * Implements `patina dev`, which runs a complete fleet on this host for trying Patina out. It starts three regions and
 * a global tier, and fills them with sample machines or replays a recorded workload (a trace). The fleet runs until
 * Ctrl-C, and keeps its data for the next run.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { PatinaClient } from "@patina/api/client";
import { AppError, EXIT, must } from "@patina/base";
import { API } from "@patina/contract";
import { DEFAULT_DIR, findRegionAgent, findRouter, type Fleet, waitUntilConsistent } from "@patina/operator";
import { systemNow, writeDurably } from "@patina/system";
import type { Command } from "commander";
import { pc } from "../colours.ts";
import { DEFAULT_SHAPE, type Layout } from "../dev/layout.ts";
import { LocalFleet } from "../dev/local-fleet.ts";
import { onCtrlC } from "../operations/interruption.ts";
import { note, printText, renderTable, seconds } from "../output.ts";
import { Loader, startJobs } from "../workload/loader.ts";
import { replay } from "../workload/replay.ts";
import { SAMPLE, sampleFleet } from "../workload/sample.ts";
import { readTrace, type TraceEvent } from "../workload/trace.ts";

interface DevFlags {
  readonly dir: string;
  readonly basePort: string;
  readonly machines: string;
  readonly trace?: string;
  readonly speed: string;
  readonly holdDown?: string;
  readonly checkpoints?: string;
  readonly checkpointKey?: string;
  readonly once?: boolean;
}

const SETTLE_WITHIN_MS = 60_000;

export function addDev(program: Command): void {
  program
    .command("dev")
    .option("--dir <dir>", "the directory for the fleet's data", DEFAULT_DIR)
    .option("--base-port <port>", "the first port to use", String(DEFAULT_SHAPE.basePort))
    .option("--machines <count>", "the number of sample machines to load, or 0 for none", String(SAMPLE.machines))
    .option("--trace <file>", "replay this workload trace (CSV) instead of loading the sample machines")
    .option("--speed <factor>", "replay the trace this many times faster than it was recorded", "20000")
    .option("--hold-down <ms>", "how long an app must be gone before the index drops it")
    .option("--checkpoints <url>", "the checkpoint store: s3://… or file:///… (default: a directory in --dir)")
    .option("--checkpoint-key <file>", "the key file of a signed or encrypted store")
    .option(
      "--once",
      "stop once the data is loaded and replicated, instead of waiting for Ctrl-C; exit with status 7 if a check fails",
    )
    .action(dev);
}

async function dev(flags: DevFlags): Promise<void> {
  const began = systemNow().monotonicMs;
  const basePort = numberUpTo(flags.basePort, "--base-port", 65_000);
  const machines = numberUpTo(flags.machines, "--machines", 1_000_000);
  const speed = numberUpTo(flags.speed, "--speed", 1e9);
  const holdDownMs = flags.holdDown === undefined ? undefined : numberUpTo(flags.holdDown, "--hold-down", 600_000);
  const traceEvents = flags.trace === undefined ? undefined : await readTrace(flags.trace, DEFAULT_SHAPE.regions);
  let readyCount = 0;
  note(
    `${pc.bold("patina dev")}: three regions (${DEFAULT_SHAPE.regions.join(" ")}) and a global tier, state in ${flags.dir}/`,
  );
  const agentCount = DEFAULT_SHAPE.regions.length * DEFAULT_SHAPE.agentsPerRegion + DEFAULT_SHAPE.globalAgents;
  const interrupted = interruption();
  const { dir, checkpoints, checkpointKey: checkpointKeyFile } = flags;
  const shape = { ...DEFAULT_SHAPE, dir, basePort, holdDownMs, checkpoints, checkpointKeyFile, hasIntegrations: true };
  const fleet = await LocalFleet.start(shape, (name) => {
    note(pc.dim(`  ${String(++readyCount).padStart(2)}/${agentCount} ready: ${name}`));
  });
  try {
    const problem = await Promise.race([loadData(fleet, traceEvents, machines, speed), interrupted.promise]);
    if (interrupted.happened) return;
    printText(await devSummary(fleet.layout));
    note(
      `${problem === undefined ? pc.green("ready") : pc.red(problem)} in ${seconds(systemNow().monotonicMs - began)}`,
    );
    if (problem !== undefined) process.exitCode = EXIT.findings;
    if (flags.once === true) return;
    note(pc.dim("Ctrl-C stops the fleet. Its data is kept."));
    fleet.supervisor.reportRestarts(note);
    await interrupted.promise;
  } finally {
    note("stopping…");
    await fleet.stop();
    note("stopped");
  }
}

/**
 * Loads the sample or replays the trace, and waits until all replicas and the index agree. Returns a description of the
 * problem if they do not agree in time.
 */
async function loadData(
  fleet: LocalFleet,
  traceEvents: readonly TraceEvent[] | undefined,
  machines: number,
  speed: number,
): Promise<string | undefined> {
  const agents = fleet.layout.fleet;
  if (traceEvents !== undefined) return replayTrace(agents, traceEvents, speed);
  // The sample is loaded only once, because loading it again would undo the user's changes and deletions.
  const markerFile = join(fleet.layout.dir, `sample-${machines}.loaded`);
  if (machines > 0 && !existsSync(markerFile)) {
    await loadSample(agents, machines);
    writeDurably(markerFile, "");
  }
  return waitUntilConsistent(agents, await findRouter(agents), SETTLE_WITHIN_MS);
}

async function loadSample(agents: Fleet, machines: number): Promise<void> {
  const jobs = startJobs(sampleFleet(machines), Object.keys(agents.regions));
  let written = 0;
  let reported = 0;
  await new Loader(agents).write(jobs, (count) => {
    written += count;
    if (written < reported + 800 && written < jobs.length) return;
    reported = written;
    note(pc.dim(`  ${written} of ${jobs.length} machines`));
  });
}

/** Watches for Ctrl-C and SIGTERM. Either one resolves `promise` and sets `happened`. */
function interruption(): { readonly promise: Promise<undefined>; readonly happened: boolean } {
  let happened = false;
  const promise = new Promise<undefined>((resolve) => {
    const stop = (): void => {
      happened = true;
      resolve(undefined);
    };
    onCtrlC(stop);
    process.once("SIGTERM", stop);
  });
  return {
    promise,
    get happened() {
      return happened;
    },
  };
}

function numberUpTo(text: string, flag: string, most: number): number {
  const value = Number(text);
  if (Number.isFinite(value) && value >= 0 && value <= most) return value;
  throw new AppError("bad-request", `${flag} ${text}: not a number from 0 to ${most}`);
}

const TRACE_SETTLES_WITHIN_MS = 120_000;

/**
 * Replays a recorded workload for `patina dev --trace`, and then checks the fleet. All replicas must agree, and every
 * app must resolve to exactly the regions that have it. The global index must also have been written only when
 * necessary: when an app entered or left a region or changed its class there (serving or standby), and not for every
 * machine change. Each repaired row and each repeated request may account for one more write.
 *
 * Returns the first problem found at the end, if any.
 */
async function replayTrace(fleet: Fleet, events: readonly TraceEvent[], speed: number): Promise<string | undefined> {
  let reported = 0;
  const result = await replay(
    fleet,
    events,
    speed,
    () => systemNow().monotonicMs,
    ({ events: done, of: total, traceSeconds }) => {
      if (done < reported + total / 20 && done < total) return;
      reported = done;
      note(pc.dim(`  ${done} of ${total} events, day ${(traceSeconds / 86_400).toFixed(1)}`));
    },
  );
  note(
    `replayed ${result.events} events of ${(result.traceSeconds / 86_400).toFixed(1)} days at ${Math.round(result.speed)}× in ${result.realSeconds.toFixed(1)} s`,
  );
  const unsettled = await waitUntilConsistent(fleet, await findRouter(fleet), TRACE_SETTLES_WITHIN_MS);
  if (unsettled !== undefined) return unsettled;
  const misplaced = await misresolved(fleet, new Set(events.map(({ instance }) => instance.app)));
  if (misplaced.length > 0) return `${misplaced.length} apps resolve wrongly, e.g. ${misplaced[0]}`;
  note("every app resolves to exactly the regions that have it");
  const { transitions, repaired, unanswered, rowsWritten } = await countRows(fleet);
  const account = `${transitions} class transitions, ${repaired} rows that an audit repaired and ${unanswered} requests without an answer`;
  note(`reported by the regions: ${account}; rows written to the global index: ${rowsWritten}`);
  return rowsWritten <= transitions + repaired + unanswered
    ? undefined
    : `${rowsWritten} global rows were written for ${account}`;
}

/** Describes each app that the router does not resolve to exactly the regions that have it. */
async function misresolved(fleet: Fleet, apps: ReadonlySet<string>): Promise<string[]> {
  const router = await findRouter(fleet);
  const regionsByApp = new Map<string, string[]>();
  for (const region of Object.keys(fleet.regions)) {
    const { apps: list } = await (await findRegionAgent(fleet, region)).call(API.listRegionApps);
    for (const { app } of list) regionsByApp.set(app, [...(regionsByApp.get(app) ?? []), region]);
  }
  const wrong: string[] = [];
  for (const app of apps) {
    const { regions } = await router.call(API.getPlacement, { path: { app } });
    const actual = regions.map(({ region }) => region).sort();
    const shouldBe = (regionsByApp.get(app) ?? []).toSorted();
    if (actual.join() !== shouldBe.join())
      wrong.push(`${app} in ${actual.join(" ") || "none"}, not ${shouldBe.join(" ") || "none"}`);
  }
  return wrong;
}

interface RowCounts {
  /** The changes of class that the regions published. */
  readonly transitions: number;
  /** The rows that a region found missing from the index and added, for example after its publishing agent changed. */
  readonly repaired: number;
  /** Requests that were sent again, possibly to another router, which may write the same row a second time. */
  readonly unanswered: number;
  /** Index rows that really changed, summed over all routers. */
  readonly rowsWritten: number;
}

/** One agent at a time publishes a region's apps. That role can move, so the counters of all agents are summed. */
async function countRows(fleet: Fleet): Promise<RowCounts> {
  const reported = { transitions: 0, repaired: 0, unanswered: 0 };
  for (const { api } of Object.values(fleet.regions).flat()) {
    const publisher = await new PatinaClient(api).call(API.getBorder);
    reported.transitions += publisher.transitions;
    reported.repaired += publisher.repaired;
    reported.unanswered += publisher.unanswered;
  }
  let rowsWritten = 0;
  for (const { api } of fleet.global) {
    rowsWritten += (await new PatinaClient(api).call(API.getIndex)).rows_written;
  }
  return { ...reported, rowsWritten };
}

const APPS_SHOWN = 8;

async function devSummary({ fleet, dir }: Layout): Promise<string> {
  const router = await findRouter(fleet);
  const { total, apps } = await router.call(API.listIndexedApps);
  const byRegion = Object.entries(fleet.regions).map(([region, agents]) => {
    const appCount = apps.filter(({ regions }) => regions.some((placed) => placed.region === region)).length;
    return [region, agents.length, appCount, agents.map(({ api }) => api).join(" ")];
  });
  const widest = apps.toSorted((a, b) => b.regions.length - a.regions.length).slice(0, APPS_SHOWN);
  const example = must(widest[0]?.app ?? "no-app", "an app");
  const [firstRegion] = Object.keys(fleet.regions);
  const isInClone = process.env["npm_package_name"] === "patina";
  return [
    "",
    renderTable(
      ["region", "agents", "apps", "HTTP"],
      [...byRegion, ["global", fleet.global.length, total, fleet.global.map(({ api }) => api).join(" ")]],
    ),
    renderTable(
      ["app", "regions"],
      widest.map(({ app, regions }) => [app, regions.map(({ region }) => region).join(" ")]),
    ),
    `${pc.bold("Open:")} ${fleet.global[0]?.api}/ui/\n`,
    pc.bold("Try:"),
    ...(isInClone ? ['  export PATH="$PWD/node_modules/.bin:$PATH"'] : []),
    `  patina apps resolve ${example} --near ${firstRegion}${fleetFlag(dir)}`,
    `  patina query --all "SELECT state, count(*) FROM machines GROUP BY state"${fleetFlag(dir)}`,
    `  curl -s ${fleet.global[0]?.api}/v1/apps/${example}/placement`,
    "",
  ].join("\n");
}

/** Other commands look for the fleet file in `.patina`, so elsewhere they need `--fleet`. */
function fleetFlag(dir: string): string {
  return dir.endsWith("/.patina") ? "" : ` --fleet ${dir}/fleet.json`;
}
