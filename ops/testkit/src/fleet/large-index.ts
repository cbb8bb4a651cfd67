/**
 * Fills the index of a stopped router with millions of apps in 40 regions, whose agents do not answer. The rows are written around the
 * engine, which is ten times as fast. So they are in no digest, and the router must have no peer.
 */
import { open } from "node:fs/promises";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { hash32, hlcFromMs } from "@patina/base";
import { Database } from "@patina/sqlite";
import type { Host } from "./host.ts";

const REGIONS = 40;
const APPS_PER_TURN = 100_000;
const SYLLABLES = "ba ce di fo gu ha je ki lo mu na pe ri so tu va".split(" ");
const WORDS = Array.from({ length: 256 }, (_, i) => [i, i >> 4, i * 7].map((n) => SYLLABLES[n % 16]).join(""));

export interface FilledApp {
  /** Two words and a number, of about 19 characters, as platforms generate them. The order of names is not that of the rows. */
  readonly app: string;
  /** In the order of regions. Every second app has two. */
  readonly regions: readonly { readonly region: string; readonly class: "serving" | "standby" }[];
}

export function filledApp(number: number): FilledApp {
  const hash = hash32(String(number));
  const first = (hash >>> 16) % REGIONS;
  const serving = { region: regionName(first), class: "serving" } as const;
  const standby = { region: regionName((first + 7) % REGIONS), class: "standby" } as const;
  const both = serving.region < standby.region ? [serving, standby] : [standby, serving];
  const app = `${WORDS[hash % 256]}-${WORDS[(hash >>> 8) % 256]}-${number.toString(36)}`;
  return { app, regions: number % 2 === 0 ? [serving] : both };
}

export async function fillIndex({ nodeDir }: Host, apps: number): Promise<void> {
  const db = new Database(join(nodeDir, "state.db"));
  db.exec("PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF; PRAGMA cache_size = -1000000; BEGIN");
  const clock = "_patina_epoch, _patina_hlc, _patina_origin, _patina_version";
  const stamp = "1, ?, (SELECT min(idx) FROM _patina_origins), 1";
  const addRow = db.prepare(
    `INSERT INTO _patina_rows_placements (app, region, class, ${clock}) VALUES (?, ?, ?, ${stamp})`,
  );
  const nowMs = Date.now();
  for (let number = 0; number < apps; number++) {
    if (number % APPS_PER_TURN === 0) await setImmediate();
    const { app, regions } = filledApp(number);
    for (const row of regions) addRow.run(app, row.region, row.class, hlcFromMs(nowMs - number));
  }
  const addRegions = `INSERT INTO _patina_rows_regions (region, heartbeat_ms, apps, ${clock})
    SELECT region, ${nowMs}, count(*), ${stamp} FROM _patina_rows_placements WHERE region LIKE 'filled-%' GROUP BY region`;
  db.prepare(addRegions).run(hlcFromMs(nowMs));
  db.exec("COMMIT; PRAGMA journal_mode = WAL");
  db.close();
  // Otherwise the kernel writes the file back while the router starts, and holds up the router's own writes.
  const file = await open(join(nodeDir, "state.db"));
  await file.sync();
  await file.close();
}

function regionName(number: number): string {
  return `filled-${number}`;
}
