/**
 * Determines whether an app is unhealthy in one region, and why. The caller adds the app's rows a page at a time, and
 * then reads `cause`.
 *
 * Machines that were stopped on purpose never count. Machines without an address are not endpoints, so they count only
 * if no machine with an address does. Among the machines that count, one healthy machine makes the app healthy.
 * Otherwise, the last unhealthy machine gives the cause, such as `worker-down`.
 */
import { type EndpointRules, hasAddressValue } from "./endpoint-rules.js";
import type { Cause } from "./out.js";
import type { RegionMachines } from "./region-machines.js";
import { healthOfRow } from "./row-health.js";

/** The health of a group of rows. It is undefined until the group has a row that is meant to serve. */
type GroupHealth = Cause | "passing" | undefined;

export class AppTrouble {
  #withAddress: GroupHealth;
  #withoutAddress: GroupHealth;

  add(region: RegionMachines, rules: EndpointRules): void {
    for (const row of region.instances) {
      if (this.#withAddress === "passing") return;
      const health = healthOfRow(region, row, rules); // Undefined for a machine that was stopped on purpose.
      if (hasAddressValue(row, rules)) this.#withAddress = health ?? this.#withAddress;
      else if (this.#withoutAddress !== "passing") this.#withoutAddress = health ?? this.#withoutAddress;
    }
  }

  /** Undefined unless the app is unhealthy. */
  get cause(): Cause | undefined {
    const health = this.#withAddress ?? this.#withoutAddress;
    return health === "passing" ? undefined : health;
  }
}
