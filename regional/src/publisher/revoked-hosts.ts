/**
 * Exchanges lists of revoked hosts between a region and the routers, so that each tier also rejects the hosts that the
 * other tier has revoked. A router includes a digest of its list in each heartbeat response. The region's publisher
 * passes the digest to `exchangeIfDifferent`.
 */
import { PatinaClient } from "@patina/api";
import { messageOf } from "@patina/base";
import { API } from "@patina/contract";
import { type Daemon, learnRevokedHosts, revokedDigest } from "@patina/daemon";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { PUBLISHER } from "../tier.ts";

export class RevokedHosts {
  readonly #daemon: Daemon;
  /**
   * Both digests at the last exchange. They stay different if an operator has revoked a host in one tier only, and
   * without this field every heartbeat would then repeat the exchange.
   */
  #exchanged = "";
  /** The last error message, kept so that a repeated error is logged only once. */
  #problem = "";

  constructor(daemon: Daemon) {
    this.#daemon = daemon;
  }

  /**
   * Exchanges the full lists once for each new pair of differing digests. `theirs` is the router's digest. A failed
   * exchange is retried after the next heartbeat.
   */
  async exchangeIfDifferent(router: string, theirs: string): Promise<void> {
    const { access, config, log } = this.#daemon;
    const region = config.cluster.name;
    const ours = revokedDigest(access.revocations, region);
    if (theirs === ours || this.#exchanged === ours + theirs) return;
    try {
      const body = { nodes: access.revocations.hostsOf(region) };
      const client = new PatinaClient(router, { timeoutMs: PUBLISHER.answerMs, cluster: GLOBAL_CLUSTER });
      const { nodes } = API.exchangeRevokedHosts.answer().parse(await client.call(API.exchangeRevokedHosts, { body }));
      await learnRevokedHosts(this.#daemon, GLOBAL_CLUSTER, nodes, { caller: { name: router } });
      this.#exchanged = ours + theirs;
      this.#problem = "";
    } catch (thrown) {
      const problem = messageOf(thrown);
      if (problem !== this.#problem) log.warn({ router, problem }, "cannot exchange revoked hosts with the routers");
      this.#problem = problem;
    }
  }
}
