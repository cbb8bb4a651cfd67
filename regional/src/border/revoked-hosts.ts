/** Exchanges revoked hosts with the routers, so that each tier refuses those of the other one. */
import { PatinaClient } from "@patina/api";
import { messageOf } from "@patina/base";
import { API } from "@patina/contract";
import { type Daemon, revokedDigest } from "@patina/daemon";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { BORDER } from "../tier.js";

export class RevokedHosts {
  readonly #daemon: Daemon;
  /** Both digests at the last exchange. They stay different if an operator has revoked a host in one tier only. */
  #exchanged = "";
  #problem = "";

  constructor(daemon: Daemon) {
    this.#daemon = daemon;
  }

  /** `theirs` is from the answer to a heartbeat; routers of earlier releases send none. The next heartbeat repeats a failed exchange. */
  async compare(router: string, theirs: string | undefined): Promise<void> {
    if (theirs === undefined) return;
    const { access, config, log } = this.#daemon;
    const region = config.cluster.name;
    const ours = revokedDigest(access.revocations, region);
    if (theirs === ours || this.#exchanged === ours + theirs) return;
    try {
      const body = { nodes: access.revocations.hostsOf(region) };
      const client = new PatinaClient(router, { timeoutMs: BORDER.answerMs });
      const { nodes } = API.exchangeRevokedHosts.answer().parse(await client.call(API.exchangeRevokedHosts, { body }));
      await access.learnRevoked(GLOBAL_CLUSTER, nodes, router);
      [this.#exchanged, this.#problem] = [ours + theirs, ""];
    } catch (thrown) {
      const problem = messageOf(thrown);
      if (problem !== this.#problem) log.warn({ router, problem }, "cannot exchange revoked hosts with the routers");
      this.#problem = problem;
    }
  }
}
