/**
 * Reconstructs a service from its existing row in the `machines` table. The registrar needs this if the service's file
 * or container has been unreadable ever since it started, because deleting the row could take a healthy service out of
 * traffic. The real health checks are unknown, so a TCP check of the service's port replaces them.
 */
import { readService } from "@patina/consul-protocol";
import { hasFailingTag, metaOf } from "@patina/endpoints";
import type { DiscoveredService, Listing } from "./listing.ts";
import type { StoredRows } from "./row-changes.ts";

/**
 * Tracks the rows from before the registrar's start whose services have not appeared in a listing since. A listing has
 * the services that a source, such as a directory of service files, can currently read.
 */
export class UnlistedRows {
  readonly #rowsAtStart: StoredRows;
  readonly #workerHostAtStart: string;
  readonly #unlistedIds: Set<string>;

  constructor(rowsAtStart: StoredRows, workerHostAtStart: string) {
    this.#rowsAtStart = rowsAtStart;
    this.#workerHostAtStart = workerHostAtStart;
    this.#unlistedIds = new Set(rowsAtStart.keys());
  }

  /**
   * Returns the listing with a reconstructed service for each tracked row. A row stops being tracked for good once the
   * source lists its service, or once no unreadable file or container is left that could define it.
   */
  addTo(listing: Listing): Listing {
    for (const { id } of listing.services) this.#unlistedIds.delete(id);
    for (const id of this.#unlistedIds) {
      const mayBeUnreadable = listing.mayHave?.(id) === true;
      if (!mayBeUnreadable) this.#unlistedIds.delete(id);
    }
    const reconstructed = [...this.#unlistedIds].flatMap((id) => {
      const row = this.#rowsAtStart.get(id) ?? {};
      return serviceOfRow(id, row, this.#workerHostAtStart) ?? [];
    });
    return { ...listing, services: [...listing.services, ...reconstructed] };
  }
}

/** Returns undefined for an invalid row, which the registrar cannot have written. */
export function serviceOfRow(
  id: string,
  row: Readonly<Record<string, unknown>>,
  workerHost: string,
): DiscoveredService | undefined {
  const json = (cell: unknown): unknown => (typeof cell === "string" && cell !== "" ? JSON.parse(cell) : undefined);
  try {
    const { app: name, address, tags, meta, state } = row;
    const hasPort = typeof address === "string" && /:\d+$/.test(address);
    const check = hasPort ? { tcp: true } : undefined;
    // Validate the row as if it were a service definition in Patina's own format.
    const { service } = readService({ id, name, address, tags: json(tags), meta: json(meta), check }, "patina");
    // An empty host means "this worker", so that the service follows changes of the worker's address.
    const host = service.host === workerHost ? "" : service.host;
    return {
      ...service,
      host,
      meta: metaOf(row), // Without the row's status, which would otherwise count as a key of the user's.
      state: state === "started" ? state : "stopped",
      // The tag marks a service that should be serving but is stopped. Without it, the field is undefined rather than
      // false, so that the registrar decides from the service's state.
      isFailing: hasFailingTag(row) || undefined,
      isUnreachable: address === "",
    };
  } catch {
    return undefined; // The row was edited by hand, and is deleted like any other unknown row.
  }
}
