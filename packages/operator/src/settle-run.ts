/**
 * The options and shared state of one call of `settleMoves`, which finishes or cancels interrupted moves of machines
 * between regions. A region that fails does not abort the call, and is recorded here as "unread".
 */
import { AppError } from "@patina/base";
import type { Fleet } from "./fleet-file.ts";
import { isDefiniteRejection, type MachineKey } from "./move-regions.ts";
import type { RegionConnections } from "./region-connections.ts";

export interface SettleMoves {
  readonly fleet: Fleet;
  /** If false, unfinished moves are only reported. */
  readonly mayWrite: boolean;
  /** The machines to check. By default, these are all machines for which some region has a record of a move. */
  readonly only?: readonly MachineKey[] | undefined;
  /** The table to check. By default, all tables are checked. */
  readonly table?: string | undefined;
  /**
   * Set by `--abandon`. Suppose that a machine moved to fra-2, and a restore of fra then removed its row. Only fra-2
   * may recreate the row, so the move is stuck while fra-2 is down. This flag counts the machine as deleted instead.
   */
  readonly abandons?: boolean | undefined;
}

export interface SettleRun extends SettleMoves {
  readonly connections: RegionConnections;
  /** The error message for each region that could not be read. */
  readonly unread: Map<string, string>;
}

/**
 * If the error means that a region failed, records the region as unread and returns true. Returns false for any other
 * `AppError`, as for a request that the region rejected, and rethrows anything else.
 */
export function recordUnreadRegion({ unread }: SettleRun, thrown: unknown): boolean {
  if (!(thrown instanceof AppError)) throw thrown;
  const { asked_region: region } = thrown.details;
  if (typeof region !== "string" || isDefiniteRejection(thrown)) return false;
  unread.set(region, thrown.message);
  return true;
}
