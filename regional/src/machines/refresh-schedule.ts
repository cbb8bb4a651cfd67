/**
 * Decides when to run a "refresh", which recomputes which of the region's workers are up. A refresh runs soon after a
 * change in gossip or in the workers' records. Refreshes also run periodically while a worker's state can time out.
 */
import type { Absence, WorkerHealth, WorkersDown } from "@patina/endpoints";
import type { HostAgent } from "./host-agent.js";
import { affectsWorkerNames, type RefreshScope } from "./refresh-scope.js";

/**
 * Up to this many members, each change triggers an immediate refresh. In a larger region many members change at once,
 * so one refresh handles all changes within `GATHER_MS`.
 */
const IMMEDIATE_REFRESH_MEMBERS_MAX = 64;
const GATHER_MS = 50;
/** While a worker is unreachable, a refresh runs every this many ticks, to notice when the worker is long gone. */
const AGEING_TICKS = 30;

export class RefreshSchedule {
  /** The region's size. Each refresh must update it. */
  memberCount = 0;
  /** Collects the changes that the next refresh has to cover. */
  readonly #scope: RefreshScope;
  readonly #refresh: () => void;
  #ticks = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(scope: RefreshScope, refresh: () => void) {
    this.#scope = scope;
    this.#refresh = refresh;
  }

  listenTo(daemon: Pick<HostAgent, "onEvent">): void {
    daemon.onEvent((event) => {
      if (event.kind === "member") {
        this.#scope.noteChangedNode(event.member.nodeId);
        this.#refreshSoon();
      } else if (event.kind === "changed") {
        for (const row of event.rows) this.#scope.noteChangedRow(row);
        // Only a change to worker names is urgent. Other changes to a node's records set `scope.hasChangedNodes`, which
        // makes the next `tick` refresh.
        if (event.rows.some(affectsWorkerNames)) this.#refreshSoon();
      }
    });
  }

  #refreshSoon(): void {
    if (this.memberCount <= IMMEDIATE_REFRESH_MEMBERS_MAX) this.#refresh();
    else this.#timer ??= setTimeout(() => this.#refresh(), GATHER_MS).unref();
  }

  /** Cancels the scheduled refresh. Call this whenever a refresh begins. */
  cancelTimer(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  /**
   * Refreshes if a node has changed, or if a worker's state may have changed without an event. Call it every second.
   */
  tick(down: WorkersDown, health: WorkerHealth): void {
    this.#ticks++;
    const isAgeCheckDue = this.#ticks % AGEING_TICKS === 0 && [...down.values()].some(mayBecomeLongGone);
    // Keep refreshing while a host is in a grace period, or while the routers are being asked about it.
    const mayChangeWithoutEvent = health.mayChangeWithTime;
    if (this.#scope.hasChangedNodes || mayChangeWithoutEvent || isAgeCheckDue) this.#refresh();
  }
}

/**
 * Whether the worker has yet to become "long gone", which a merely unreachable worker does after an hour. A worker with
 * an `exclusion`, such as an eviction, is not merely unreachable.
 */
function mayBecomeLongGone({ exclusion, isLongGone }: Absence): boolean {
  return exclusion === undefined && isLongGone === undefined;
}
