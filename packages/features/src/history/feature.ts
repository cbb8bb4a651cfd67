/**
 * The history feature, which records which machines ran where and when. Each worker writes the changes in its region to
 * a local journal, `history.db`, and serves the history and timeline routes from it. A router keeps no journal, and
 * serves the same routes by merging the responses of all regions. Manual: ops/guide/operate/undo.md#an-apps-history.
 */
import type { Feature } from "@patina/daemon";
import { systemNow } from "@patina/system";
import { z } from "zod";
import type { GlobalContext, RegionalContext } from "../context.ts";
import { notConfigured } from "../on-demand.ts";
import { changesIn, machinesAt } from "./answers.ts";
import { addEmptiedRoute } from "./emptied-route.ts";
import { fleetHistory } from "./fleet-history.ts";
import type { AskJournal } from "./recorder.ts";
import { addHistoryRoutes, addTimelineRoute, type HistoryPort } from "./routes.ts";
import { fleetTimeline, regionTimeline } from "./timeline.ts";

const DAY_MS = 86_400_000;
const wallMs = (): number => systemNow().wallMs;

const sections = {
  history: z
    .strictObject({
      enabled: z
        .boolean()
        .default(false)
        .describe("Records each change of a machine's state, worker, address or weight."),
      days: z.number().positive().max(3650).default(7).describe("Deletes changes after this many days."),
      changes_max: z
        .number()
        .int()
        .positive()
        .default(500_000)
        .describe("Deletes the oldest changes beyond this number."),
    })
    .prefault({})
    .describe("The history of machine changes, which is kept in the local file `history.db`."),
};

export const regionalHistory: Feature<RegionalContext, typeof sections> = {
  sections,
  async start(context, config) {
    const { daemon, routes, endpointRules } = context;
    const { enabled, days, changes_max: changesMax } = config.history;
    const options = { keepMs: days * DAY_MS, changesMax, addressColumn: endpointRules.addressColumn };
    const recorder = enabled ? new (await import("./recorder.ts")).Recorder(daemon, options) : undefined;
    daemon.onStop(async () => recorder?.close());
    const ask: AskJournal = async (question) => {
      if (recorder === undefined) throw notConfigured("history", "history.enabled");
      return recorder.ask(question);
    };
    const { name: region } = daemon.database.cluster;
    const history: HistoryPort = {
      changes: async (app, range) => ask((journal) => changesIn(journal, region, app, range)),
      machinesAt: async (app, atMs) => ask(async (journal) => machinesAt(journal, region, app, atMs)),
    };
    addHistoryRoutes(routes, history, wallMs);
    addTimelineRoute(routes, async (range) => regionTimeline(daemon, ask, range), wallMs);
    addEmptiedRoute(context, recorder);
  },
};

export const globalHistory: Feature<GlobalContext> = {
  sections: {},
  start(context) {
    const { routes, agents, regions } = context;
    addHistoryRoutes(routes, fleetHistory(agents, regions), wallMs);
    addTimelineRoute(routes, async (range) => fleetTimeline(context, range), wallMs);
  },
};
