/** Requests through the proxy must stay in the nearest region while that is healthy, and reach each of its machines. */
import type { Fleet, Machine } from "@patina/testkit";
import { DELAYS_MS } from "../delays.ts";
import { SERVED_APP } from "../services.ts";
import { REGIONS } from "../world.ts";
import { sureMachines } from "./sure.ts";
import type { Verdicts } from "./verdicts.ts";

/** HAProxy takes its machines in turn, but first checks one that has returned. These are the requests of 15 seconds. */
const PASSED_OVER_MAX = 75;

export class Traffic {
  /** How many requests had to stay in the nearest region. */
  judged = 0;
  readonly #world: { readonly fleet: Fleet; readonly verdicts: Verdicts };
  /** By machine that must get traffic, how many requests in a row have gone to others. */
  #passedOver = new Map<Machine, number>();

  constructor(fleet: Fleet, verdicts: Verdicts) {
    this.#world = { fleet, verdicts };
  }

  /** The machine on this worker has answered a request. */
  judge(worker: string, sentMs: number): void {
    const { fleet, verdicts } = this.#world;
    const due = this.#dueAt(sentMs);
    const countOf = (it: Machine): number => (it.worker.name === worker ? 0 : (this.#passedOver.get(it) ?? 0) + 1);
    this.#passedOver = new Map(due.map((machine) => [machine, countOf(machine)]));
    const nearest = due[0]?.worker.cluster;
    if (nearest === undefined) return;
    this.judged++;
    if (
      !fleet.machines
        .lives(SERVED_APP)
        .some(({ machine: { worker: it } }) => it.name === worker && it.cluster === nearest)
    )
      verdicts.fail("traffic", `a request went to ${worker}, although ${nearest} is nearer and healthy`);
    for (const [machine, count] of this.#passedOver)
      if (count > PASSED_OVER_MAX)
        verdicts.fail("traffic", `${machine.worker.name} got none of ${PASSED_OVER_MAX} requests in a row`);
  }

  /** The machines that must get requests. None while the nearest region may be lost or returning, or may have lost most of its hosts. */
  #dueAt(sentMs: number): Machine[] {
    const { fleet, verdicts } = this.#world;
    const sinceMs = sentMs - DELAYS_MS.change;
    const lately = fleet.machines.lives(SERVED_APP).filter(({ endedMs }) => endedMs > sinceMs);
    const nearest = REGIONS.find((region) => lately.some(({ machine }) => machine.worker.cluster === region));
    if (nearest === undefined || verdicts.mayYield(nearest, sinceMs)) return [];
    const sure = sureMachines(this.#world, { app: SERVED_APP, through: "dns" }, sinceMs);
    const near = sure.filter(({ worker }) => worker.cluster === nearest);
    return 2 * near.length >= fleet.hosts(nearest).length ? near : [];
  }
}
