/**
 * What a rollback of three running workers costs their clients, beside an earlier release. Each release runs its own
 * command, on a directory store. The two take turns by size, so that only one region runs at a time.
 */
import { buildRelease, type Fleet } from "@patina/testkit";
import { type Figure, figure, type Goal } from "../../report.ts";
import type { SuiteOptions } from "../suite.ts";
import { checkRolledBack, fill, REGION, type Size, spoil, startRegion } from "./region.ts";
import { measureRollback, type Round } from "./round.ts";

type Workload = Size & { readonly rounds: number; readonly hasGoals?: boolean };

const SIZES: Readonly<Record<string, Workload>> = {
  "100k": { rows: 100_000, reverted: 30_000, rounds: 3, hasGoals: true },
  "1m": { rows: 1_000_000, reverted: 30_000, rounds: 1 },
};
const QUICK: Workload = { rows: 3000, reverted: 900, rounds: 1 };
const HEALTH = ["healthy", "dead-host"] as const;
const RELEASES = ["today", "beside"] as const;
type Health = (typeof HEALTH)[number];

/** `--only` narrows each of the three lists that it names, and `once` leaves a single round. */
export const ROLLBACK_CASE_NAMES = [...Object.keys(SIZES), ...HEALTH, ...RELEASES, "once"];

interface Measure {
  readonly key: keyof Round;
  readonly name: string;
  readonly atMost?: Partial<Record<Health, number>>;
}

const MEASURES: readonly Measure[] = [
  { key: "badDataGone", name: "commit → the bad data is gone", atMost: { healthy: 2, "dead-host": 2 } },
  { key: "longestWrite", name: "longest wait of a write", atMost: { healthy: 2, "dead-host": 2 } },
  { key: "command", name: "the whole command", atMost: { healthy: 8 } },
  { key: "untilCommit", name: "the command until its commit" },
  { key: "failedLookups", name: "failed lookups", atMost: { healthy: 0, "dead-host": 0 } },
];

export async function rollbackSuite({ isQuick, beside, only = [] }: SuiteOptions): Promise<Figure[]> {
  const chosen = <Name extends string>(names: readonly Name[]): readonly Name[] =>
    names.some((it) => only.includes(it)) ? names.filter((it) => only.includes(it)) : names;
  const sizes = isQuick ? [QUICK] : chosen(Object.keys(SIZES)).flatMap((name) => SIZES[name] ?? []);
  const healths = chosen(HEALTH);
  const figures: Figure[] = [];
  for (const size of sizes) {
    const workload = only.includes("once") ? { ...size, rounds: 1 } : size;
    const measure = async (release: (typeof RELEASES)[number], commit?: string) =>
      chosen(RELEASES).includes(release) ? measureRelease(commit, workload, healths) : undefined;
    const [today, earlier] = [await measure("today"), await measure("beside", beside)];
    for (const health of healths) {
      const results = { today: today?.get(health), earlier: earlier?.get(health) };
      figures.push(...MEASURES.flatMap((it) => figuresOf(it, { workload, health, beside }, results)));
    }
  }
  return figures;
}

/** `commit` is undefined for this checkout. */
async function measureRelease(
  commit: string | undefined,
  workload: Workload,
  healths: readonly Health[],
): Promise<Map<Health, Round[]>> {
  const fleet = await startRegion(commit === undefined ? undefined : buildRelease(commit));
  try {
    await fill(fleet, workload);
    const results = new Map(healths.map((health) => [health, [] as Round[]]));
    for (const [health, rounds] of results) {
      while (rounds.length < workload.rounds) {
        process.stderr.write(`${commit ?? "today"}, ${titleOf(workload, health)}, round ${rounds.length + 1}\n`);
        rounds.push(await playRound(fleet, workload, health));
      }
    }
    return results;
  } finally {
    await fleet.stop();
  }
}

async function playRound(fleet: Fleet, size: Size, health: Health): Promise<Round> {
  const doomed = health === "dead-host" ? fleet.host(`${REGION}-3`) : undefined;
  const round = await measureRollback(fleet, await spoil(fleet, size), doomed);
  await doomed?.kill();
  doomed?.launch();
  await checkRolledBack(fleet, size);
  return round;
}

function titleOf({ rows }: Size, health: Health): string {
  return `${rows.toLocaleString("en-US")} rows${health === "dead-host" ? ", a dead host" : ""}`;
}

function figuresOf(
  { key, name, atMost }: Measure,
  { workload, health, beside }: { readonly workload: Workload; readonly health: Health; readonly beside: string },
  results: Readonly<Record<"today" | "earlier", readonly Round[] | undefined>>,
): Figure[] {
  const isTime = key !== "failedLookups";
  const measured = (title: string, rounds: readonly Round[] | undefined) =>
    rounds && { name: title, unit: isTime ? "s" : "lookups", values: rounds.map((it) => it[key]) };
  const title = `${titleOf(workload, health)}: ${name}`;
  const today = measured(title, results.today);
  const versus = measured(`${title}, ${beside}`, results.earlier);
  const limit = workload.hasGoals === true ? atMost?.[health] : undefined;
  const goal: Goal | null = limit === undefined ? null : { of: "value", atMost: limit };
  const comparison = isTime && versus !== undefined ? ({ versus, better: "less" } as const) : undefined;
  return [...(today ? [{ ...figure(today, comparison), goal }] : []), ...(versus ? [figure(versus)] : [])];
}
