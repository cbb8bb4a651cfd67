/**
 * Serves an app's history on a router, by querying every region and merging the responses. All regions have to be
 * asked, because the global index knows only where an app runs now, not where it used to run. Regions that do not
 * respond are listed in `missing`.
 */
import type { PatinaClient } from "@patina/api";
import { messageOf } from "@patina/base";
import { API } from "@patina/contract";
import { type HistoryEnd, mergeHistories } from "@patina/endpoints";
import type { RegionRequests } from "../context.ts";
import type { HistoryPort } from "./routes.ts";

export function fleetHistory(agents: RegionRequests, regions: () => readonly string[]): HistoryPort {
  /**
   * Sends a request to every region. If an agent's history has a gap because it was down, another agent is tried.
   * Returns the responses as `parts`, and their combined coverage as `end`.
   */
  async function gather<T extends HistoryEnd>(
    request: (client: PatinaClient) => Promise<T>,
  ): Promise<{ parts: T[]; end: HistoryEnd }> {
    const isWhole = (part: T): boolean =>
      part.missing.length === 0 && part.regions.every(({ gaps }) => gaps.length === 0);
    const names = regions().toSorted();
    const outcomes = await Promise.allSettled(names.map(async (region) => agents.ask(region, request, isWhole)));
    const parts = outcomes.flatMap((outcome) => (outcome.status === "fulfilled" ? [outcome.value] : []));
    const missing = outcomes.flatMap((outcome, at) =>
      outcome.status === "fulfilled"
        ? outcome.value.missing
        : [{ region: names[at] ?? "", reason: messageOf(outcome.reason) }],
    );
    return {
      parts,
      end: { regions: parts.flatMap((part) => part.regions), missing, more: parts.some(({ more }) => more) },
    };
  }
  return {
    async changes(app, { sinceMs, untilMs, limit }) {
      const until = untilMs === Infinity ? {} : { until: new Date(untilMs).toISOString() };
      const query = { since: new Date(sinceMs).toISOString(), ...until, limit: String(limit) };
      const { parts, end } = await gather(async (client) => client.history(app, query));
      return { ...mergeHistories(parts, limit), missing: end.missing };
    },
    async machinesAt(app, atMs) {
      const at = new Date(atMs).toISOString();
      const { parts, end } = await gather(async (client) =>
        client.call(API.getPastMachines, { path: { app }, query: { at } }),
      );
      const complete = parts.length > 0 && end.missing.length === 0 && parts.every((part) => part.complete);
      return { at, complete, machines: parts.flatMap((part) => part.machines), ...end };
    },
  };
}
