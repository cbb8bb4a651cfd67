/** How soon DNS, a watch and xDS avoid a host that has lost its power, beside Consul on the same hosts. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { must } from "@patina/base";
import { isInstalled } from "@patina/base/testing";
import { expectThat, runInSandbox, whyNoRealNetwork } from "@patina/testkit";
import { CONSUL } from "../../peers/consul.ts";
import { type Figure, figure, type Goal, type Measured, unmeasured } from "../../report.ts";
import type { Suite } from "../suite.ts";
import { REQUESTS_PER_SECOND } from "./client.ts";
import type { Cut } from "./site.ts";
import type { Source } from "./sources.ts";

const POWER_CUTS = fileURLToPath(new URL("./power-cuts.child.ts", import.meta.url));
const FULL = { sizes: [3, 10], cuts: 7 };
const QUICK = { sizes: [3], cuts: 1 };
const THIRD_OF_CONSUL: Goal = { of: "ratio", atLeast: 3 };
const TWO_SECONDS: Goal = { of: "value", atMost: 2 };

const TITLES: Readonly<Record<Source, string>> = {
  dns: "DNS",
  watch: "a watch",
  xds: "xDS",
  consulDns: "Consul's DNS",
  consulQuery: "Consul's blocking query",
};

/** Each of Patina's sources, with the one that does its job in Consul. */
const PAIRS = [
  ["dns", "consulDns"],
  ["watch", "consulQuery"],
  ["xds", "consulQuery"],
] as const;

export const failoverSuite: Suite = async ({ isQuick, dir, rng }) => {
  if (whyNoRealNetwork() !== undefined) return [unmeasured("network namespaces or their tools: absent")];
  const { sizes, cuts } = isQuick ? QUICK : FULL;
  const hasConsul = isInstalled(CONSUL);
  const figures: Figure[] = [];
  for (const size of sizes) {
    const file = join(dir, `cuts-${size}.json`);
    const status = await runInSandbox(POWER_CUTS, [file, ...[size, cuts, rng.u32()].map(String)], false);
    expectThat(status === 0, `the measurement with ${size} hosts has failed`);
    figures.push(...figuresOf(size, JSON.parse(readFileSync(file, "utf8")) as Cut[], hasConsul));
  }
  return hasConsul ? figures : [...figures, unmeasured(`${CONSUL}: absent`)];
};

function figuresOf(size: number, cuts: readonly Cut[], hasConsul: boolean): Figure[] {
  const valuesOf = (key: keyof Cut, source: Source): number[] => cuts.map((cut) => must(cut[key][source], source));
  const time = (source: Source): Measured => ({
    name: `${size} hosts: ${TITLES[source]} avoids the host`,
    unit: "s",
    values: valuesOf("seconds", source),
  });
  const worstTime = (source: Source): Measured => ({
    name: `${size} hosts: ${TITLES[source]}, worst cut`,
    unit: "s",
    values: [Math.max(...valuesOf("seconds", source))],
  });
  const failures = (source: Source): Measured => ({
    name: `${size} hosts: failed requests with ${TITLES[source]}`,
    unit: `per cut, at ${REQUESTS_PER_SECOND}/s`,
    values: valuesOf("failedRequests", source),
  });
  const compared = (measure: typeof time, pairs: readonly (readonly [Source, Source])[], goal?: Goal): Figure[] => {
    if (!hasConsul) return pairs.map(([ours]) => ({ ...figure(measure(ours)), ...(goal?.of === "value" && { goal }) }));
    return [
      ...[...new Set(pairs.map(([, theirs]) => theirs))].map((theirs) => figure(measure(theirs))),
      ...pairs.map(([ours, theirs]) =>
        figure(measure(ours), { versus: measure(theirs), better: "less", ...(goal && { goal }) }),
      ),
    ];
  };
  return [
    ...compared(time, PAIRS, THIRD_OF_CONSUL),
    ...compared(worstTime, PAIRS, TWO_SECONDS),
    ...compared(failures, [["watch", "consulQuery"]]),
  ];
}
