/** `npm run scenarios -- rollback`: measures what a rollback costs real requests. Exits with 1 if the verdict fails. */
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { messageOf } from "@patina/base";
import { needsRealNetwork, runInSandbox } from "@patina/testkit";
import { ROLLBACK_FLEETS, type RollbackOrder } from "./play.ts";
import { TROUBLE_NAMES } from "./troubles.ts";

const SANDBOXED = fileURLToPath(new URL("./sandboxed.ts", import.meta.url));
const USAGE = `usage: npm run scenarios -- rollback [--fleet NAME] [--rows N] [--poison-leased] [--trouble NAME] [--keep]

  --fleet           three-hosts (the default) or two-regions, which First steps sets up, or one-host
  --rows            adds this many machines to the region before the checkpoint (default: 1000)
  --poison-leased   also writes bad data into leased rows, and rolls back with --no-keep-leased
  --trouble         dead-host, frozen-host, full-disk or old-secret for one worker of three,
                    or full-disks or failed-reopening for all of them
  --keep            keeps the hosts' configurations and logs
`;
const OPTIONS = {
  fleet: { type: "string", default: "three-hosts" },
  rows: { type: "string", default: "1000" },
  "poison-leased": { type: "boolean", default: false },
  trouble: { type: "string" },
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
  const { skip, meta } = needsRealNetwork("haproxy", "minio");
  if (skip) {
    process.stderr.write(`rollback: skipped: ${meta.skipReason}\n`);
    return 0;
  }
  if (keep) process.env["PATINA_KEEP"] = "1";
  return runInSandbox(SANDBOXED, [JSON.stringify(order)], keep);
}

function parseOrder(args: readonly string[]): { order: RollbackOrder; help: boolean; keep: boolean } {
  const { values } = parseArgs({ args: [...args], options: OPTIONS });
  const { rows, help, keep } = values;
  const fleet = ROLLBACK_FLEETS.find((it) => it === values.fleet);
  if (fleet === undefined) throw new Error(`there is no fleet ${values.fleet}`);
  if (!/^\d+$/.test(rows)) throw new Error(`--rows needs a whole number, but got ${rows}`);
  const order = { fleet, rows: Number(rows), poisonsLeased: values["poison-leased"] };
  if (values.trouble === undefined) return { order, help, keep };
  const trouble = TROUBLE_NAMES.find((it) => it === values.trouble);
  if (trouble === undefined) throw new Error(`there is no trouble ${values.trouble}`);
  if (order.poisonsLeased) throw new Error("--trouble cannot be combined with --poison-leased");
  if (fleet === "one-host") throw new Error("--trouble needs a region of three hosts");
  return { order: { ...order, trouble }, help, keep };
}
