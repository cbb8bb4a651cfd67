/**
 * `npm run bench -- [SUITE...] [--quick] [-o json]` measures Patina beside other systems and the limits of the machine, all in
 * the same run. A missed goal is printed, but does not fail the run.
 */
import { parseArgs } from "node:util";
import { messageOf, Rng } from "@patina/base";
import { newSeed } from "@patina/system";
import { commitNamed, LAST_RELEASE } from "@patina/testkit";
import { jsonLine, table } from "./report.ts";
import { removeScratch, withScratch } from "./scratch.ts";
import { busySuite } from "./suites/busy/suite.ts";
import { checkpointLargeSuite } from "./suites/checkpoint-large.ts";
import { mergeSuite } from "./suites/merge.ts";
import { openingSuite } from "./suites/opening.ts";
import { disruptionsSuite } from "./suites/disruptions.ts";
import { DNS_CASE_NAMES, dnsSuite } from "./suites/dns/suite.ts";
import { drainSuite } from "./suites/drain.ts";
import { failoverSuite } from "./suites/failover/suite.ts";
import { growthSuite } from "./suites/growth.ts";
import { gossipSuite } from "./suites/gossip/suite.ts";
import { liveSuite } from "./suites/live/suite.ts";
import { deploySuite } from "./suites/resolve/deploy.ts";
import { viewMemorySuite } from "./suites/resolve/memory.ts";
import { resolveSuite } from "./suites/resolve/suite.ts";
import { registrarSuite } from "./suites/registrar.ts";
import { restoreSuite } from "./suites/restore.ts";
import { ROLLBACK_CASE_NAMES, rollbackSuite } from "./suites/rollback/suite.ts";
import { scaleParts, scaleSuite } from "./suites/scale/suite.ts";
import { acrossTiers } from "./suites/across-tiers.ts";
import { largeMapSuite } from "./suites/large-map.ts";
import { storeSuite } from "./suites/store/suite.ts";
import type { Suite } from "./suites/suite.ts";
import { hurtAppsSuite } from "./suites/hurt-apps.ts";
import { toolsSuite } from "./suites/tools.ts";
import { besideReleaseSuite } from "./suites/beside-release.ts";
import { latencyBesideSuite } from "./suites/beside-release-latency.ts";
import { localAppsSuite } from "./suites/resolve/local-apps.ts";
import { storeBillSuite } from "./suites/store-bill.ts";
import { xdsSuite } from "./suites/xds/suite.ts";

const SUITES: ReadonlyMap<string, Suite> = new Map([
  ["store", storeSuite],
  ["gossip", gossipSuite],
  ["live", liveSuite],
  ["router", acrossTiers],
  ["large-map", largeMapSuite],
  ["resolve", resolveSuite],
  ["busy", busySuite],
  ["dns", dnsSuite],
  ["deploy", deploySuite],
  ["view-memory", viewMemorySuite],
  ["checkpoint-large", checkpointLargeSuite],
  ["store-bill", storeBillSuite],
  ["beside-release", besideReleaseSuite],
  ["beside-release-latency", latencyBesideSuite],
  ["local-apps", localAppsSuite],
  ["restore", restoreSuite],
  ["rollback", rollbackSuite],
  ["tools", toolsSuite],
  ["drain", drainSuite],
  ["failover", failoverSuite],
  ["hurt-apps", hurtAppsSuite],
  ["registrar", registrarSuite],
  ["xds", xdsSuite],
  ["growth", growthSuite],
  ["merge", mergeSuite],
  ["opening", openingSuite],
  ["disruptions", disruptionsSuite],
  ["scale", scaleSuite],
  ...scaleParts,
]);
/** These take minutes, so they run only when named. */
const ONLY_WHEN_NAMED = [
  "resolve",
  "busy",
  "dns",
  "deploy",
  "view-memory",
  "large-map",
  "checkpoint-large",
  "store-bill",
  "beside-release",
  "beside-release-latency",
  "local-apps",
  "restore",
  "rollback",
  "merge",
  "tools",
  "drain",
  "failover",
  "hurt-apps",
  "registrar",
  "xds",
  "growth",
  "disruptions",
  "scale",
  ...scaleParts.keys(),
];
/** The suites that `--only` can narrow. */
const CASE_NAMES: ReadonlyMap<string, readonly string[]> = new Map([
  ["dns", DNS_CASE_NAMES],
  ["rollback", ROLLBACK_CASE_NAMES],
]);

