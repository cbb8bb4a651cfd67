/** `npm run scenarios -- single-faults`: measures what each single fault costs real requests. Exits with 1 if the verdict fails. */
import { accessSync, constants, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { messageOf } from "@patina/base";
import { buildRelease, hasRelease, LAST_RELEASE, needsRealNetwork, runInSandbox, STRACE } from "@patina/testkit";
import { type Case, TITLES } from "./cases.ts";
import { type Run, verdictOf } from "./judge.ts";
import { FLEETS, LAYOUTS } from "./layouts.ts";
import type { TableOrder } from "./play.ts";
import { markdownOf } from "./table.ts";

const SANDBOXED = fileURLToPath(new URL("./sandboxed.ts", import.meta.url));
const RELEASES = ["current", "last", "mixed"] as const;
const USAGE = `usage: npm run scenarios -- single-faults [--fleet NAME] [--only NAME,…] [--list]
                                          [--release last|mixed] [-o json] [--out FILE] [--keep]

  --fleet     three-hosts or two-regions, which First steps sets up, or ten-hosts (the default)
  --only      plays these cases; --list prints their names
  --release   last: everything is of the last release, and the cells are not judged
              mixed: every second host runs the last release's agent and registrar
  -o json     prints the raw results instead of the tables
  --out       writes the raw results to FILE after each case
  --keep      keeps the hosts' configurations and logs
`;
const OPTIONS = {
  fleet: { type: "string", default: "ten-hosts" },
  only: { type: "string" },
  list: { type: "boolean", default: false },
  release: { type: "string", default: "current" },
  output: { type: "string", short: "o", default: "text" },
  out: { type: "string" },
  keep: { type: "boolean", default: false },
  help: { type: "boolean", short: "h", default: false },
} as const;

type Order = ReturnType<typeof parseOrder>;

/** Returns the exit status. */
export async function runSingleFaults(args: readonly string[]): Promise<number> {
  let order: Order;
  try {
    order = parseOrder(args);
  } catch (thrown) {
    process.stderr.write(`${messageOf(thrown)}\n\n${USAGE}`);
    return 2;
  }
  if (!order.help && !order.list) return play(order);
  process.stdout.write(order.help ? USAGE : order.cases.map(describe).join(""));
  return 0;
}

function parseOrder(args: readonly string[]) {
  const { values } = parseArgs({ args: [...args], options: OPTIONS });
  const release = RELEASES.find((it) => it === values.release);
  if (release === undefined) throw new Error(`there is no release ${values.release}`);
  if (!["text", "json"].includes(values.output)) throw new Error(`there is no output format ${values.output}`);
  const fleet = FLEETS.find((it) => it === values.fleet);
  if (fleet === undefined) throw new Error(`there is no fleet ${values.fleet}`);
  const known = LAYOUTS[fleet].cases;
  const only = values.only?.split(",");
  const unknown = only?.find((name) => !known.some((it) => it.name === name));
  if (unknown !== undefined) throw new Error(`there is no case ${unknown} for the fleet ${fleet}`);
  const cases = known.filter(({ name }) => only?.includes(name) ?? true);
  // A file that cannot be written should not end the run after its first case.
  if (values.out !== undefined) accessSync(dirname(resolve(values.out)), constants.W_OK);
  return { ...values, fleet, release, cases };
}

function describe({ name, fault, targets }: Case): string {
  return `${name.padEnd(20)} ${TITLES[fault]}${targets.length === 0 ? "" : ` (${targets.join(", ")})`}\n`;
}

function skip(what: string, reason: string): void {
  process.stderr.write(`${what}: skipped: ${reason}\n`);
}

/** The chosen cases that can be played here. Names those that cannot. */
function playable({ cases, release }: Order): string[] {
  const noHistory = hasRelease(LAST_RELEASE) ? undefined : `this copy of the source lacks the commit ${LAST_RELEASE}`;
  const missing = needsRealNetwork("haproxy", "ss", STRACE).meta.skipReason;
  const reason = missing ?? (release === "current" ? undefined : noHistory);
  if (reason !== undefined) {
    skip("single-faults", reason);
    return [];
  }
  const names = cases.map(({ name }) => name);
  const noUpgrade = release === "last" ? "the fleet stays on the last release" : noHistory;
  if (noUpgrade === undefined || !names.includes("upgrade")) return names;
  skip("upgrade", noUpgrade);
  return names.filter((name) => name !== "upgrade");
}

async function play(order: Order): Promise<number> {
  const { fleet, release, keep } = order;
  const chosen = playable(order);
  if (chosen.length === 0) return 0;
  if (keep) process.env["PATINA_KEEP"] = "1";
  const dir = mkdtempSync(join(tmpdir(), "patina-results-"));
  try {
    const out = join(dir, "results.json");
    const files = [out, ...(order.out === undefined ? [] : [resolve(order.out)])];
    const empty: Run = { fleet, release, chosen, results: [], cores: availableParallelism(), oldHosts: [] };
    writeFileSync(out, JSON.stringify(empty));
    // A build needs the registry, which the sandbox does not reach.
    const needsLast = release !== "current" || chosen.includes("upgrade");
    const table: TableOrder = {
      fleet,
      release,
      chosen,
      files,
      ...(needsLast && { lastRelease: buildRelease(LAST_RELEASE) }),
    };
    const status = await runInSandbox(SANDBOXED, [JSON.stringify(table)], keep);
    const json = readFileSync(out, "utf8");
    const run = JSON.parse(json) as Run;
    process.stdout.write(order.output === "json" ? json : `\n${markdownOf(run)}\n`);
    const problems = verdictOf(run);
    for (const problem of problems) process.stderr.write(`FAILED: single-faults: ${problem}\n`);
    return status || (problems.length === 0 ? 0 : 1);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}
