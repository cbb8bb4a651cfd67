/**
 * Runs a region's publisher, which tells the routers which apps the region has. `Publisher`, a state machine without I/O,
 * makes the decisions. This driver passes the agent's events to the state machine, runs its timers, sends its requests,
 * and exposes its state to the HTTP routes. Every regional agent runs a driver, but normally only one agent per region
 * publishes at a time.
 *
 * For example, when the first machine of `shop` starts:
 * 1. The driver reports that `shop` has changed (`touched`), and the state machine asks for a timer (`wake`).
 * 2. The timer fires, and the driver tells the state machine to examine the app (`look`).
 * 3. The state machine asks to `send` an index row with the app's class, which is `serving` or `standby`.
 * 4. The driver sends the row, and reports whether the router has accepted it.
 */
import type { Sign } from "@patina/api";
import { appNameProblem, unreachable } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { defaultEndpointRules } from "@patina/endpoints";
import { signRequest, SigningClock } from "@patina/security";
import { SCHEMAS_TABLE_NAME } from "@patina/database";
import {
  isFitToPublish,
  Publisher,
  type PublisherCounts,
  type PublisherEffect,
  type PublisherInput,
  defaultPublisherConfig,
} from "@patina/publisher";
import { Slices, systemNow } from "@patina/system";
import type { Routers } from "../routers/routers.ts";
import type { PlacementClass } from "../machines/app-reader.ts";
import { GlobalClient } from "./global-client.ts";
import { logReport, unpublishableText } from "./publisher-reports.ts";
import {
  auditRequest,
  heartbeatRequest,
  lastHeartbeatRequest,
  publishRequest,
  type RouterRequest,
} from "./router-requests.ts";
import { RevokedHosts } from "./revoked-hosts.ts";
import { RoutersLocalApps } from "./routers-local-apps.ts";
import { RequestSender } from "./request-sender.ts";
import { DatabaseView } from "./database-view.ts";

export interface PublisherDriverOptions {
  readonly daemon: Daemon;
  readonly routers: Routers;
  /** Runs before each request to a router. If this hook throws, the request is not sent and counts as failed. */
  readonly beforeRequest?: () => Promise<void>;
  /** How long an app stays in the index after it has left the region, in case it is only restarting. */
  readonly holdDownMs: number;
  /** The region's location, for callers that prefer near regions. */
  readonly location: { readonly lat: number; readonly lon: number } | undefined;
}

export class PublisherDriver {
  readonly #daemon: Daemon;
  readonly #stateMachine: Publisher;
  readonly #regionReader: DatabaseView;
  readonly #routerClient: GlobalClient;
  readonly #routers: Routers;
  readonly #sender: RequestSender;
  readonly #timers = new Set<NodeJS.Timeout>();
  #isStopped = false;
  #isExamining = false;
  #wrongRowCount = 0;

