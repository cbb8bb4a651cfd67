/** A large region publishes and audits over a slow link. */
import { join } from "node:path";
import { API } from "@patina/contract";
import { Database } from "@patina/sqlite";
import { type Agent, PoorLink, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

const APPS = 250_000;
/** The rest is published before the link slows down, which saves five minutes. */
const PUBLISHED_SLOWLY = 10_000;
const APPS_PER_LOAD = 5000;
const AUDIT_WITHIN_MS = 60_000;
/** These list all machines, and take no more than 200,000. */
const NO_CATALOG = { consul: undefined, prometheus: undefined };

type Router = Agent & { readonly nodeDir: string };

async function addApps(worker: Agent, from: number, end: number): Promise<void> {
  for (let first = from; first < end; first += APPS_PER_LOAD) {
    const lines = Array.from({ length: Math.min(APPS_PER_LOAD, end - first) }, (_, i) => {
      return `${JSON.stringify({ id: `m${first + i}`, app: `app-${first + i}`, state: "started" })}\n`;
    });
    await worker.client.load("machines", Buffer.from(lines.join("")));
  }
}

async function untilIndexed(router: Agent, apps: number): Promise<void> {
  const total = async () =>
    (await router.client.call(API.listIndexedApps, { query: { limit: 1 } }).catch(() => undefined))?.total;
  await until(`the index has ${apps} apps`, async () => (await total()) === apps, 300_000);
}

/** Loses one row, changes another, and adds a third, while the router is stopped. */
async function damage(router: Router): Promise<void> {
  await router.stop();
  const db = new Database(join(router.nodeDir, "state.db"));
  db.exec(`UPDATE _patina_rows_placements SET app = 'ghost', _patina_hlc = 1 WHERE app = 'app-1';
    UPDATE _patina_rows_placements SET class = 'standby' WHERE app = 'app-2'`);
  db.close();
  await router.start();
}

/** Reads the table, since a question about an app would make the router report the damage. */
async function isRepaired({ client }: Agent): Promise<boolean> {
  const { rows } = await client.query(
    "SELECT app, class FROM placements WHERE app IN ('app-1', 'app-2', 'ghost') ORDER BY app",
  );
  return rows.join() === "app-1,serving,app-2,serving";
}

test(
  "250,000 apps over a link of 150 ms and 80 kB/s: each audit finishes, and a damaged row is repaired within two",
  { timeout: 900_000 },
  async () => {
    const fleet = await startQuietFleet({ global: 0, iad: 0 }, NO_CATALOG);
    onTestFinished(async () => fleet.stop());
    const router = await fleet.add("global");
    const link = await PoorLink.to(router.api);
    onTestFinished(() => link.close());
    await router.restart({ "api.advertise": link.endpoint });
    const worker = await fleet.add("iad", { settings: { "global.apis": [link.endpoint], history: undefined } });
    const border = async () => worker.client.call(API.getBorder);
    const audits = async () => (await border()).audits ?? 0;
    const untilAudits = async (count: number) =>
      until(`audit ${count} has finished`, async () => (await audits()) >= count, 3 * AUDIT_WITHIN_MS);
    await addApps(worker, 0, APPS - PUBLISHED_SLOWLY);
    await untilIndexed(router, APPS - PUBLISHED_SLOWLY);

    Object.assign(link, { bitsPerSecond: 8 * 80_000, roundTripMs: 150 });
    const slowSinceMs = Date.now();
    const { unanswered } = await border();
    await addApps(worker, APPS - PUBLISHED_SLOWLY, APPS);
    await untilIndexed(router, APPS);
    // The first audit reads rows for longer than the interval, so the second follows it without a pause to measure in.
    await untilAudits((await audits()) + 2);
    for (let i = 0; i < 3; i++) {
      const before = link.bytes;
      await untilAudits((await audits()) + 1);
      // With the heartbeats, TLS, and all else that the worker and its router exchange.
      expect(link.bytes - before).toBeGreaterThan(30_000);
      expect(link.bytes - before).toBeLessThanOrEqual(64_000);
    }
    expect(worker.logged(slowSinceMs).filter(({ msg }) => /audited|not arrive|not be published/.test(msg))).toEqual([]);
    expect(await border()).toMatchObject({ unanswered, waiting: 0 });

    const [before, bytesBefore] = [await audits(), link.bytes];
    await damage(router);
    await until("the rows are repaired", async () => isRepaired(router), 2 * AUDIT_WITHIN_MS);
    expect((await audits()) - before).toBeLessThanOrEqual(2);
    expect(link.bytes - bytesBefore).toBeLessThan(200_000);
  },
);
