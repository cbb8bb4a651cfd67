/** `npm run scenarios -- rollback`: measures what a rollback costs real requests. Exits with 1 if the verdict fails. */
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { messageOf } from "@patina/base";
import { buildRelease, LAST_RELEASE, needsRealNetwork, needsRelease, runInSandbox } from "@patina/testkit";
import type { RollbackOrder } from "./play.ts";
import { POSITIONS, TROUBLE_NAMES, type TroubleOrder } from "./troubles.ts";

const SANDBOXED = fileURLToPath(new URL("./sandboxed.ts", import.meta.url));
const USAGE = `usage: npm run scenarios -- rollback [--fleet NAME] [--rows N] [--poison-leased]
                                     [--trouble NAME [--position NAME]] [--release last] [--keep]

  --fleet           three-hosts (the default) or two-regions, which First steps sets up
  --rows            adds this many machines to the region before the checkpoint (default: 1000)
  --poison-leased   also writes bad data into leased rows, and rolls back without --keep-leased
  --trouble         full-disk, old-secret or dead-host for one worker, or full-disks for all three
  --position        the troubled worker's place in the line: first (the default), second or last
  --release last    runs the last release, and does not judge the figures
  --keep            keeps the hosts' configurations and logs
`;
const OPTIONS = {
  fleet: { type: "string", default: "three-hosts" },
  rows: { type: "string", default: "1000" },
  "poison-leased": { type: "boolean", default: false },
  trouble: { type: "string" },
  position: { type: "string" },
  release: { type: "string", default: "current" },
  keep: { type: "boolean", default: false },
  help: { type: "boolean", short: "h", default: false },
} as const;

/** Returns the exit status. */
export async function runRollback(args: readonly string[]): Promise<number> {
  let parsed: ReturnType<typeof parseOrder>;
  try {
    parsed = parseOrder(args);
  } catch (thrown) {
    process.stderr.write(`${messageOf(thrown)}\n\n${USAGE}`);
    return 2;
  }
  const { order, help, keep } = parsed;
  if (help) {
    process.stdout.write(USAGE);
    return 0;
  }
  const isLast = order.release === "last";
  const needed = [needsRealNetwork("haproxy", "minio"), ...(isLast ? [needsRelease(LAST_RELEASE)] : [])];
  const missing = needed.find(({ skip }) => skip);
  if (missing !== undefined) {
    process.stderr.write(`rollback: skipped: ${missing.meta.skipReason}\n`);
    return 0;
  }
  if (keep) process.env["PATINA_KEEP"] = "1";
  // A build needs the registry, which the sandbox does not reach.
  const built: RollbackOrder = { ...order, ...(isLast && { lastRelease: buildRelease(LAST_RELEASE) }) };
  return runInSandbox(SANDBOXED, [JSON.stringify(built)], keep);
}

function parseOrder(args: readonly string[]): { order: RollbackOrder; help: boolean; keep: boolean } {
  const { values } = parseArgs({ args: [...args], options: OPTIONS });
  const { fleet, release, rows, help, keep } = values;
  if (fleet !== "three-hosts" && fleet !== "two-regions") throw new Error(`First steps has no fleet ${fleet}`);
  if (release !== "current" && release !== "last") throw new Error(`there is no release ${release}`);
  if (!/^\d+$/.test(rows)) throw new Error(`--rows needs a whole number, but got ${rows}`);
  const order = { fleet, release, rows: Number(rows), poisonsLeased: values["poison-leased"] } as const;
  if (values.trouble === undefined) {
    if (values.position !== undefined) throw new Error("--position needs --trouble");
    return { order, help, keep };
  }
  if (order.poisonsLeased) throw new Error("--trouble cannot be combined with --poison-leased");
  return { order: { ...order, trouble: parseTrouble(values.trouble, values.position) }, help, keep };
}

function parseTrouble(trouble: string, place = "first"): TroubleOrder {
  const name = TROUBLE_NAMES.find((it) => it === trouble);
  const position = POSITIONS.find((it) => it === place);
  if (name === undefined) throw new Error(`there is no trouble ${trouble}`);
  if (position === undefined) throw new Error(`the line has no position ${place}`);
  return { name, position };
}
