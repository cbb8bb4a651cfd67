/**
 * Gives the publisher's state machine read access to its region. The state machine decides which agent
 * publishes the region's apps to the routers, and what it publishes, but does no I/O itself. This adapter answers its
 * questions from the agent's database and member list.
 */
import type { Hlc } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import type { RegionMember, RegionView } from "@patina/publisher";
import { AppReader, type PlacementClass } from "../machines/app-reader.ts";

/** The parts of a daemon that the view reads. */
export interface ViewInputs extends Pick<
  Daemon,
  "nodeId" | "apiUrl" | "database" | "replica" | "freshness" | "isContested"
> {
  members(): readonly (Pick<RegionMember, "nodeId" | "state"> & { readonly meta: { readonly api: string } })[];
}

export class DatabaseView implements RegionView {
  readonly #daemon: ViewInputs;
  readonly #appReader: AppReader;
  /** The number of calls to `classOf`, for the publisher's statistics. */
  examined = 0;

  constructor(daemon: ViewInputs) {
    this.#daemon = daemon;
    this.#appReader = new AppReader(daemon.database);
  }

  get nodeId(): string {
    return this.#daemon.nodeId;
  }

  get api(): string {
    return this.#daemon.apiUrl;
  }

  get mayPublish(): boolean {
    return this.#daemon.replica.may("publish");
  }

  get mayLackApps(): boolean {
    return !this.#daemon.replica.may("withdraw-apps");
  }

  get isImpaired(): boolean {
    return !this.#daemon.replica.may("stand-for-election");
  }

  get isContested(): boolean {
    return this.#daemon.isContested;
  }

  /**
   * A number that changes whenever the schema changes what counts as an app. It is undefined while this agent must not
   * publish, because it has yet to adopt a schema that defines apps.
   */
  get definition(): number | undefined {
    return this.#appReader.definitionVersion;
  }

  get schemaFault(): string | undefined {
    return this.#appReader.schemaFault;
  }

  unpublishedTablesWarning(addressColumn: string): string | undefined {
    return this.#appReader.unpublishedTablesWarning(addressColumn);
  }

  /** The node ids among which majorities are counted: all members that have not left, even if they are down. */
  voters(): readonly string[] {
    return this.#daemon.database.members.voters();
  }

  /**
   * The region's members. A member whose changes have not arrived here for a long time (`stalled`) is reported as dead,
   * unless this agent's whole replica is stale, because the fault may then be its own.
   */
  members(): readonly RegionMember[] {
    const { freshness, replica } = this.#daemon;
    const stalled = new Set(replica.is("stale") ? [] : freshness.stalled);
    const unfit = new Set(freshness.unfitToPublish);
    return this.#daemon.members().map(({ nodeId, state, meta }) => ({
      nodeId,
      state: stalled.has(nodeId) ? "dead" : state,
      api: meta.api,
      isUnfit: unfit.has(nodeId),
    }));
  }

  apps(): readonly string[] {
    return this.#appReader.allNames();
  }

  /** Whether the app is `serving` or on `standby`. It is `unreadable` if the query fails, and undefined if absent. */
  classOf(app: string): PlacementClass | "unreadable" | undefined {
    this.examined++;
    return this.#appReader.classOf(app);
  }

  /** The app's deleted rows count too. */
  latestTimestampOf(app: string): Hlc {
    return this.#appReader.highWater(app);
  }

  latestRegionTimestamp(): Hlc {
    return this.#daemon.database.highWater();
  }

  /** Whether this agent's replica may be missing changes. */
  hasGaps(): boolean {
    const { database, replica } = this.#daemon;
    if (!replica.may("overrule-index")) return true;
    // Each agent numbers its writes. Holding another agent's writes 1 and 3, but not 2, is a gap.
    return [...database.holdings().values()].some(({ gaps }) => gaps.size > 0);
  }
}
