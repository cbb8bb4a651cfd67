/**
 * Helpers for optional features, which should cost no memory or traffic until they are used. Most of this file creates
 * the catalog on first use. The catalog is the in-memory list of all machines that the Consul and Prometheus routes
 * read. It is costly, because it subscribes to every app.
 */
import { setTimeout as delay } from "node:timers/promises";
import { AppError } from "@patina/base";
import { type Daemon, onLocalAppsChanged } from "@patina/daemon";
import type { EndpointRules } from "@patina/endpoints";
import { systemClock } from "@patina/view-io";
import { Catalog, defaultCatalogLimits } from "@patina/view";
import type { CatalogSource, FollowedCatalog } from "./context.ts";

/** Returns a function that calls `make` on first use, and then always returns the same result. */
export function lazy<T>(make: () => Promise<T>): () => Promise<T> {
  let made: Promise<T> | undefined;
  return async () => (made ??= make());
}

export interface CatalogParts extends CatalogSource {
  readonly rules: EndpointRules;
  /** How long an unreachable region's machines stay listed. */
  readonly keepMs: number;
  /** Registers a listener that is given the link to each region, now and whenever a region is added or removed. */
  readonly onRegion: (listener: Catalog["setRegion"]) => void;
}

/** The most gaps, such as missing regions, that the warning about an incomplete catalog names. */
const NAMED_MAX = 5;
/** How long the first requests wait for the catalog to load. */
const LOADING_MS_MAX = 3000;
/** The same after a switch to restored data, when all clients return at once, and were being served until then. */
const RELOADING_MS_MAX = 10_000;
const POLL_EVERY_MS = 20;
/** Gaps are reported only after this long, which gives a starting region time to catch up. */
const PARTIAL_SECONDS = 10;

export function catalogOnDemand(daemon: Daemon, parts: CatalogParts): () => FollowedCatalog {
  let followed: FollowedCatalog | undefined;
  return () => (followed ??= startCatalog(daemon, parts));
}

/** Creates the catalog, subscribes it to every region, and raises a health warning while it is incomplete. */
function startCatalog(daemon: Daemon, parts: CatalogParts): FollowedCatalog {
  const { rules, keepMs } = parts;
  const { machinesMax } = defaultCatalogLimits;
  const isLocal = (app: string): boolean => daemon.database.orders.localApps?.has(app) === true;
  const catalog = new Catalog({ clock: systemClock, rules, keepMs, machinesMax, isLocal });
  onLocalAppsChanged(daemon, () => catalog.onLocalAppsChanged());
  parts.onRegion(catalog.setRegion.bind(catalog));
  daemon.onStop(() => catalog.close());
  daemon.watchFinding("partial-catalog", () => describeGaps(catalog), PARTIAL_SECONDS);
  return { catalog, source: parts, untilLoaded: initialLoadWaiter(daemon, catalog) };
}

function describeGaps(catalog: Catalog): string | undefined {
  const gaps = catalog.gaps().slice(0, NAMED_MAX);
  return gaps.length === 0 ? undefined : `answers for Prometheus and Consul's clients lack ${gaps.join(", ")}`;
}

/**
 * Returns a function that waits for the catalog's initial load. The first wait sets one deadline for all requests, and
 * no request waits after that deadline. Otherwise an unreachable region would slow every request.
 */
function initialLoadWaiter(daemon: Daemon, catalog: Catalog): FollowedCatalog["untilLoaded"] {
  const isLoading = (): boolean => catalog.regions("loading").length > 0 || catalog.regions("known").length === 0;
  let deadlineMs: number | undefined;
  const wait = async (hasEnough: () => boolean): Promise<void> => {
    deadlineMs ??= systemClock.monotonicMs() + (daemon.hasJustSwitched ? RELOADING_MS_MAX : LOADING_MS_MAX);
    while (systemClock.monotonicMs() < deadlineMs && isLoading() && !hasEnough()) await delay(POLL_EVERY_MS);
  };
  return async (hasEnough = () => false) => {
    // There is only one wait, so do not use it up while the agent is still catching up with its cluster.
    return daemon.replica.may("list-apps") ? wait(hasEnough) : undefined;
  };
}

/** The error of a route whose feature is not configured. */
export function notConfigured(feature: string, key: string): AppError {
  return new AppError("switched-off", `${feature} is off at this agent`, {
    hint: `Set ${key} = true in its configuration, and restart it.`,
  });
}
