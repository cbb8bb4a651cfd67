/**
 * Reads one region's apps for the catalog, which lists all apps for the Consul API and Prometheus. An agent of the
 * region pushes each app's state (`part`) over a connection (`link`), which caches it in `link.mirror`.
 */
import type { RegionMachines } from "@patina/endpoints";
import { machinesIn, type RegionLink } from "../sources/region-answers.js";
import type { RegionPart } from "../wire/messages.js";
import type { BorrowedRegion } from "../worker/borrowed-region.js";

/** `leftOut` counts the machines that were omitted because the app has too many. */
export type AppInRegion = RegionMachines & { readonly leftOut?: number };

export class RegionReader {
  readonly name: string;
  readonly link: RegionLink;
  /**
   * Whether the region is unreachable (`lost`), has only just come back (`returning`), or is live (undefined). The
   * catalog copies this from the link, and discards its cached lists whenever it does.
   */
  contact: RegionLink["contact"];
  /**
   * If this worker's replica of its own region falls behind, for example because its disk is full, it fetches some apps
   * through a router instead. These states take precedence over those of the link.
   */
  readonly viaRouter: BorrowedRegion | undefined;

  constructor(name: string, link: RegionLink, viaRouter: BorrowedRegion | undefined) {
    this.name = name;
    this.link = link;
    this.contact = link.contact;
    this.viaRouter = viaRouter;
  }

  part(app: string): RegionPart | undefined {
    const part = this.link.mirror.get(app)?.part;
    return this.viaRouter?.replacementFor(app, part)?.part ?? part;
  }

  /** Leaves out destroyed machines. Undefined for an app with no machines left, and no moves between regions. */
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
