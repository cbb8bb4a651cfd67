/**
 * The two routes with which regions write to the global index, the routers' list of which apps run where. One agent of
 * each region, its publisher, calls them. Each route authenticates the sender, checks the request, and writes its rows.
 */
import { bodyOf, serve } from "@patina/api";
import { AppError, asAppError, type RowWrite, usableApi } from "@patina/base";
import { API } from "@patina/contract";
import { type Daemon, revokedDigest } from "@patina/daemon";
import {
  Admission,
  heartbeatWrite,
  lastHeartbeat,
  placementWrites,
  type Publication,
  type Refusal,
  REGION_NAME,
  type Rib,
} from "@patina/placement";
import { systemNow } from "@patina/system";
import type { RouterMetrics } from "@patina/telemetry";
import type { Context, Hono } from "hono";
import type { PublisherAuth } from "./publisher-auth.js";
import { IndexRows } from "./index-rows.js";
import { validateRows } from "./published-rows.js";

export interface IndexParts {
  readonly daemon: Daemon;
  /** The router's in-memory copy of the index: each region's state (`regions`), and each app's regions (`fib`). */
  readonly rib: Rib;
  /** Identifies a publisher ("border") by its request's signature. In plaintext mode, the sender is undefined. */
  readonly borders: PublisherAuth;
  readonly metrics: RouterMetrics;
}

export function addIndexRoutes(app: Hono, parts: IndexParts): void {
  const { daemon, metrics, borders: publisherAuth } = parts;
  const admission = new Admission(); // Has the rules that `assertAdmitted` applies.
  /** How many index rows publishers have changed through this router since it started, including repairs. */
  let rowsWritten = 0;
  serve(app, API.getIndex, () => ({ rows_written: rowsWritten }));

  // A publisher sends a row for each app that appears, disappears or changes its class (`serving` or `standby`).
  serve(app, API.publish, (c) =>
    countingRejections(metrics, async () => {
      const sender = await publisherAuth.authenticate(c);
      const { region, generation, rows: sent } = await bodyOf(c, API.publish);
      // A malformed row is only skipped and returned as `refused`, so that it does not block other apps.
      const { rows, refused } = validateRows(sent);
      // `high_water` is the timestamp of the app's latest change.
      const stamps = rows.map(({ high_water }) => BigInt(high_water));
      assertAdmitted(parts, admission, sender?.region, { region, generation, stamps });
      const published = rows.map((row) => ({
        app: row.app,
        class: row.class ?? undefined,
        highWater: BigInt(row.high_water),
      }));
      const written = await writeRows(daemon, placementWrites(region, generation, published));
      rowsWritten += written;
      for (const _ of refused) metrics.onRefused("bad-request");
      return refused.length === 0 ? { written } : { written, refused };
    }),
  );

  // A publisher also sends regular heartbeats. Each one replaces the region's heartbeat row.
  serve(app, API.heartbeat, (c) =>
    countingRejections(metrics, async () => {
      const sender = await publisherAuth.authenticate(c);
      const region = regionIn(c);
      const beat = await bodyOf(c, API.heartbeat);
      const stamps = [BigInt(beat.high_water)];
      const sentMs = sender?.sentMs; // The time in the request's signature.
      assertAdmitted(parts, admission, sender?.region, { region, generation: beat.generation, stamps, sentMs });
      // The signature's time was acceptable, so another host has confirmed this router's clock.
      if (sender !== undefined) daemon.confirmTime();
      const { high_water: highWater, location, ...rest } = beat;
      // `apis` lists the URLs of the region's agents. An unusable entry is dropped, and the heartbeat still counts.
      const apis = rest.apis.flatMap((api) => (typeof api === "string" ? (usableApi(api) ?? []) : []));
      const validated = { ...rest, apis, highWater: BigInt(highWater), location: location ?? undefined };
      const write = heartbeatWrite(region, validated, sentMs, systemNow().wallMs);
      const written = await writeRows(daemon, [write]);
      // The digest lets the publisher notice that its list of revoked hosts differs from this router's.
      return { written, revoked: revokedDigest(daemon.access.revocations, region) };
    }),
  );
}

/**
 * Returns a check that rejects an unauthenticated publication before its body is read, in every access mode of the API.
 * The check resolves to the name under which the request counts against the API's limits, so that each region has its
 * own share.
 */
export function publicationCheck({
  borders,
  metrics,
}: Pick<IndexParts, "borders" | "metrics">): (c: Context) => Promise<string> {
  return async (c) =>
    countingRejections(metrics, async () => `region:${(await borders.authenticateHeaders(c))?.region ?? ""}`);
}

async function countingRejections<T>(metrics: RouterMetrics, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (thrown) {
    metrics.onRefused(asAppError(thrown).code);
    throw thrown;
  }
}

const HINTS: Partial<Record<Refusal["code"], string>> = {
  "request-late": "Is the clock of this agent behind those of the region's other agents?",
  "region-replaced":
    "Restart the agents of the old generation: they begin from the new one's checkpoint. If the region started over without its checkpoints, run `patina region readmit --region REGION`.",
};

/**
 * Rejects the whole request if its region, or the number or timestamps of its rows, are not acceptable.
 */
function assertAdmitted(
  { daemon, rib: memoryIndex }: IndexParts,
  admission: Admission,
  signingRegion: string | undefined,
  publication: Publication,
): void {
  const { region, sentMs } = publication;
  // Only a heartbeat has `sentMs`, and has to be newer than the previous one. App rows are ordered by their own
  // timestamps.
  const isHeartbeat = sentMs !== undefined;
  const previousHeartbeatRow = isHeartbeat ? new IndexRows(daemon.database).regions(region)[0] : undefined;
  const heartbeat = previousHeartbeatRow && lastHeartbeat(previousHeartbeatRow);
  // The generation rises when a region is restored from a backup, so a lower one reveals a sender with obsolete data.
  const generation = memoryIndex.regions.get(region)?.generation ?? 0;
  const appCount = memoryIndex.fib.appsIn(region);
  const refusal = admission.judge(signingRegion, publication, { generation, rows: appCount, heartbeat }, systemNow());
  if (refusal === undefined) return;
  const hint = HINTS[refusal.code];
  throw new AppError(refusal.code, refusal.reason, hint === undefined ? {} : { hint });
}

/** Writes the rows in one transaction, and returns how many have changed. */
export async function writeRows(daemon: Daemon, rows: readonly RowWrite[]): Promise<number> {
  const outcome = await daemon.write({ kind: "rows", rows });
  if (!outcome.ok) throw outcome.error;
  return outcome.rows.length;
}

function regionIn(c: Context): string {
  const region = c.req.param("region") ?? "";
  if (REGION_NAME.test(region)) return region;
  throw new AppError("bad-request", `${region} is not a region's name`, {
    hint: "Use lower-case letters, digits and hyphens, up to 63.",
  });
}
