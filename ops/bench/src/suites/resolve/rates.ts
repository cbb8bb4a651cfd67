/** Answers a second of all contenders in turns, and the processor time of an answer, which other load disturbs less. */
import { must } from "@patina/base";
import { isInstalled } from "@patina/base/testing";
import { type Answered, DNSPERF, type Load, loadDns, loadHttp, WRK } from "../../load/generators.ts";
import { cpuMsOf } from "../../meters/process-tree.ts";
import { type Figure, figure, figureAlone, type Measured, unmeasured } from "../../report.ts";
import { interleave, type RoundOptions } from "../../rounds.ts";
import type { Contender } from "./contenders.ts";

type Turn = Answered & { readonly cpuMs: number };
type Results = Readonly<Record<string, readonly Turn[]>>;

/**
 * The uncounted first round is this many times as long as the others. An agent must have served each of the thousands of
 * names once, or the counted rounds would measure a varying mixture of first and cached lookups.
 */
const WARM_UP_FACTOR = 4;

export async function rateFigures(all: readonly Contender[], load: Load, rounds: RoundOptions): Promise<Figure[]> {
  const generatorOf = ({ target }: Contender): string => ("url" in target ? WRK : DNSPERF);
  const contenders = all.filter((contender) => isInstalled(generatorOf(contender)));
  const warmUp = { ...load, durationMs: load.durationMs * WARM_UP_FACTOR };
  // A contender that needs whole rows replaces an app's snapshot, and so empties the caches that the others have filled.
  for (const contender of contenders) await turnOf(contender, warmUp);
  const turns = contenders.map(
    (contender) => [contender.name, async (round: number) => turnOf(contender, round === 0 ? warmUp : load)] as const,
  );
  const results: Results = await interleave(Object.fromEntries(turns), rounds);
  const rate = (name: string): Measured =>
    measured(results, name, "answers/s", ({ answers, seconds }) => answers / seconds);
  const time = (name: string): Measured => ({
    ...measured(results, name, "µs", ({ answers, cpuMs }) => (cpuMs * 1000) / Math.max(1, answers)),
    name: `${name}: processor time`,
  });
  const peersOf = ({ versus }: Contender): Contender["versus"] => versus.filter(([name]) => name in results);
  const rates = contenders.flatMap((contender) => {
    const compared = peersOf(contender).map(([peer, atLeast]) => {
      const goal = atLeast === undefined ? {} : { goal: { of: "ratio", atLeast } as const };
      return figure(rate(contender.name), { versus: rate(peer), better: "more", ...goal });
    });
    return compared.length > 0 ? compared : [figure(rate(contender.name))];
  });
  const times = contenders.map((contender) => {
    const peer = peersOf(contender)[0]?.[0];
    return figure(time(contender.name), peer === undefined ? undefined : { versus: time(peer), better: "less" });
  });
  const missing = [WRK, DNSPERF].filter((program) => !isInstalled(program));
  return [
    ...rates,
    ...times,
    ...failureFigures(results),
    ...missing.map((program) => unmeasured(`not measured: ${program} is absent`)),
  ];
}

async function turnOf({ target, pids }: Contender, load: Load): Promise<Turn> {
  const beforeMs = cpuMsOf(...pids);
  const answered = await ("url" in target ? loadHttp(target, load) : loadDns(target, load));
  return { ...answered, cpuMs: cpuMsOf(...pids) - beforeMs };
}

function measured(results: Results, name: string, unit: string, valueOf: (turn: Turn) => number): Measured {
  return { name, unit, values: must(results[name], `results of ${name}`).map(valueOf) };
}

/** A line for each contender that has failed. Its rate counts the other answers only. */
function failureFigures(results: Results): Figure[] {
  return Object.entries(results).flatMap(([name, turns]) => {
    const failures = turns.reduce((sum, turn) => sum + turn.failures, 0);
    const failed = { name: `${name}: failed`, unit: "requests", values: [failures] };
    return failures === 0 ? [] : [figureAlone(failed, { of: "value", atMost: 0 })];
  });
}
