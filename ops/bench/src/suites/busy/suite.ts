/**
 * The slowest answers of a worker's DNS and `/endpoints` while its agent does other work: today's agent beside that of an earlier release,
 * Consul, and an echo server. The worker has 50,000 rows of 400 bytes in 5,000 apps.
 */
import { isInstalled } from "@patina/base/testing";
import { buildRelease, STRACE } from "@patina/testkit";
import type { Latencies } from "../../load/steady-questions.ts";
import { CONSUL } from "../../peers/consul.ts";
import { type Figure, figure, figureAlone, type Measured, unmeasured } from "../../report.ts";
import { percentile } from "../../rounds.ts";
import type { SuiteOptions } from "../suite.ts";
import { type Case, CASES } from "./cases.ts";
import { runConsul, runEcho } from "./others.ts";
import { runPatina } from "./patina.ts";

/** With the time of each small write. */
export type Outcome = Latencies & { readonly writes: readonly number[] };

const ROWS = { full: 50_000, quick: 4000 };
const QUICK_SECONDS = 1;
const ECHO_SECONDS = 8;

export async function busySuite({ beside, dir, isQuick, rng }: SuiteOptions): Promise<Figure[]> {
  const rows = isQuick ? ROWS.quick : ROWS.full;
  const possible = CASES.filter(({ syncMs }) => syncMs === 0 || isInstalled(STRACE));
  const cases = possible.map((it) => (isQuick ? { ...it, seconds: QUICK_SECONDS } : it));
  const echo = await runEcho(dir, isQuick ? QUICK_SECONDS : ECHO_SECONDS);
  const today = await runPatina(cases, { release: undefined, rows, rng });
  const others = new Map([[beside, await runPatina(cases, { release: buildRelease(beside), rows, rng })]]);
  if (isInstalled(CONSUL)) others.set("Consul", await runConsul(cases, dir, rows));
  const missing = [STRACE, CONSUL].filter((program) => !isInstalled(program));
  return [
    ...measuresOf("echo", echo).map((it) => figure(it)),
    ...[...today].flatMap(([it, outcome]) => figuresOf(it, outcome, others)),
    ...missing.map((program) => unmeasured(`not measured: ${program} is absent`)),
  ];
}

function figuresOf(it: Case, outcome: Outcome, others: ReadonlyMap<string, ReadonlyMap<Case, Outcome>>): Figure[] {
  const theirs = [...others].flatMap(([who, outcomes]) => {
    const other = outcomes.get(it);
    return other === undefined ? [] : measuresOf(it.name, other).map((measure) => ({ who, measure }));
  });
  return measuresOf(it.name, outcome).flatMap((own) => {
    const atMost = own.name.endsWith("DNS lost") ? 0 : own.name.endsWith("DNS p99") ? it.p99MsMax : undefined;
    const compared = theirs.filter(({ measure }) => measure.name === own.name);
    return [
      atMost === undefined ? figure(own) : figureAlone(own, { of: "value", atMost }),
      ...compared.map(({ who, measure }) =>
        figure(
          { ...measure, name: `${own.name}, ${who}` },
          own.unit === "ms" ? { versus: own, better: "less" } : undefined,
        ),
      ),
    ];
  });
}

/** Times are those of the answers that came. */
export function measuresOf(name: string, { dns, http, writes }: Outcome): Measured[] {
  const time = (what: string, all: readonly number[], share: number): Measured[] => {
    const answered = all.filter(Number.isFinite);
    return answered.length === 0
      ? []
      : [{ name: `${name}: ${what}`, unit: "ms", values: [percentile(answered, share)] }];
  };
  const lost = (what: string, all: readonly number[]): Measured[] => {
    const percent = (all.filter((ms) => ms === Infinity).length * 100) / all.length;
    return all.length === 0 ? [] : [{ name: `${name}: ${what}`, unit: "%", values: [percent] }];
  };
  return [
    ...time("DNS median", dns, 0.5),
    ...time("DNS p99", dns, 0.99),
    ...time("DNS slowest", dns, 1),
    ...lost("DNS lost", dns),
    ...time("HTTP p99", http, 0.99),
    ...lost("HTTP lost", http),
    ...time("write p99", writes, 0.99),
  ];
}