  constructor({
    daemon,
    routers,
    holdDownMs,
    location,
    beforeRequest = async () => Promise.resolve(),
  }: PublisherDriverOptions) {
    this.#sender = new RequestSender({ daemon, routers, beforeRequest, isStopped: () => this.#isStopped });
    // The generation increases with each restore from a backup, so that routers can reject agents with older data.
    const { name: region, generation } = daemon.database.cluster;
    this.#daemon = daemon;
    // Each region tries the routers in its own order, which spreads the load. All agents of a region use the same
    // order.
    const routerUrls = (): string[] => routers.urlsInOrderFor(region);
    const revokedHosts = new RevokedHosts(daemon);
    // A router checks the timestamp of each signed request, so an accepted request confirms this agent's clock.
    const onAccepted = (): void => daemon.confirmTime();
    this.#routerClient = new GlobalClient({
      apis: routerUrls,
      region,
      generation,
      location,
      sign: signer(daemon),
      revokedHosts,
      localApps: new RoutersLocalApps(daemon),
      onAccepted,
    });
    const summary = { ...defaultPublisherConfig.summary, holdDownMs };
    const config = { ...defaultPublisherConfig, summary };
    this.#regionReader = new DatabaseView(daemon);
    // Peers hear from this agent before `start`, and must not elect it while it is catching up.
    daemon.reportFitnessToPublish(() => isFitToPublish(this.#regionReader));
    // `globals` is the number of routers.
    this.#stateMachine = new Publisher({ view: this.#regionReader, generation, globals: routerUrls().length, config });
    this.#routers = routers;
    routers.onChanged(() => this.#dispatch({ kind: "globals", count: routerUrls().length }));
  }

  start(addressColumn = defaultEndpointRules.addressColumn): void {
    this.#registerHealthWarnings(addressColumn);
    this.#daemon.onEvent((event) => this.#onAgentEvent(event));
    this.#dispatch({ kind: "start" });
    void this.#examineChangedApps();
  }

  stop(): void {
    this.#isStopped = true;
    for (const timer of this.#timers) clearTimeout(timer);
  }

  #registerHealthWarnings(addressColumn: string): void {
    this.#daemon.watchFinding("unpublishable-apps", () => unpublishableText(this.#stateMachine.unpublishable));
    // A region without routers may be used as a plain replicated database, whose schema needs no apps.
    const hasRouters = (): boolean => this.#routers.urlsInOrderFor(this.#daemon.database.cluster.name).length > 0;
    this.#daemon.watchFinding("schema-without-apps", () => (hasRouters() ? this.#regionReader.schemaFault : undefined));
    this.#daemon.watchFinding("unpublished-tables", () =>
      hasRouters() || this.#routers.isStandalone
        ? this.#regionReader.unpublishedTablesWarning(addressColumn)
        : undefined,
    );
  }

  #onAgentEvent(event: AgentEvent): void {
    if (mayChangePublisher(event)) this.#dispatch({ kind: "region-changed" });
    // Changed rows matter only to an agent that tracks every app's class (`keepsSummary`). Only the publisher and its
    // next few successors do so.
    if (event.kind !== "changed" || !this.#stateMachine.keepsSummary) return;
    // A row that has moved from one app to another affects both.
    const apps = event.rows.flatMap(({ app, appBefore }) => [app ?? [], appBefore ?? []].flat());
    if (apps.length > 0) this.#dispatch({ kind: "touched", apps });
  }

  #dispatch(input: PublisherInput): void {
    if (this.#isStopped) return;
    for (const effect of this.#stateMachine.handle(input, systemNow())) this.#perform(effect);
  }

  /** Examines all changed apps, and lets requests and replication go first between the batches. */
  async #examineChangedApps(): Promise<void> {
    if (this.#isExamining) return;
    this.#isExamining = true;
    const slices = new Slices();
    for (; this.#stateMachine.touchedCount > 0 && !this.#isStopped; await slices.yieldToRequests())
      this.#dispatch({ kind: "look" });
    this.#isExamining = false;
  }

  #perform(effect: PublisherEffect): void {
    switch (effect.kind) {
      case "send":
        return this.#sendRequest(publishRequest(this.#routerClient, effect));
      case "heartbeat":
        return this.#sendRequest(heartbeatRequest(this.#routerClient, effect));
      // To find wrong index rows, the publisher reads a router's checksums, and then the rows that differ.
      case "read-sums":
      case "read-index":
        return this.#sendRequest(auditRequest(this.#routerClient, effect));
      // Asks a router about the last heartbeat that it has from this region.
      case "read-standing":
        return this.#sendRequest(lastHeartbeatRequest(this.#routerClient, effect));
      case "wake":
        return this.#after(effect.afterMs, () => {
          this.#dispatch({ kind: "wake", timer: effect.timer });
          if (effect.timer.kind === "look") void this.#examineChangedApps();
        });
      // The remaining effects are only reports for the operator.
      case "role":
      case "unreadable":
      case "held":
      case "repair":
      case "refused":
        return logReport(this.#daemon, effect);
      default:
        return unreachable(effect);
    }
  }

  #sendRequest<T>(request: RouterRequest<T>): void {
    void this.#sender.send(request).then((outcome) => {
      if (outcome !== undefined) this.#dispatch(outcome);
    });
  }

  #after(delayMs: number, work: () => void): void {
    const timer = setTimeout(() => {
      this.#timers.delete(timer);
      work();
    }, delayMs);
    this.#timers.add(timer);
  }

  // The rest serves the HTTP routes.

  /**
   * The publisher's counters since the agent started, for `GET /v1/border`. The driver adds two counters:
   * - `doubts`: how many index rows the routers have reported as wrong.
   * - `examined`: how often an app's class was read.
   */
  get counts(): PublisherCounts &
    Record<"doubts" | "examined", number> &
    Pick<Publisher, "isPublishing" | "keepsSummary"> {
    const { isPublishing, keepsSummary, counts } = this.#stateMachine;
    return {
      ...counts,
      doubts: this.#wrongRowCount,
      examined: this.#regionReader.examined,
      isPublishing,
      keepsSummary,
    };
  }

  /**
   * The class (`serving` or `standby`) that this agent has computed for the app, even if it is not published yet.
   * Undefined for an unknown app.
   */
  advertised(app: string): PlacementClass | undefined {
    return this.#stateMachine.advertised(app);
  }

  /**
   * Returns the class to use if the SQL that computes the app's class fails. An agent that tracks every app's
   * class returns the last class that it computed. Other agents remember no class, and assume `standby` so that they
   * still list the app's machines.
   */
  fallbackClass(app: string): PlacementClass | undefined {
    const advertised = this.#stateMachine.advertised(app);
    if (advertised !== undefined || this.#stateMachine.remembersClasses) return advertised;
    return this.#hasApp(app) ? "standby" : undefined;
  }

  /** Whether the region has the app. An app whose class cannot be computed counts too: `classOf` gives `unreadable`. */
  #hasApp(app: string): boolean {
    return this.#regionReader.classOf(app) !== undefined;
  }

  /**
   * Handles a router's report of wrong index rows. Returns true if this agent is the publisher, and will repair them.
   */
  onWrongRows(rows: readonly { readonly app: string | null; readonly reason: string }[]): boolean {
    this.#wrongRowCount += rows.length;
    const [first] = rows;
    if (first === undefined || !this.#stateMachine.isPublishing) return false;
    this.#daemon.log.warn({ rows: rows.length, first }, "a router found invalid rows of this region");
    this.#dispatch({ kind: "doubts", apps: rows.map(({ app }) => app) });
    return true;
  }

  /**
   * Confirms the held withdrawals for an operator, and returns their number. If too many apps vanish at once, the
   * publisher holds back their withdrawal from the index.
   */
  confirmWithdrawals(): number {
    const { held } = this.#stateMachine.counts;
    this.#daemon.log.warn({ apps: held }, "an operator confirmed the held withdrawals");
    this.#dispatch({ kind: "confirm-withdrawals" });
    return held;
  }

  /** Returns undefined if the app's name is valid, or the app does not exist. */
  whyUnpublishable(app: string): string | undefined {
    const problem = appNameProblem(app);
    return problem !== undefined && this.#hasApp(app) ? problem : undefined;
  }
}

/**
 * The tables that define the region's members and what counts as an app. A change to either may change which agent
 * publishes.
 */
const ROLE_TABLES = new Set(["_patina_members", SCHEMAS_TABLE_NAME]);

type AgentEvent = Parameters<Parameters<Daemon["onEvent"]>[0]>[0];

function mayChangePublisher(event: AgentEvent): boolean {
  if (event.kind === "changed") return event.rows.some(({ table }) => ROLE_TABLES.has(table));
  // These events can change which members are running, or whether this agent's replica is fit to publish from.
  return ["member", "synced", "doubled", "merge", "freshness"].includes(event.kind);
}

/** Returns a function that signs requests with this agent's current certificate, which proves the agent's region. */
function signer(daemon: Daemon): Sign {
  const clock = new SigningClock();
  return async (request) => {
    const { credentials } = daemon;
    return credentials === undefined ? undefined : signRequest(credentials, request, clock.tick(systemNow().wallMs));
  };
}
