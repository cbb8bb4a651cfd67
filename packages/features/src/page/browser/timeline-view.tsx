/**
 * The dashboard's timeline view, which lists what has recently changed in the fleet, newest first. It shows operators'
 * actions, outages and changes to apps from `/v1/timeline`, and lets the user filter them by kind and period.
 */
import type { Timeline, TimelineEntry } from "@patina/endpoints";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { count, number } from "../format.ts";
import { usePolled } from "./data.ts";
import { go, TIMELINE } from "./navigation.ts";
import { Headline, Panel, Table, Waiting } from "./parts.tsx";
import { entryCells } from "./timeline-entry.tsx";

const SPANS = { "10m": "10 minutes", "1h": "hour", "24h": "day", "7d": "week" } as const;
const FILTERS = {
  All: ["operation", "region", "worker", "app"],
  Outages: ["region", "worker"],
  Operations: ["operation"],
  Apps: ["app"],
} as const satisfies Record<string, readonly TimelineEntry["kind"][]>;
/** The most entries that are requested of each kind. */
const ENTRIES_MAX = 200;
/**
 * The most consecutive app entries in the unfiltered list. A large deployment would otherwise push an outage off the
 * screen.
 */
const APPS_IN_A_ROW_MAX = 5;
const GAPS_NAMED_MAX = 3;
const POLL_EVERY_MS = 5000;

export function TimelineView(props: { since: string | null }): JSX.Element {
  const since = Object.hasOwn(SPANS, props.since ?? "") ? (props.since as keyof typeof SPANS) : "1h";
  const [filter, setFilter] = useState<keyof typeof FILTERS>("All");
  const polled = usePolled<Timeline>(`/v1/timeline?since=${since}&limit=${ENTRIES_MAX}`, POLL_EVERY_MS);
  if (polled.data === undefined) return <Waiting {...polled} />;
  // `more` counts the omitted entries of each kind. `missing` lists the clusters that did not respond, and `gaps` those
  // whose history is incomplete.
  const { entries, more, missing, gaps } = polled.data;
  const kinds: readonly TimelineEntry["kind"][] = FILTERS[filter];
  const leftOut = kinds.reduce((sum, kind) => sum + (more[kind] ?? 0), 0);
  const notes: string[] = [];
  if (leftOut > 0) notes.push(`At least ${number(leftOut)} earlier entries are not shown.`);
  for (const { cluster, reason } of gaps.slice(0, GAPS_NAMED_MAX))
    notes.push(`Changes of apps in ${cluster} may be missing: ${reason}.`);
  if (gaps.length > GAPS_NAMED_MAX) notes.push("Run the command above to see the other gaps.");
  const spans = Object.entries(SPANS).map(([span, name]) => (
    <button aria-pressed={span === since} onClick={() => go(`${TIMELINE}?since=${span}`, "replaceState")}>
      Last {name}
    </button>
  ));
  const filters = (Object.keys(FILTERS) as (keyof typeof FILTERS)[]).map((name) => (
    <button aria-pressed={name === filter} onClick={() => setFilter(name)}>
      {name}
    </button>
  ));
  return (
    <>
      <Headline tone={missing.length > 0 ? "warn" : "idle"} title={`What changed in the last ${SPANS[since]}`}>
        {polled.isCurrent ? summary(polled.data) : "Loading."}
        {missing.map(({ cluster, reason }) => ` No data from ${cluster}: ${reason}.`)} {polled.error?.text}
      </Headline>
      <Panel title="Timeline" aside={<code>patina timeline --since {since}</code>}>
        <div class="legend timeline-choices">
          <div class="aside">{filters}</div>
          <div class="aside">{spans}</div>
        </div>
        <Table
          label="Timeline"
          head={["When", "Where", "What", "Subject", "Details"]}
          rows={filter === "All" ? folded(entries) : entries.filter(({ kind }) => kinds.includes(kind))}
          first={50}
          cells={(row) =>
            // A number stands for that many app entries that were folded away.
            typeof row === "number"
              ? ["", "", "", <button onClick={() => setFilter("Apps")}>{count(row, "more change")}</button>, ""]
              : entryCells(row)
          }
        />
        {notes.length > 0 && <p class="note">{notes.join(" ")}</p>}
      </Panel>
    </>
  );
}

/** Shortens each long run of app entries, replacing the excess entries with their count. */
function folded(entries: readonly TimelineEntry[]): (TimelineEntry | number)[] {
  let runLength = 0;
  return entries.flatMap((entry, at): (TimelineEntry | number)[] => {
    runLength = entry.kind === "app" ? runLength + 1 : 0;
    if (runLength <= APPS_IN_A_ROW_MAX) return [entry];
    // An excess entry is dropped, except that the last of a run becomes the count.
    return entries[at + 1]?.kind === "app" ? [] : [runLength - APPS_IN_A_ROW_MAX];
  });
}

function summary({ entries, more }: Timeline): string {
  const part = (filter: keyof typeof FILTERS, noun: string, found: number): string =>
    `${FILTERS[filter].some((kind) => kind in more) ? "at least " : ""}${count(found, noun)}`;
  const apps = new Set(entries.flatMap(({ kind, subject }) => (kind === "app" ? subject : [])));
  const outages = entries.filter(({ kind, action }) => kind !== "operation" && action === "down");
  const operations = entries.filter(({ kind }) => kind === "operation");
  return `The fleet had ${part("Outages", "outage", outages.length)}, ${part("Operations", "operation", operations.length)} and ${part("Apps", "changed app", apps.size)}.`;
}
