/** Measures one rollback, and prints its timeline on stderr. */
import { setTimeout as delay } from "node:timers/promises";
import { EXIT } from "@patina/base";
import { highestRecordedGeneration, openObjectStore } from "@patina/checkpoint";
import { expectThat, type Fleet, type Host, startPatina, until } from "@patina/testkit";
import { Probes } from "./probes.ts";
import { REGION, WITHIN_MS } from "./region.ts";

const LOOK_EVERY_MS = 10;
/** The probes outlast the command by this time, to see whether a worker returns to the bad data. */
const AFTERWARDS_MS = 5000;

/** The times are in seconds. */
export interface Round {
  readonly badDataGone: number;
  readonly longestWrite: number;
  readonly command: number;
  readonly untilCommit: number;
  readonly failedLookups: number;
}

type Event = readonly [atMs: number, text: string];

/** `doomed` stops responding at the commit, and is not measured. Its sockets stay open, as if it had lost power. */
export async function measureRollback(fleet: Fleet, checkpoint: string, doomed: Host | undefined): Promise<Round> {
  const workers = fleet.workers.filter((it) => it !== doomed);
  const probes = workers.map((it) => new Probes(it));
  const untilServing = async (outcome: "bad" | "right"): Promise<number> =>
    until(`every worker serves the ${outcome} data`, () => probes.every((it) => it.isServing(outcome)), WITHIN_MS);
  try {
    await untilServing("bad");
    const fromMs = performance.now();
    const { commitMs, endedMs, lines } = await runRollback(fleet, checkpoint, doomed);
    await untilServing("right");
    await delay(AFTERWARDS_MS);
    await untilServing("right");
    const right = probes.map((it, n): Event => [it.rightSinceMs, `(${workers[n]?.name} answers correctly)`]);
    const switches = workers.flatMap((it) => switchesOf(it, fromMs));
    for (const [atMs, text] of [...lines, ...right, ...switches].sort(([a], [b]) => a - b))
      process.stderr.write(`${((atMs - fromMs) / 1000).toFixed(2).padStart(8)} s  ${text}\n`);
    return {
      badDataGone: (Math.max(...probes.map(({ rightSinceMs }) => rightSinceMs)) - commitMs) / 1000,
      longestWrite: Math.max(...probes.map((it) => it.longestWriteMs(fromMs))) / 1000,
      command: (endedMs - fromMs) / 1000,
      untilCommit: (commitMs - fromMs) / 1000,
      failedLookups: probes.reduce((sum, it) => sum + it.failedLookups(fromMs), 0),
    };
  } finally {
    await Promise.all(probes.map(async (it) => it.stop()));
  }
}

/** The commit is the moment at which the store has the new generation's record. */
async function runRollback(
  fleet: Fleet,
  checkpoint: string,
  doomed: Host | undefined,
): Promise<{ commitMs: number; endedMs: number; lines: Event[] }> {
  const store = openObjectStore(fleet.checkpoints);
  const before = await highestRecordedGeneration(store, REGION);
  const args = ["region", "rollback", "--region", REGION, "--to", checkpoint, "--keep-leased", "--yes"];
  const command = startPatina(args, fleet.env, fleet.release);
  const lines: Event[] = [];
  let commitMs: number | undefined;
  let status: number | undefined;
  while (status === undefined) {
    status = (await Promise.race([command.ended, delay(LOOK_EVERY_MS, undefined)]))?.status;
    for (const text of command.output().split("\n").slice(lines.length, -1)) lines.push([performance.now(), text]);
    if (commitMs !== undefined || (await highestRecordedGeneration(store, REGION)) === before) continue;
    commitMs = performance.now();
    doomed?.freeze();
  }
  const endedMs = performance.now();
  const isAsExpected = status === (doomed === undefined ? EXIT.ok : EXIT.unreachable);
  expectThat(isAsExpected && commitMs !== undefined, `the rollback has exited with ${status}:\n${command.output()}`);
  return { commitMs, endedMs, lines: [...lines, [commitMs, "(commit)"], [endedMs, "(the command exits)"]] };
}

/** What the agent has logged about the steps of its switch. */
function switchesOf(worker: Host, fromMs: number): Event[] {
  const switches = worker.logged(performance.timeOrigin + fromMs).filter((it) => "swapMs" in it);
  return switches.map(({ time, closeMs, swapMs, openMs }) => [
    time - performance.timeOrigin,
    `(${worker.name} has switched: ${JSON.stringify({ closeMs, swapMs, openMs })})`,
  ]);
}
