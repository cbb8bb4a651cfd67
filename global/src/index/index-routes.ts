/**
 * Serves the routes with which regions write to the global index, the routers' list of which apps run where. One agent
 * of each region, its publisher, sends app rows to one route and heartbeats to another. Both routes authenticate the
 * publisher, check the request, and write to the database. A third route reports how many app rows were written.
 */
import { bodyOf, serve } from "@patina/api";
import { AppError, asAppError, type RowWrite, usableApi } from "@patina/base";
import { API } from "@patina/contract";
import { type Daemon, revokedDigest } from "@patina/daemon";
import { REGION_NAME } from "@patina/placement";
import {
  Admission,
  heartbeatWrite,
  lastHeartbeat,
  placementWrites,
  type Publication,
  type Refusal,
  type MemoryIndex,
} from "@patina/router";
import { systemNow } from "@patina/system";
import type { RouterMetrics } from "@patina/telemetry";
import type { Context, Hono } from "hono";
import type { FleetRule } from "./fleet-rule.ts";
import { IndexRows } from "./index-rows.ts";
import { validateRows } from "./published-rows.ts";
import type { PublisherAuth } from "./publisher-auth.ts";

export interface IndexParts {
  readonly daemon: Daemon;
  /** The router's in-memory copy of the index: each region's state (`regions`), and each app's regions (`fib`). */
  readonly memoryIndex: MemoryIndex;
  /** Identifies a publisher by its request's signature. In plaintext mode, it returns undefined instead. */
  readonly publisherAuth: PublisherAuth;
  readonly metrics: RouterMetrics;
  readonly fleetRule: FleetRule;
}

export function addIndexRoutes(app: Hono, parts: IndexParts): void {
  const { daemon, metrics, publisherAuth, fleetRule } = parts;
  const admission = new Admission(); // Decides whether a request is accepted.
  /** How many index rows publishers have changed through this router since it started, including repairs. */
  let rowsWritten = 0;
  serve(app, API.getIndex, () => ({ rows_written: rowsWritten }));

  // A publisher sends a row for each app that appears, disappears or changes its class (`serving` or `standby`).
  serve(app, API.publish, (c) =>
    countingRejections(metrics, async () => {
      const sender = await publisherAuth.authenticate(c);
      const { region, generation, rows: sent } = await bodyOf(c, API.publish);
      // A malformed row must not block the other apps, so the route skips the row and lists it under `refused`.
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
      // `authenticate` has compared the signature's time with this router's clock, and has accepted the request. The
      // publisher has thereby confirmed that this router's clock is right.
      if (sender !== undefined) daemon.confirmTime();
      const { high_water: highWater, location, ...rest } = beat;
      // `apis` lists the URLs of the region's agents. An unusable entry is dropped, and the heartbeat still counts.
      const apis = rest.apis.flatMap((api) => (typeof api === "string" ? (usableApi(api) ?? []) : []));
      await fleetRule.beforeHeartbeat(region, apis[0]);
      const validated = { ...rest, apis, highWater: BigInt(highWater), location: location ?? undefined };
      const write = heartbeatWrite(region, validated, sentMs, systemNow().wallMs);
      const written = await writeRows(daemon, [write]);
      // The digest lets the publisher notice that its list of revoked hosts differs from this router's.
      const revoked = revokedDigest(daemon.access.revocations, region);
      // A publisher of 0.7.0 copies the routers' local apps when it sees this flag.
      const hasLocalApps = fleetRule.hasPatterns && fleetRule.isInheritable;
      return { written, revoked, ...(hasLocalApps && { has_local_apps: true as const }) };
    }),
  );
}

/**
 * Returns a check that rejects an unauthenticated publisher before the request's body is read, in every access mode of
 * the API. The check resolves to a caller name such as `region:iad`. The API applies its limits per caller name, so
 * each region has its own share.
 */
export function publicationCheck({
  publisherAuth,
  metrics,
}: Pick<IndexParts, "publisherAuth" | "metrics">): (c: Context) => Promise<string> {
  return async (c) =>
    countingRejections(metrics, async () => `region:${(await publisherAuth.authenticateHeaders(c))?.region ?? ""}`);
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
    "Run `patina status` to see why this agent has not switched to the restored data. If the region started over without its checkpoints, run `patina region readmit --region REGION`.",
};

/** Throws if the request's region, generation, number of rows or timestamps are not acceptable. */
function assertAdmitted(
  { daemon, memoryIndex }: IndexParts,
  admission: Admission,
  signingRegion: string | undefined,
  publication: Publication,
): void {
  const { region, sentMs } = publication;
  // A signed heartbeat must have been sent later than the region's previous heartbeat. App rows need no such check,
  // because they are ordered by their own timestamps. Only a signed heartbeat therefore has `sentMs`.
  const isSignedHeartbeat = sentMs !== undefined;
  const previousHeartbeatRow = isSignedHeartbeat ? new IndexRows(daemon.database).regions(region)[0] : undefined;
  const heartbeat = previousHeartbeatRow && lastHeartbeat(previousHeartbeatRow);
  // A region's generation rises when the region is restored from a backup. A publisher that sends a lower generation
  // than the index has is still using the data from before the restore.
  const generation = memoryIndex.regions.get(region)?.generation ?? 0;
  const appCount = memoryIndex.fib.appCountIn(region);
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
