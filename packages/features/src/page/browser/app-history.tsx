/**
 * The History panel of the dashboard's app view. It charts and lists the changes to an app's machines over a chosen
 * period. With a slider, the user can also see which machines the app had at an earlier moment.
 */
import {
  describeChange,
  type HistoryChange,
  type HistoryEnd,
  type PastMachines,
  statusInHistory,
} from "@patina/endpoints";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { clock, count } from "../format.ts";
import { usePolled } from "./data.ts";
import { MachineName } from "./machine-name.tsx";
import { Badge, Bars, Panel, Table } from "./parts.tsx";
import { toneOfStatus } from "./tones.ts";

const SPANS = [
  ["10 min", 600],
  ["2 hours", 7200],
  ["1 day", 86_400],
  ["7 days", 604_800],
] as const;
const BARS = 120;

function StatusCell({ status, cause }: { status: string; cause?: string | undefined }): JSX.Element {
  return (
    <>
      <Badge tone={toneOfStatus(status)} word={status} />
      {cause !== undefined && <small class="cause">{cause}</small>}
    </>
  );
}

export function AppHistory({ app }: { app: string }): JSX.Element {
  const [[name, seconds], setSpan] = useState<(typeof SPANS)[number]>(SPANS[1]);
  // The moment chosen with the slider. It is undefined for "now", when the panel lists changes instead of machines.
  const [atMs, setAtMs] = useState<number>();
  const path = `/v1/apps/${encodeURIComponent(app)}/history`;
  const { data = [], error } = usePolled<(HistoryChange | { end: HistoryEnd })[]>(
    `${path}?since=${seconds}s&limit=1000`,
    5000,
  );
  const past = usePolled<PastMachines>(
    atMs === undefined ? undefined : `${path}/machines?at=${new Date(atMs).toISOString()}`,
    30_000,
  );
  // The response has one line per change, and a final `end` line that says how complete the history is.
  const changes = data.filter((line) => "at" in line);
  const end = data.find((line) => "end" in line)?.end;
  const barMs = (seconds * 1000) / BARS;
  const bars = countPerBar(changes, barMs);
  // The slider has one step per bar. Step 0 is the start of the period, and step `BARS` is now.
  const choose = (step: number): void => setAtMs(step >= BARS ? undefined : Date.now() - (BARS - step) * barMs);
  const spans = SPANS.map((span) => (
    <button aria-pressed={span[0] === name} onClick={() => setSpan(span)}>
      {span[0]}
    </button>
  ));
  // `isCurrent` is false while the data still belongs to an earlier position of the slider.
  const pastMachines = atMs !== undefined && past.isCurrent ? past.data : undefined;
  return (
    <Panel title="History" aside={spans}>
      <Bars
        label={`${end?.more === true ? "the last " : ""}${count(changes.length, "change")}`}
        bars={bars}
        from={`${name} ago`}
      />
      <label class="slider">
        <input
          type="range"
          max={BARS}
          value={atMs === undefined ? BARS : BARS - Math.round((Date.now() - atMs) / barMs)}
          aria-valuetext={atMs === undefined ? "now" : clock(atMs)}
          onInput={(event) => choose(event.currentTarget.valueAsNumber)}
        />
        {atMs === undefined ? "Drag the slider to see the machines at an earlier time" : `Machines at ${clock(atMs)}`}
      </label>
      {atMs === undefined ? <Changes changes={changes} /> : <MachinesAtMoment past={pastMachines} />}
      <p class="note">{error?.text ?? coverage(atMs === undefined ? end : pastMachines)}</p>
    </Panel>
  );
}

/** Counts the changes in each bar of the chart, oldest first. A change outside the period goes to the nearest bar. */
function countPerBar(changes: readonly HistoryChange[], barMs: number): number[] {
  const barIndexes = changes.map(({ at }) => {
    const barsAgo = Math.ceil((Date.now() - Date.parse(at)) / barMs);
    return Math.max(0, Math.min(BARS - 1, BARS - barsAgo));
  });
  return Array.from({ length: BARS }, (_, bar) => barIndexes.filter((barIndex) => barIndex === bar).length);
}

function MachinesAtMoment({ past }: { past: PastMachines | undefined }): JSX.Element | null {
  if (past === undefined) return null;
  // An empty table says "None.", which an incomplete history does not prove.
  if (!past.complete && past.machines.length === 0) return null;
  return (
    <Table
      label="Machines at that time"
      head={["Machine", "State", "Region", "Worker", "Address"]}
      rows={past.machines}
      cells={(it) => [
        <MachineName id={it.id} container={it.container} />,
        <StatusCell status={statusInHistory(it)} cause={it.cause} />,
        it.region,
        it.worker,
        <code class="reason">{it.address}</code>,
      ]}
    />
  );
}

function Changes({ changes }: { changes: readonly HistoryChange[] }): JSX.Element {
  return (
    <Table
      label="Changes"
      head={["Time", "Change", "Machine", "Region", "Worker", "Address"]}
      rows={changes}
      first={5}
      cells={({ at, id, region, from, to }) => [
        clock(at),
        <StatusCell {...describeChange({ from, to })} />,
        <MachineName id={id} container={(to ?? from)?.container} />,
        region,
        transition(from?.worker, to?.worker),
        <code class="reason">{transition(from?.address, to?.address)}</code>,
      ]}
    />
  );
}

/** Formats a change as "old → new", or as a single value if it did not change. */
function transition(...values: readonly (string | null | undefined)[]): string {
  return [...new Set(values)].filter(Boolean).join(" → ");
}

/** Describes how complete the history is: when it begins, and which regions have gaps or did not respond. */
function coverage(end: HistoryEnd | undefined): string {
  if (end === undefined) return "Loading.";
  const since = end.regions
    .map((it) => it.complete_since)
    .sort()
    .at(-1);
  const gapped = end.regions.filter(({ gaps }) => gaps.length > 0).map(({ region }) => region);
  return [
    since === undefined ? "" : `Recorded since ${clock(since)}.`,
    gapped.length === 0 ? "" : `Restarts have left gaps in ${gapped.join(", ")}.`,
    end.missing[0] === undefined
      ? ""
      : `Unknown for ${end.missing.map(({ region }) => region).join(", ")}: ${end.missing[0].reason}.`,
  ].join(" ");
}
