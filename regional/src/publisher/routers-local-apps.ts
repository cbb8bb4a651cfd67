/**
 * Gives a new region the routers' local apps, once. A region that was already connected to routers keeps its own rule.
 * After its first heartbeat, a new region looks like such a one, so it records beforehand that it is awaiting the rule.
 */
import { PatinaClient } from "@patina/api";
import { messageOf } from "@patina/base";
import { API } from "@patina/contract";
import { awaitLocalApps, type Daemon, hasRoutersLocalApps, takeLocalApps } from "@patina/daemon";
import { isFirstContact, isInheritable } from "@patina/endpoints";
import { GLOBAL_CLUSTER, isUnreachable } from "@patina/operator";
import { monotonicMs } from "@patina/system";
import { PUBLISHER } from "../tier.ts";

export class RoutersLocalApps {
  readonly #daemon: Daemon;
  readonly #startedMs = monotonicMs();
  /** What this agent has found out before its first heartbeat was accepted. */
  #isNewRegion: boolean | undefined;
  /** The last error message, kept so that a repeated error is logged only once. */
  #problem = "";

  constructor(daemon: Daemon) {
    this.#daemon = daemon;
  }

  /** Throws only if the router is unreachable. Any other failure is retried with the next heartbeat. */
  async beforeHeartbeat(router: string): Promise<void> {
    if (hasRoutersLocalApps(this.#daemon)) return;
    try {
      await this.#transfer(new PatinaClient(router, { timeoutMs: PUBLISHER.answerMs, cluster: GLOBAL_CLUSTER }));
    } catch (thrown) {
      if (isUnreachable(thrown)) throw thrown;
      const problem = messageOf(thrown);
      if (problem !== this.#problem) this.#daemon.log.warn({ router, problem }, "cannot copy the routers' local apps");
      this.#problem = problem;
    }
  }

  /** The heartbeat has erased the evidence. If in doubt, copying the rule is safer than lacking it. */
  onHeartbeatAccepted(): void {
    this.#isNewRegion ??= true;
  }

  async #transfer(router: PatinaClient): Promise<void> {
    const daemon = this.#daemon;
    const isAwaited = (): boolean => daemon.database.orders.areLocalAppsAwaited;
    if (!isAwaited()) this.#isNewRegion ??= await this.#isUnknownTo(router);
    if (this.#isNewRegion === true && !isAwaited()) await awaitLocalApps(daemon);
    // A stale replica may lack a record of the transfer, or of the wait.
    if (!daemon.replica.may("count-as-current")) return;
    if (!isAwaited()) return takeLocalApps(daemon, GLOBAL_CLUSTER, [], router.url);

    const rule = API.getLocalApps.answer().parse(await router.call(API.getLocalApps));
    if (isInheritable(rule) && isAwaited()) await takeLocalApps(daemon, GLOBAL_CLUSTER, rule.patterns, router.url);
  }

  async #isUnknownTo(router: PatinaClient): Promise<boolean> {
    const { database, joining } = this.#daemon;
    const dataAgeMs = joining.beganEmpty ? monotonicMs() - this.#startedMs : Infinity;
    const { regions } = await router.call(API.listRegions);
    return isFirstContact(regions.find(({ region }) => region === database.cluster.name)?.ageMs, dataAgeMs);
  }
}
