/**
 * Decides when a router looks for an app beyond the regions that its index lists. If those have no healthy machine, it
 * also asks the fallback regions: those for which the index may be outdated.
 */
import { type PlannedRequest, needsFallback, type Plan } from "@patina/placement";
import type { CollectedRegions } from "./collected-regions.js";

export class FallbackRegions {
  readonly #unhealthyApps = new Set<string>();

  /** `collected` has the answers of the regions that the index lists. Returns the further regions to ask. */
  choose(app: string, plan: Plan, collected: CollectedRegions): readonly PlannedRequest[] {
    const hasHealthyMachine = !needsFallback(plan, collected.answers);
    if (hasHealthyMachine) {
      this.#unhealthyApps.delete(app);
      return [];
    }
    this.#unhealthyApps.add(app);
    // A region whose first answer is still awaited may have a healthy machine, so the fallback waits for it.
    return collected.awaited.size > 0 ? [] : plan.fallback;
  }

  /** The apps without a healthy machine. Only they are affected when the fallback regions change. */
  unhealthyApps(): string[] {
    return [...this.#unhealthyApps];
  }

  forget(app: string): void {
    this.#unhealthyApps.delete(app);
  }
}
