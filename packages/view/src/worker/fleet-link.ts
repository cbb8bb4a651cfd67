/**
 * Sets up the connection (link) over which a router sends a worker the state of its subscribed apps in all other
 * regions. The link caches each app's state (`part`) in its `mirror`, so the last known machines outlast an outage.
 */
import type { Clock } from "../clock.js";
import type { LinkConfig } from "../config.js";
import { Link } from "../link/link.js";
import type { AnyPart, Connect, FleetPart, KnownPlace } from "../wire/messages.js";
import type { Columns } from "../wire/parts.js";
import { carryOver } from "./carry-over.js";
import type { OwnRegion } from "./own-region.js";

export interface FleetLinkOptions {
  readonly clock: Clock;
  readonly linkConfig: LinkConfig;
  /**
   * Opens a connection to a router. Its first requests decide whether it carries the other regions or the worker's own.
   */
  readonly connect: Connect<AnyPart>;
  readonly routers: () => readonly string[];
  /** The worker's own region, as its local replica has it. */
  readonly own: OwnRegion;
  /** How long the other regions' machines are kept while no router reports on them. */
  readonly keepMs: number;
  readonly onUpdate?: () => void;
}

/** `columns` are those that endpoint lists use. `onRegions` receives the fleet's regions and their locations. */
export function createFleetLink(
  options: FleetLinkOptions,
  columns: Columns,
  onRegions: (places: readonly KnownPlace[]) => void,
): Link<FleetPart> {
  const { clock, linkConfig: config, connect, routers, own } = options;
  return new Link<FleetPart>({
    clock,
    config,
    columns,
    agents: routers,
    onUpdate: options.onUpdate,
    connect: (api, events) => {
      const channel = connect(api, events);
      channel.send({ without: own.name }); // Asks the router to leave out this worker's region.
      return channel;
    },
    sizeOf: ({ regions }) => regions.reduce((sum, { instances }) => sum + instances.length, 0),
    // Keep an unreachable region's last known machines, even if a newly started router has never seen them.
    merge: (next, before) => carryOver(next, before, options.keepMs),
    onRegions,
  });
}

/** Whether the app's cached state dates from before an outage of the routers, but is still recent enough to use. */
export function hasOnlyLastKnownState({ mirror }: Link<FleetPart>, app: string, options: FleetLinkOptions): boolean {
  const { clock, linkConfig, keepMs } = options;
  const entry = mirror.get(app);
  if (entry?.part === undefined) return false;
  // A name without regions can still lead to apps. In DNS, for example, `shop` also finds the app `Shop`.
  const { regions, names: relatedAppNames } = entry.part;
  const isUnknownApp = regions.length === 0 && relatedAppNames === undefined;
  if (isUnknownApp) return false;
  const ageMs = mirror.ageMs(entry, clock.monotonicMs());
  // A responding router keeps the age low. After `failAfterMs` without a response, the link counts as failed.
  return ageMs > linkConfig.failAfterMs && ageMs <= keepMs;
}
