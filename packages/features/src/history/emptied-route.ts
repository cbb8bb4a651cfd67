/**
 * Adds the API route that lists this region's "emptied" apps, which are those that have just lost their last endpoint.
 * `patina status` and the dashboard show them. The list is derived from the agent's history of machine changes, and the
 * response says why it may be incomplete, for example because the history is behind.
 */
import { serve } from "@patina/api";
import { safeWallMsOf } from "@patina/base";
import { API } from "@patina/contract";
import { startedStateOf } from "@patina/endpoints";
import { everySecondsWithoutOverlap, systemNow } from "@patina/system";
import type { RegionalContext } from "../context.ts";
import { notConfigured } from "../on-demand.ts";
import { EmptiedAppFinder } from "./emptied-apps.ts";
import type { HistoryJournal } from "./journal.ts";
import type { Recorder } from "./recorder.ts";

const READ_AHEAD_EVERY_SECONDS = 2;
const nowMs = (): number => Math.floor(safeWallMsOf(systemNow()));

/**
 * Returns a warning if the history cannot tell which machines were endpoints. `requiredColumns` are the columns that
 * the setting `endpoints.only` tests to select endpoints. The history can apply such a test only to `state`.
 */
function describeUnrecordedColumn(requiredColumns: readonly string[]): string | undefined {
  const column = requiredColumns.find((name) => name.toLowerCase() !== "state");
  return column && `endpoints.only uses the column ${column}, which the history does not record`;
}

/** Adds the route. `recorder` writes the history to the journal, a SQLite file. Without it, the history is off. */
export function addEmptiedRoute(context: RegionalContext, recorder: Recorder | undefined): void {
  const { daemon, routes, endpointRules, view } = context;
  const options = { startedState: startedStateOf(endpointRules), isInDemand: (app: string) => view.isSubscribed(app) };
  const limitation = describeUnrecordedColumn(Object.keys(endpointRules.only));
  // A finder remembers how far it has read. If the recorder replaces a damaged journal, a new finder starts over.
  const finders = new WeakMap<HistoryJournal, EmptiedAppFinder>();
  const finderOf = (journal: HistoryJournal): EmptiedAppFinder => {
    const finder = finders.get(journal) ?? new EmptiedAppFinder(journal, options);
    finders.set(journal, finder);
    return finder;
  };

  serve(routes, API.listEmptiedApps, async () => {
    if (recorder === undefined) throw notConfigured("history", "history.enabled");
    const find = async (journal: HistoryJournal) => finderOf(journal).find(nowMs());
    const { backlog } = recorder; // The number of changes not yet in the journal, or 0 if there are only a few.
    // The recorder is up to date, apart from the last 50 ms or so. `ask` saves the journal, and then runs `find`.
    if (backlog === 0) return { ...(await recorder.ask(find)), limitation };
    // The recorder is far behind. `askAtOnce` runs `find` on the journal as it is, so mark the list as incomplete.
    const behind = `its history is still recording ${backlog.toLocaleString("en-US")} changes`;
    return { ...(await recorder.askAtOnce(find)), isWhole: false, limitation: limitation ?? behind };
  });

  if (recorder === undefined) return;
  // Keep up with the journal between requests, or the first request after a mass outage would time out.
  const readAhead = async (): Promise<void> =>
    recorder
      .askAtOnce(async (journal) => finderOf(journal).readAhead(nowMs()))
      .catch((err: unknown) => daemon.log.debug({ err }, "cannot read the history ahead of a request"));
  daemon.onStop(everySecondsWithoutOverlap(READ_AHEAD_EVERY_SECONDS, readAhead));
}
