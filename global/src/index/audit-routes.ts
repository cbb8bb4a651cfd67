/**
 * The routes with which a region's publisher audits its rows in the global index, which lists the regions of each app.
 * A region's apps are divided into "parts" by a hash of their names. The publisher fetches a checksum for each part,
 * and then reads only the parts that differ from its own data; a third route lists all rows. A "withdrawn" row is the
 * tombstone of an app that has left the region.
 */
import { serve } from "@patina/api";
import { API, type GivenAnswer } from "@patina/contract";
import type { Rib, StoredPlacement } from "@patina/placement";
import { Slices } from "@patina/system";
import type { Context, Hono } from "hono";
import type { Reloads } from "./reloads.js";
import type { IndexRows, WithdrawnRow } from "./index-rows.js";
import { INDEX } from "../tier.js";
import { parseCursor, parsePartCount, parseWantedParts } from "./audit-params.js";

export interface AuditParts {
  /** The index as it is stored in the database. */
  readonly index: IndexRows;
  /** The index in memory, which supplies the checksums and each region's number of apps. */
  readonly rib: Rib;
  readonly reloads: Pick<Reloads, "assertLoaded">;
}

type IndexPage = GivenAnswer<typeof API.listPlacements>;

/** The lowest rowid that fits into a cursor, which has at most 18 digits. */
const BEFORE_ALL_ROWS = 1n - 10n ** 18n;

export function addAuditRoutes(app: Hono, { index, rib, reloads }: AuditParts): void {
  serve(app, API.sumPlacements, (c) => {
    const region = c.req.query("region") ?? "";
    const count = parsePartCount(c);
    reloads.assertLoaded();
    return { rows: rib.fib.appsIn(region), sums: rib.sumsOf(region, count) };
  });
  serve(app, API.listPlacementParts, async (c) => partsPage(c, index));
  serve(app, API.listPlacements, async (c) => placementsPage(c, index));
}

/**
 * Reads one page of the wanted parts. Withdrawn rows come first, so that an app which is published again meanwhile
 * still appears among the live rows.
 */
async function partsPage(c: Context, index: IndexRows): Promise<IndexPage> {
  const slices = new Slices();
  const region = c.req.query("region") ?? "";
  const isWanted = parseWantedParts(c);
  const { app: afterApp, row: afterRowid } = parseCursor(c);
  const { scannedPerStep, scannedPerPageMax, partBytesPerPage } = INDEX;
  const page = { withdrawn: [] as ReturnType<typeof withdrawnRowJson>[], rows: [] as ReturnType<typeof liveRowJson>[] };
  let bytes = 0;
  let scanned = 0;
  // Counts one scanned row, and its bytes if it is sent. Returns true if the page must end here.
  const countRowAndCheckFull = (sent?: object): boolean => {
    if (sent !== undefined) bytes += Buffer.byteLength(JSON.stringify(sent));
    return bytes >= partBytesPerPage || ++scanned >= scannedPerPageMax;
  };
  // A cursor with a rowid means that all withdrawn rows have been sent.
  const withdrawnBatches = afterRowid === undefined ? index.withdrawn(region, scannedPerStep, afterApp) : [];
  for (const batch of withdrawnBatches) {
    for (const each of batch) {
      const sent = isWanted(each.app) ? withdrawnRowJson(each) : undefined;
      if (sent !== undefined) page.withdrawn.push(sent);
      if (countRowAndCheckFull(sent)) return { ...page, next: `withdrawn:${each.app}` };
    }
    await slices.next();
  }

  let after = afterRowid === undefined ? BEFORE_ALL_ROWS : BigInt(afterRowid);
  for (;;) {
    const names = index.namesOf(region, after, scannedPerStep);
    for (const [rowid, name] of names) {
      const sent = isWanted(name) ? liveRowJson(index.placementAt(rowid)) : undefined;
      if (sent !== undefined) page.rows.push(sent);
      if (countRowAndCheckFull(sent)) return { ...page, next: `row:${rowid}` };
      after = rowid;
    }
    if (names.length < scannedPerStep) return { ...page, next: null };
    await slices.next();
  }
}

async function placementsPage(c: Context, index: IndexRows): Promise<IndexPage> {
  const region = c.req.query("region") ?? "";
  const after = c.req.query("after");
  // Withdrawn rows are not paged here, and all come with the first page.
  const isWithdrawnAsked = c.req.query("withdrawn") === "true" && after === undefined;
  const withdrawn = isWithdrawnAsked ? await allWithdrawn(index, region) : undefined;
  const rows = (await index.placementsOf(region, after, INDEX.rowsPerPageMax)).map(liveRowJson);
  const next = rows.length < INDEX.rowsPerPageMax ? null : (rows.at(-1)?.app ?? null);
  return { rows, withdrawn, next };
}

/**
 * Reads all withdrawn rows. It yields between batches, because there may be a day's worth of them, and lookups must not
 * be blocked.
 */
async function allWithdrawn(index: IndexRows, region: string): Promise<IndexPage["withdrawn"]> {
  const slices = new Slices();
  const withdrawn = [];
  for (const batch of index.withdrawn(region, INDEX.rowsPerPageMax)) {
    withdrawn.push(...batch.map(withdrawnRowJson));
    await slices.next();
  }
  return withdrawn;
}

function liveRowJson({ app, class: cls, epoch, hlc }: StoredPlacement): IndexPage["rows"][number] {
  return { app: String(app), class: String(cls), generation: Number(epoch), high_water: String(hlc) };
}

function withdrawnRowJson({ app, epoch, hlc }: WithdrawnRow): NonNullable<IndexPage["withdrawn"]>[number] {
  return { app, generation: Number(epoch), high_water: String(hlc) };
}
