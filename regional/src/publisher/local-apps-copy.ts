/**
 * Gives a new region the fleet's local apps. While the region has no record of its own, its publisher copies the
 * routers' record. After that, only an operator changes the region's record, so a fault at the routers cannot.
 */
import { PatinaClient } from "@patina/api";
import { messageOf } from "@patina/base";
import { API } from "@patina/contract";
import { changeLocalApps, type Daemon } from "@patina/daemon";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { PUBLISHER } from "../tier.ts";

export class LocalAppsCopy {
  readonly #daemon: Daemon;
  /** The last error message, kept so that a repeated error is logged only once. */
  #problem = "";

  constructor(daemon: Daemon) {
    this.#daemon = daemon;
  }

  /** Call it after each heartbeat to a router that has local apps, which also retries a failed copy. */
  async copyIfNew(router: string): Promise<void> {
    if (!this.#lacksRecord) return;
    try {
      const client = new PatinaClient(router, { timeoutMs: PUBLISHER.answerMs, cluster: GLOBAL_CLUSTER });
      const { patterns } = API.getLocalApps.answer().parse(await client.call(API.getLocalApps));
      // An operator's change may have arrived meanwhile.
      if (this.#lacksRecord && patterns.length > 0)
        await changeLocalApps(this.#daemon, { caller: { name: router } }, { add: patterns });
    } catch (thrown) {
      const problem = messageOf(thrown);
      if (problem !== this.#problem) this.#daemon.log.warn({ router, problem }, "cannot copy the routers' local apps");
      this.#problem = problem;
    }
  }

  get #lacksRecord(): boolean {
    const { database, replica } = this.#daemon;
    return database.orders.localApps === undefined && replica.may("count-as-current");
  }
}
