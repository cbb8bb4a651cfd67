/**
 * Holds the routers' rule for local apps. The first routers of a standalone fleet take it from that fleet's region,
 * which `borders.existing_regions` names, before they accept its first heartbeat. Until then, they cannot tell a
 * database from any other app, so they treat every app as local, and give no rule to a new region.
 */
import { PatinaClient } from "@patina/api";
import { AppError, messageOf } from "@patina/base";
import { API } from "@patina/contract";
import { type Daemon, onLocalAppsChanged, takeLocalApps } from "@patina/daemon";
import { awaitsRuleOf } from "@patina/endpoints";
import { IndexRows } from "./index-rows.ts";

const ASK_TIMEOUT_MS = 5000;
/** A running region needs a few seconds to learn of its first routers. */
const REPORT_AFTER_SECONDS = 30;

export class FleetRule {
  readonly #daemon: Daemon;
  readonly #earlierRegions: () => readonly string[];
  readonly #listeners: (() => void)[] = [];
  /** The running transfers, by region. */
  readonly #transfers = new Map<string, Promise<void>>();
  /** Whether the routers know nothing about the rule. It is cached, because every lookup reads it. */
  #isUnknown: boolean;

  constructor(daemon: Daemon, earlierRegions: () => readonly string[]) {
    this.#daemon = daemon;
    this.#earlierRegions = earlierRegions;
    this.#isUnknown = this.#knowsNothing();
    daemon.onEvent(({ kind }) => {
      if (kind !== "changed" || !this.#isUnknown || this.#knowsNothing()) return;
      this.#isUnknown = false;
      this.#notify();
    });
    onLocalAppsChanged(daemon, () => this.#notify());
    daemon.watchFinding("awaited-local-apps", () => this.#waitText(), REPORT_AFTER_SECONDS);
  }

  isLocal(app: string): boolean {
    return this.#isUnknown || this.#daemon.database.orders.localApps?.has(app) === true;
  }

  onChanged(listener: () => void): void {
    this.#listeners.push(listener);
  }

  get hasPatterns(): boolean {
    return (this.#daemon.database.orders.localApps?.patterns.length ?? 0) > 0;
  }

  /** Whether a new region may record this router's rule as its own. An empty rule needs a current replica. */
  get isInheritable(): boolean {
    if (!this.#daemon.replica.may(this.hasPatterns ? "report-empty" : "call-absent")) return false;
    return !this.#earlierRegions().some((region) => this.#isAwaited(region));
  }

  /**
   * Takes the region's rule from the agent at `api`, if that is due. Throws `not-ready` if this fails for a region that
   * is not in the index yet, because its apps would otherwise be listed without their rule.
   */
  async beforeHeartbeat(region: string, api: string | undefined): Promise<void> {
    const { database, log } = this.#daemon;
    if (!this.#earlierRegions().includes(region) || database.orders.localAppsSources.has(region)) return;
    const transfer = this.#transfers.getOrInsertComputed(region, async () =>
      this.#transfer(region, api).finally(() => this.#transfers.delete(region)),
    );
    if (this.#isInIndex(region))
      return void transfer.catch((err: unknown) => log.warn({ region, err }, "cannot read a region's local apps"));
    await transfer.catch((thrown: unknown) => {
      throw new AppError("not-ready", `this router cannot read the local apps of ${region}: ${messageOf(thrown)}`, {
        hint: "Make sure that the routers can reach the region's workers at their `api.advertise`.",
      });
    });
  }

  async #transfer(region: string, api: string | undefined): Promise<void> {
    const daemon = this.#daemon;
    // The routers may have taken the rule long ago.
    if (!daemon.replica.may("update-records")) throw new Error("it has not caught up with the other routers");
    if (!this.#isAwaited(region)) return takeLocalApps(daemon, region, [], region);
    if (api === undefined) throw new Error("the heartbeat has no usable URL");
    const worker = new PatinaClient(api, { timeoutMs: ASK_TIMEOUT_MS, cluster: region });
    // A region does not open `GET /v1/local-apps` to routers, but its report has the same record.
    const { localApps } = await worker.call(API.getClusterReport);
    if (localApps === undefined) throw new Error("its publisher is not ready");
    const { patterns } = localApps;
    if (!daemon.database.orders.localAppsSources.has(region)) await takeLocalApps(daemon, region, patterns, api);
  }

  #isAwaited(region: string): boolean {
    const { localApps, localAppsSources } = this.#daemon.database.orders;
    const facts = { isTransferred: localAppsSources.has(region), isInIndex: this.#isInIndex(region) };
    return awaitsRuleOf(facts, localApps !== undefined);
  }

  #knowsNothing(): boolean {
    if (this.#daemon.database.orders.localApps !== undefined) return false;
    return this.#earlierRegions().some((region) => !this.#isInIndex(region));
  }

  #isInIndex(region: string): boolean {
    return new IndexRows(this.#daemon.database).regions(region).length > 0;
  }

  #waitText(): string | undefined {
    const awaited = this.#earlierRegions().filter((region) => this.#isAwaited(region));
    if (awaited.length === 0) return undefined;
    const effect = this.#isUnknown ? "they treat every app as local" : "new regions get no local apps from them";
    return `the routers have not read the local apps of ${awaited.join(", ")} yet, so ${effect}`;
  }

  #notify(): void {
    for (const listener of this.#listeners) listener();
  }
}