const USAGE = `usage: npm run bench -- [SUITE...] [--quick] [--beside COMMIT] [--only CASE,…] [-o table|json]

  SUITE     ${[...SUITES.keys()].join(", ")}; when none is named, all but ${ONLY_WHEN_NAMED.join(", ")}
  --quick   small and short: to see that it runs, not to quote from
  --beside  the commit that beside-release, busy, dns, local-apps and rollback compare with; by default the last release, ${LAST_RELEASE}
  --only    some cases of dns: ${DNS_CASE_NAMES.join(", ")}
            or of rollback, as in 100k,healthy,today: ${ROLLBACK_CASE_NAMES.join(", ")}
  -o json   a line of JSON for each figure

Every figure is a median over rounds, beside its peer measured in the same rounds; a ratio says how many times as good
as the peer it is. TMPDIR names the disk that is measured.
`;

interface Order {
  readonly suites: readonly string[];
  readonly isQuick: boolean;
  readonly beside: string;
  readonly only: readonly string[] | undefined;
  readonly isJson: boolean;
  readonly isHelp: boolean;
}

/** Throws for invalid arguments. */
function parseOrder(args: readonly string[]): Order {
  const { values, positionals } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: {
      quick: { type: "boolean", default: false },
      beside: { type: "string" },
      only: { type: "string" },
      output: { type: "string", short: "o", default: "table" },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  const unknown = positionals.find((name) => !SUITES.has(name));
  if (unknown !== undefined) throw new Error(`there is no suite ${unknown}`);
  if (values.output !== "table" && values.output !== "json") throw new Error(`there is no output ${values.output}`);
  const only = values.only?.split(",");
  if (only !== undefined) assertCasesExist(only, positionals);
  const beside = values.beside === undefined ? LAST_RELEASE : commitNamed(values.beside);
  const suites =
    positionals.length > 0
      ? [...new Set(positionals)]
      : [...SUITES.keys()].filter((name) => !ONLY_WHEN_NAMED.includes(name));
  return { suites, isQuick: values.quick, beside, only, isJson: values.output === "json", isHelp: values.help };
}

function assertCasesExist(only: readonly string[], suites: readonly string[]): void {
  const narrowed = [...CASE_NAMES].filter(([suite]) => suites.includes(suite));
  if (narrowed.length === 0) throw new Error(`--only applies to the suites ${[...CASE_NAMES.keys()].join(" and ")}`);
  for (const [suite, names] of narrowed) {
    const unknown = only.find((name) => !names.includes(name));
    if (unknown !== undefined) throw new Error(`${suite} has no case ${unknown}`);
  }
}

async function run({ suites, isQuick, beside, only, isJson }: Order): Promise<void> {
  if (!isJson) process.stdout.write(`Node.js ${process.versions.node}\n\n`);
  for (const name of suites) {
    const suite = SUITES.get(name);
    if (suite === undefined) continue;
    if (process.stderr.isTTY) process.stderr.write(`measuring ${name}…\r`);
    const figures = await withScratch((dir) => suite({ isQuick, beside, only, dir, rng: new Rng(newSeed()) }));
    if (isJson) for (const each of figures) process.stdout.write(`${jsonLine(name, each)}\n`);
    else process.stdout.write(`${table(name, figures)}\n`);
  }
}

async function main(): Promise<number> {
  let order: Order;
  try {
    order = parseOrder(process.argv.slice(2));
  } catch (thrown) {
    process.stderr.write(`${messageOf(thrown)}\n\n${USAGE}`);
    return 2;
  }
  if (order.isHelp) {
    process.stdout.write(USAGE);
    return 0;
  }
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => process.exit(130));
  process.on("exit", removeScratch);
  try {
    await withScratch(async (dir) => {
      process.env["TMPDIR"] = dir; // So Ctrl-C also removes the files of fleets.
      await run(order);
    });
    return 0;
  } catch (thrown) {
    process.stderr.write(
      `the run failed: ${thrown instanceof Error ? (thrown.stack ?? thrown.message) : String(thrown)}\n`,
    );
    return 1;
  }
}

process.exitCode = await main();
