/**
 * Sets up the connection (link) over which a worker subscribes at a router to apps in all other regions. The link
 * caches each app's state (`part`) in its `mirror`. This file also tells whether a cached state is a last known state,
 * which the worker keeps serving during an outage of the routers.
 */
import type { Clock } from "../clock.ts";
import type { LinkConfig } from "../config.ts";
import { Link } from "../link/link.ts";
import type { AnyPart, Connect, FleetPart, KnownPlace } from "../wire/messages.ts";
import type { Columns } from "../wire/parts.ts";
import { withLastKnownRegions } from "./carry-over.ts";
import type { OwnRegion } from "./own-region.ts";

export interface FleetLinkOptions {
  readonly clock: Clock;
  readonly linkConfig: LinkConfig;
  /** Opens a connection to a router. */
  readonly connect: Connect<AnyPart>;
  readonly routers: () => readonly string[];
  /** The worker's own region, as its local replica has it. */
  readonly own: OwnRegion;
  /** How long the other regions' machines are kept while no router reports on them. */
  readonly keepMs: number;
  readonly onUpdate?: () => void;
}

/**
 * Creates the link. `columns` are the columns that endpoint lists use. `onRegions` receives the fleet's regions and
 * their locations.
 */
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
    // The worker may switch to a newly started router that has never seen an unreachable region's machines. Those
    // machines are then copied from the previous state.
    merge: (next, before) => withLastKnownRegions(next, before, options.keepMs),
    onRegions,
  });
}

/** Whether the app's cached state dates from before an outage of the routers, but is still recent enough to use. */
export function hasOnlyLastKnownState({ mirror }: Link<FleetPart>, app: string, options: FleetLinkOptions): boolean {
  const { clock, linkConfig, keepMs } = options;
  const entry = mirror.get(app);
  if (entry?.part === undefined) return false;
  // A state without regions is still useful if it names related apps: a DNS lookup of `shop` also finds `Shop`.
  const { regions, names: relatedAppNames } = entry.part;
  const isUnknownApp = regions.length === 0 && relatedAppNames === undefined;
  if (isUnknownApp) return false;
  const ageMs = mirror.ageMs(entry, clock.monotonicMs());
  // The age is the time since a router last confirmed the state. More than `failAfterMs` counts as an outage.
  return ageMs > linkConfig.failAfterMs && ageMs <= keepMs;
}
