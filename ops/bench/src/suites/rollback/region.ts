/** The region that the suite rolls back: three workers, their rows, and the bad data. */
import { must } from "@patina/base";
import { UPLOAD_MS_MAX } from "@patina/checkpoint";
import { expectThat, Fleet, type Host, NO_CREDENTIALS, succeeds, until } from "@patina/testkit";
import { cpuMsOf } from "../../meters/process-tree.ts";
import { untilQuiet } from "../../meters/quiet.ts";
import { usersRegion } from "../../subjects/users-region.ts";

export const REGION = "iad";
/** The first worker owns its rows, and the bad data changes all of them. */
export const PROBED_APP = "app-0";
export const BAD_PORT = 9;
export const WITHIN_MS = 900_000;
const GOOD_PORT = 8000;
const WORKERS = 3;
const MACHINES_PER_APP = 100;

export interface Size {
  readonly rows: number;
  /** The workers take turns to load a third of this number, so each owns as many bad rows. */
  readonly reverted: number;
}

/** `release` is undefined for this checkout. Failed agents restart, because those of 0.7.0 exit for a restore. */
export async function startRegion(release: string | undefined): Promise<Fleet> {
  return Fleet.start({
    ...usersRegion(WORKERS),
    ...(release !== undefined && { release, madeBy: release }),
    restarts: true,
    settings: () => ({ ...NO_CREDENTIALS, consul: undefined, prometheus: undefined }),
  });
}

export async function fill(fleet: Fleet, size: Size): Promise<void> {
  await load(fleet, size, size.rows, GOOD_PORT);
}

/** Takes a checkpoint, writes the bad data, and waits until the agents are idle. Returns the checkpoint. */
export async function spoil(fleet: Fleet, size: Size): Promise<string> {
  const { client } = fleet.host(`${REGION}-1`);
  let id = "";
  const take = async (): Promise<void> => {
    ({ id } = await client.request<{ id: string }>("/v1/checkpoints", { method: "POST", timeoutMs: UPLOAD_MS_MAX }));
  };
  await until("a checkpoint is taken", async () => succeeds(take()), WITHIN_MS); // The agents may be taking their own.
  await load(fleet, size, size.reverted, BAD_PORT);
  await untilQuiet(() => cpuMsOf(...fleet.workers.map(({ pid }) => pid)) / WORKERS);
  return id;
}

/** Waits until every worker has settled, and throws unless it has exactly the checkpoint's rows. */
export async function checkRolledBack(fleet: Fleet, { rows }: Size): Promise<void> {
  for (const worker of fleet.workers)
    await until(`${worker.name} has settled`, async () => hasSettled(worker), WITHIN_MS);
  await fleet.untilEqual(REGION, WITHIN_MS);
  const sql = `SELECT count(*) FROM machines WHERE app GLOB 'app-*' AND address GLOB '*:${GOOD_PORT}'`;
  const found = Number((await fleet.client(`${REGION}-1`).query(sql)).rows[0]?.[0]);
  expectThat(found === rows, `the rollback has left ${found} of ${rows} rows as they were`);
}

async function hasSettled(worker: Host): Promise<boolean> {
  const { ready, restore } = await worker.readiness();
  return ready && restore === undefined;
}

async function load(fleet: Fleet, { reverted }: Size, rows: number, port: number): Promise<void> {
  const rowsPerLoad = reverted / WORKERS;
  for (let from = 0; from < rows; from += rowsPerLoad) {
    const { client, name: worker } = must(fleet.workers[(from / rowsPerLoad) % WORKERS], "a worker");
    const lines = Array.from({ length: Math.min(rowsPerLoad, rows - from) }, (_, offset) => {
      const n = from + offset;
      const address = `127.${1 + (n >> 16)}.${(n >> 8) % 256}.${n % 256}:${port}`;
      const app = `app-${Math.floor(n / MACHINES_PER_APP)}`;
      return JSON.stringify({ id: `machine-${n}`, app, worker, state: "started", address });
    });
    await client.load("machines", Buffer.from(lines.join("\n")));
  }
  await fleet.untilEqual(REGION, WITHIN_MS);
}
