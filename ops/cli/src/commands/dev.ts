/**
 * Implements `patina dev`, which runs a complete fleet on this host for trying Patina out. It starts three regions and
 * a global tier, and fills them with sample machines or replays a recorded workload (a trace). The fleet runs until
 * Ctrl-C, and keeps its data for the next run.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { AppError, EXIT } from "@patina/base";
import { DEFAULT_DIR, findRouter, type Fleet, waitUntilConsistent } from "@patina/operator";
import { systemNow, writeDurably } from "@patina/system";
import type { Command } from "commander";
import { pc } from "../colours.js";
import { DEFAULT_SHAPE } from "../dev/layout.js";
import { LocalFleet } from "../dev/local-fleet.js";
import { onCtrlC } from "../operations/interruption.js";
import { note, printText, seconds } from "../output.js";
import { Loader, startJobs } from "../workload/loader.js";
import { SAMPLE, sampleFleet } from "../workload/sample.js";
import { readTrace, type TraceEvent } from "../workload/trace.js";
import { replayTrace } from "./replay-trace.js";
import { devSummary } from "./dev-summary.js";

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
    .description("run a fleet of three regions and a global tier on this host")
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

/** Registers sample app instances ("machines"). Each job is the write that records one machine as started. */
async function loadSample(agents: Fleet, machines: number): Promise<void> {
  const jobs = startJobs(sampleFleet(machines), Object.keys(agents.regions));
  let written = 0;
  let reported = 0;
  await new Loader(agents).write(jobs, (count) => {
    written += count;
    // Report progress about every 800 machines, and at the end.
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
