/**
 * Describes what one region reports about one app: the rows of its machines, and the facts that can make a machine
 * unhealthy although its row looks fine, such as a dead worker. Endpoint lists are built from these reports.
 */
import type { MachineRow } from "./labels.ts";
import type { Moves } from "./move-notes.ts";
import type { OutOfService } from "./out.ts";

/** The fields of a region's response from which an endpoint list is built. */
export interface RegionMachines {
  readonly region: string;
  readonly instances: readonly MachineRow[];
  readonly hosts?: DownWorkers;
  readonly moves?: Moves;
  readonly out?: OutOfService;
  /** Missing for a live region. */
  readonly contact?: Contact;
  /** How far this report may be out of date. */
  readonly ageMs?: number;
}

/**
 * For each column that holds worker names, the workers that are down, as in `{ worker: { "iad-3": "dead" } }`. A region
 * sends every such column, even if no worker is down.
 */
export type DownWorkers = Readonly<Record<string, Readonly<Record<string, "dead" | "left">>>>;

/**
 * The state of a region with which contact was lost. A `returning` region responds again, but has not done so for long
 * enough to rank first.
 */
export type Contact = "lost" | "returning";
