/** Repairs any trouble after the measurement, and checks what the rollback has left in the replicas. */
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { messageOf } from "@patina/base";
import { type Fleet, type Host, succeeds, until } from "@patina/testkit";
import { NEAR } from "../single-faults/cases.ts";
import { sharedMs } from "../single-faults/host/order.ts";
import type { Stage } from "../single-faults/stage.ts";
import { sample } from "./agent-watch.ts";
import { type Attempt, type Series, SWITCHED_WITHIN_MS } from "./attempts.ts";
import { type Clients, WRITTEN_APP, writtenId } from "./clients.ts";
import { BAD_PORT, type Run } from "./judge.ts";
import type { TroubledRegion } from "./troubles.ts";

/** Covers an agent's longest pause between two attempts. */
const FOLLOW_WITHIN_MS = 180_000;
/** Agents save the reverted rows after their switch. */
const SALVAGED_WITHIN_MS = 60_000;

interface Played {
  readonly run: Run;
  readonly clients: Clients;
  readonly rows: number;
  readonly region: TroubledRegion | undefined;
}

export async function faultsAfter(stage: Stage, { run, clients, rows, region }: Played): Promise<string[]> {
  const { fleet, traffic, appHosts } = stage;
  const troubled = region?.troubled ?? [];
  const deploying = appHosts.filter((host) => !troubled.includes(host));
  const stuck = deploying.filter(({ name }) => (traffic.replacedMs.get(name) ?? 0) < run.commandEndedMs);
  const faults = stuck.map(({ name }) => `the deploy of ${name} has not resumed`);
  try {
    if (region !== undefined) await repair(stage, region);
  } catch (thrown) {
    return [...faults, `the repair has failed: ${messageOf(thrown)}`];
  }
  for (const { name, failures } of fleet.hosts())
    if (failures.length > 0) faults.push(`${name} has exited ${failures.length} times, last with: ${failures.at(-1)}`);
  const verified = await fleet.patina("verify", "--all", "--within", "60");
  if (verified.status !== 0) faults.push(`patina verify fails:\n${verified.stdout}${verified.stderr}`);
  const left = await count(fleet.host(`${NEAR}-1`), "app GLOB 'filler-*'");
  if (left !== rows) faults.push(`${left} of the checkpoint's ${rows} rows are left`);
  return [...faults, ...(await lostWrites(stage, run, clients))];
}

async function count({ client }: Host, condition: string): Promise<number> {
  return Number((await client.query(`SELECT count(*) FROM machines WHERE ${condition}`)).rows[0]?.[0]);
}

/** Throws unless every worker follows the restore. */
async function repair({ fleet, say }: Stage, region: TroubledRegion): Promise<void> {
  const fromMs = sharedMs();
  await region.repair();
  for (const host of fleet.hosts(NEAR))
    await until(`${host.name} follows the restore`, async () => hasFollowed(host), FOLLOW_WITHIN_MS);
  say(`every worker has the restored data, ${Math.round((sharedMs() - fromMs) / 1000)} s after the repair`);
}

async function hasFollowed(host: Host): Promise<boolean> {
  const { hasSwitched, readiness } = await sample(host, false);
  if (hasSwitched !== true || readiness?.ready !== true || readiness.restore !== undefined) return false;
  return (await count(host, `address GLOB '*:${BAD_PORT}'`).catch(() => undefined)) === 0;
}

/** Every acknowledged write must be kept or salvaged. A healthy worker must keep those after its switch. */
async function lostWrites({ fleet, say }: Stage, run: Run, clients: Clients): Promise<string[]> {
  const faults: string[] = [];
  for (const writer of clients.series.filter(({ kind }) => kind === "write")) {
    const { client } = writer;
    const acknowledged = writer.attempts.filter(({ flaw }) => flaw === undefined);
    const missing = await missingOf(fleet, { ...writer, attempts: acknowledged });
    let lost = 0;
    const areSalvaged = (): boolean => {
      const salvaged = salvagedIds(fleet);
      lost = missing.filter(({ sentMs }) => !salvaged.has(writtenId(client, sentMs))).length;
      return lost === 0;
    };
    if (!(await succeeds(until("the reverted writes are salvaged", areSalvaged, SALVAGED_WITHIN_MS))))
      faults.push(`${lost} writes that ${client} acknowledged are neither kept nor salvaged`);
    const kept = acknowledged.length - missing.length;
    say(`of the ${acknowledged.length} writes at ${client}, ${kept} are kept and ${missing.length - lost} salvaged`);
    if (run.trouble?.hosts.includes(client) === true) continue;
    const reverted = missing.filter(({ sentMs }) => sentMs > run.commitMs + SWITCHED_WITHIN_MS).length;
    if (reverted > 0) faults.push(`${client} has lost ${reverted} writes that it acknowledged after its switch`);
  }
  return faults;
}

async function missingOf(fleet: Fleet, { client, attempts }: Series): Promise<Attempt[]> {
  const { rows } = await fleet.client(client).query(`SELECT id FROM machines WHERE app = '${WRITTEN_APP}'`);
  const stored = new Set(rows.flat());
  return attempts.filter(({ sentMs }) => !stored.has(writtenId(client, sentMs)));
}

/** The writers' ids in the salvage files of all workers. */
function salvagedIds(fleet: Fleet): Set<string> {
  const texts = fleet.hosts(NEAR).flatMap(({ nodeDir }) => {
    const dir = dirname(nodeDir);
    const paths = readdirSync(dir, { recursive: true, encoding: "utf8" });
    return paths.filter((it) => /\/salvage[^/]*\.ndjson$/.test(it)).map((it) => readFileSync(join(dir, it), "utf8"));
  });
  return new Set(texts.flatMap((text) => text.match(new RegExp(`${WRITTEN_APP}-[\\w-]+`, "g")) ?? []));
}
