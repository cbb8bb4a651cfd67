/**
 * Reads one region's apps for the catalog, which lists all apps for the Consul API and Prometheus. An agent of the
 * region pushes each app's state (`part`) over a connection (`link`), which caches it in `link.mirror`.
 */
import type { RegionMachines } from "@patina/endpoints";
import { machinesIn, type RegionLink } from "../sources/region-state.ts";
import type { RegionPart } from "../wire/messages.ts";
import type { Borrowed, BorrowedRegion } from "../worker/borrowed-region.ts";

/** One app's machines in one region. If the app is too large to send, `leftOut` counts the omitted machines. */
export type AppInRegion = RegionMachines & { readonly leftOut?: number };

export class RegionReader {
  readonly name: string;
  readonly link: RegionLink;
  /**
   * Whether the region is unreachable (`lost`), has just come back (`returning`), or is live (undefined). This is a
   * copy of `link.contact`, which the catalog updates when it republishes the region's apps.
   */
  contact: RegionLink["contact"];
  /**
   * A second source of apps, for this agent's own region. If the local replica falls behind, for example because the
   * disk is full, the agent borrows some apps from a router or a peer.
   */
  readonly borrowed: BorrowedRegion | undefined;

  constructor(name: string, link: RegionLink, borrowed: BorrowedRegion | undefined) {
    this.name = name;
    this.link = link;
    this.contact = link.contact;
    this.borrowed = borrowed;
  }

  /** Whether the region's agent responds, and has all changes of its region. */
  get isCurrent(): boolean {
    const { link } = this;
    return link.failure === undefined && !link.isPrimaryCatchingUp && link.staleness.sinceMs === undefined;
  }

  borrowedCopy(app: string): Borrowed | undefined {
    return this.borrowed?.replacementFor(app, this.link.mirror.get(app)?.part);
  }

  /** Returns the app's state: the borrowed copy if one is in use, and otherwise the link's copy. */
  part(app: string): RegionPart | undefined {
    return this.borrowedCopy(app)?.part ?? this.link.mirror.get(app)?.part;
  }

  /**
   * Returns the app's machines that are not destroyed. Returns undefined if there are none, unless the region still has
   * notes about machines that have moved between regions (`moves`).
   */
  machines(app: string): AppInRegion | undefined {
    const part = this.part(app);
    if (part === undefined) return undefined;
    const { machines, ...details } = machinesIn(part);
    const instances = machines.filter(({ state }) => state !== "destroyed");
    if (instances.length === 0 && details.moves === undefined) return undefined;
    const { contact, name: region } = this;
    return contact === undefined ? { ...details, region, instances } : { ...details, contact, region, instances };
  }
}
