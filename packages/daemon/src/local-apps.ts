/**
 * Serves and changes a cluster's record of local apps, for workers and routers alike. Each pattern is an order of its
 * own, so that two operators' changes merge, and a change at a lagging agent cannot erase a pattern that it lacks.
 */
import { admittedRequestOf, bodyOf, serve } from "@patina/api";
import { AppError, type RowWrite } from "@patina/base";
import { API } from "@patina/contract";
import { isLocalAppsRow } from "@patina/database";
import { LOCAL_PATTERN, LOCAL_PATTERNS_MAX, LocalApps, WHOLE_REGION } from "@patina/endpoints";
import { GLOBAL } from "@patina/health";
import type { Hono } from "hono";
import type { Daemon } from "./daemon.ts";

/** How long a command may take to bring a change to every cluster, before a difference counts as a fault. */
const CHANGING_FOR_MS = 30_000;
/** Concurrent requests can take a cluster beyond its limit, and its rule must still reach a new cluster. */
const TAKEN_PATTERNS_MAX = 4 * LOCAL_PATTERNS_MAX;

interface Change {
  readonly add?: readonly string[] | undefined;
  readonly remove?: readonly string[] | undefined;
}

/** Only a router passes `isInheritable`, which says whether a new region may take its rule. */
export function addLocalAppsRoutes(app: Hono, daemon: Daemon, isInheritable?: () => boolean): void {
  const record = () => ({ patterns: [...(daemon.database.orders.localApps?.patterns ?? [])] });
  serve(app, API.getLocalApps, (c) => ({
    ...(c.req.query("changing") === "true" ? localAppsWithChanges(daemon) : record()),
    inheritable: isInheritable?.(),
  }));
  serve(app, API.changeLocalApps, async (c) => {
    await changeLocalApps(daemon, admittedRequestOf(c), await bodyOf(c, API.changeLocalApps));
    return record();
  });
}

/** The record, for comparing it with other clusters' records. */
export function localAppsWithChanges(daemon: Daemon): { patterns: string[]; changing: string[] } {
  const { localApps, localAppsChangedMs } = daemon.database.orders;
  const { wallMs } = daemon.now();
  // A time far in the future comes from a wrong clock, and must not hide a difference until then.
  const recent = [...localAppsChangedMs].filter(([, atMs]) => Math.abs(wallMs - atMs) < CHANGING_FOR_MS);
  return { patterns: [...(localApps?.patterns ?? [])], changing: recent.map(([pattern]) => pattern) };
}

/** Writes the change in one transaction, and records an event. Throws `bad-request`, and the errors of a write. */
async function changeLocalApps(
  daemon: Daemon,
  actor: Parameters<Daemon["events"]["runAndRecord"]>[0],
  change: Change,
): Promise<void> {
  const { orders } = daemon.database;
  const [added, removed] = [new LocalApps(change.add).patterns, new LocalApps(change.remove).patterns];
  assertValid(orders.localApps?.patterns ?? [], added, removed);
  const { wallMs } = daemon.now();
  const rows = [
    ...added.map((it) => orders.buildWrite(WHOLE_REGION, `local-app/${it}`, wallMs, undefined)),
    ...removed.map((it) => orders.buildCancellation(WHOLE_REGION, `local-app/${it}`, wallMs)),
  ];
  const subject = Object.entries({ add: added, remove: removed })
    .flatMap(([verb, patterns]) => (patterns.length === 0 ? [] : `${verb} ${patterns.join(", ")}`))
    .join("; ");
  await daemon.events.runAndRecord(actor, { action: "local-apps", subject }, async () => write(daemon, rows));
}

/**
 * Adds the patterns of the cluster `source`, which `sender` has supplied, and records that transfer. A pattern that this
 * cluster's operator has already added or removed stays as it is. Throws `bad-request`, and the errors of a write.
 */
export async function takeLocalApps(
  daemon: Daemon,
  source: string,
  patterns: readonly string[],
  sender: string,
): Promise<void> {
  if (patterns.length > TAKEN_PATTERNS_MAX || !patterns.every((it) => LOCAL_PATTERN.test(it)))
    throw new AppError("bad-request", `${source} has too many patterns of local apps, or an invalid one`, {
      hint: "Review them with `patina apps local list`.",
    });
  const { orders } = daemon.database;
  const { wallMs } = daemon.now();
  const added = new LocalApps(patterns).patterns.filter((it) => !orders.localAppsChangedMs.has(it));
  const rows = [
    ...added.map((it) => orders.buildWrite(WHOLE_REGION, `local-app/${it}`, wallMs, undefined)),
    ...orders.buildLocalAppsTransfer(source, wallMs),
  ];
  if (added.length === 0) return write(daemon, rows);
  const recorded = { action: "local-apps", subject: `add ${added.join(", ")}` } as const;
  await daemon.events.runAndRecord({ caller: { name: sender } }, recorded, async () => write(daemon, rows));
}

/** Records that the region is new, and has yet to get the routers' local apps. */
export async function awaitLocalApps(daemon: Daemon): Promise<void> {
  const { orders } = daemon.database;
  await write(daemon, [orders.buildWrite(WHOLE_REGION, "local-apps-awaited", daemon.now().wallMs, undefined)]);
}

/** Whether the region has taken what it was due to get from the routers, so that only its operator changes its rule. */
export function hasRoutersLocalApps({ database: { orders } }: Pick<Daemon, "database">): boolean {
  return orders.localAppsSources.has(GLOBAL) && !orders.areLocalAppsAwaited;
}

async function write(daemon: Daemon, rows: readonly RowWrite[]): Promise<void> {
  const outcome = await daemon.write({ kind: "rows", rows });
  if (!outcome.ok) throw outcome.error;
}

function assertValid(current: readonly string[], added: readonly string[], removed: readonly string[]): void {
  if (added.length + removed.length === 0)
    throw new AppError("bad-request", "the request names no pattern", { hint: 'Send {"add": ["db"]}, for example.' });
  const contradicted = added.find((it) => removed.includes(it));
  if (contradicted !== undefined)
    throw new AppError("bad-request", `${contradicted} is both added and removed`, { hint: "Name it only once." });
  const count = new Set([...current, ...added].filter((it) => !removed.includes(it))).size;
  // Concurrent requests can exceed the limit together, and a removal must then still work.
  if (count > Math.max(LOCAL_PATTERNS_MAX, current.length))
    throw new AppError("bad-request", `a cluster can have ${LOCAL_PATTERNS_MAX} patterns of local apps, not ${count}`, {
      hint: "Replace several names with a pattern such as `*-db`.",
    });
}

export function onLocalAppsChanged(daemon: Pick<Daemon, "onEvent">, listener: () => void): void {
  daemon.onEvent((event) => {
    if (event.kind === "changed" && event.rows.some(isLocalAppsRow)) listener();
  });
}
