/**
 * Lets a region check that the routers' index lists its apps correctly, without downloading every row. The region's
 * apps are hashed by name into buckets, which the API calls "parts". For example, `iad` fetches the checksums of 8
 * parts, finds that only part 5 differs from its own data, and reads that part. A third route lists all rows.
 *
 * A live row, or "placement", says that an app runs in the region. A "withdrawn" row is the tombstone of an app that
 * has left. Both carry the region's `generation`, which rises when the region is restored, and `high_water`, the latest
 * timestamp of the app's data. The database stores these two as `epoch` and `hlc`.
 */
import { serve } from "@patina/api";
import { API, type GivenAnswer } from "@patina/contract";
import type { MemoryIndex, StoredPlacement } from "@patina/router";
import { Slices } from "@patina/system";
import type { Context, Hono } from "hono";
import { INDEX } from "../tier.ts";
import { parseCursor, parsePartCount, parseWantedParts } from "./audit-params.ts";
import type { IndexRows, WithdrawnRow } from "./index-rows.ts";
import type { IndexLoader } from "./index-loader.ts";

export interface AuditParts {
  /** The index as it is stored in the database. */
  readonly index: IndexRows;
  /** The index in memory, which supplies the checksums and each region's number of apps. */
  readonly memoryIndex: MemoryIndex;
  readonly indexLoader: Pick<IndexLoader, "assertLoaded">;
}

type IndexPage = GivenAnswer<typeof API.listPlacements>;

/** The lowest rowid that fits into a cursor, which has at most 18 digits. */
const BEFORE_ALL_ROWS = 1n - 10n ** 18n;

export function addAuditRoutes(app: Hono, { index, memoryIndex, indexLoader }: AuditParts): void {
  serve(app, API.sumPlacements, (c) => {
    const region = c.req.query("region") ?? "";
    const count = parsePartCount(c);
    indexLoader.assertLoaded();
    const appCount = memoryIndex.fib.appCountIn(region);
    return { rows: appCount, sums: memoryIndex.bucketChecksumsOf(region, count) };
  });
  serve(app, API.listPlacementParts, async (c) => pageOfWantedParts(c, index));
  serve(app, API.listPlacements, async (c) => pageOfAllRows(c, index));
}

/** Limits both a page's size and the work of finding its rows, since most scanned rows may be in unwanted parts. */
class PageBudget {
  #scannedRows = 0;
  #sentBytes = 0;

  countScannedRow(): void {
    this.#scannedRows++;
  }

  countSentRow(row: object): void {
    this.#sentBytes += Buffer.byteLength(JSON.stringify(row));
  }

  get isSpent(): boolean {
    return this.#sentBytes >= INDEX.partBytesPerPage || this.#scannedRows >= INDEX.scannedPerPageMax;
  }
}

/**
 * Reads one page of the wanted parts. Withdrawn rows come first, so that an app which is published again meanwhile
 * still appears among the live rows. The cursor `next` says where to resume: `withdrawn:web` after that app's
 * withdrawn row, and `row:120` after the live row with that rowid.
 */
async function pageOfWantedParts(c: Context, index: IndexRows): Promise<IndexPage> {
  const slices = new Slices();
  const region = c.req.query("region") ?? "";
  const isWanted = parseWantedParts(c);
  const { app: afterApp, row: afterRowid } = parseCursor(c);
  const { scannedPerStep } = INDEX;
  const withdrawn: ReturnType<typeof withdrawnRowJson>[] = [];
  const rows: ReturnType<typeof liveRowJson>[] = [];
  const budget = new PageBudget();

  // A cursor with a rowid means that all withdrawn rows have been sent.
  const withdrawnBatches = afterRowid === undefined ? index.tombstonePages(region, scannedPerStep, afterApp) : [];
  for (const batch of withdrawnBatches) {
    for (const each of batch) {
      budget.countScannedRow();
      if (isWanted(each.app)) {
        const row = withdrawnRowJson(each);
        withdrawn.push(row);
        budget.countSentRow(row);
      }
      if (budget.isSpent) return { withdrawn, rows, next: `withdrawn:${each.app}` };
    }
    await slices.yieldToRequests();
  }

  let after = afterRowid === undefined ? BEFORE_ALL_ROWS : BigInt(afterRowid);
  for (;;) {
    const names = index.rowidsAndAppsOf(region, after, scannedPerStep);
    for (const [rowid, name] of names) {
      budget.countScannedRow();
      if (isWanted(name)) {
        const row = liveRowJson(index.placementAt(rowid));
        rows.push(row);
        budget.countSentRow(row);
      }
      if (budget.isSpent) return { withdrawn, rows, next: `row:${rowid}` };
      after = rowid;
    }
    if (names.length < scannedPerStep) return { withdrawn, rows, next: null };
    await slices.yieldToRequests();
  }
}

async function pageOfAllRows(c: Context, index: IndexRows): Promise<IndexPage> {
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
  for (const batch of index.tombstonePages(region, INDEX.rowsPerPageMax)) {
    withdrawn.push(...batch.map(withdrawnRowJson));
    await slices.yieldToRequests();
  }
  return withdrawn;
}

function liveRowJson({ app, class: cls, epoch, hlc }: StoredPlacement): IndexPage["rows"][number] {
  return { app: String(app), class: String(cls), generation: Number(epoch), high_water: String(hlc) };
}

function withdrawnRowJson({ app, epoch, hlc }: WithdrawnRow): NonNullable<IndexPage["withdrawn"]>[number] {
  return { app, generation: Number(epoch), high_water: String(hlc) };
}
