/**
 * The dashboard's view of a region's checkpoints (backups). The user picks a point in time, and sees how many rows a
 * restore would undo and how much it would download. The view shows the command to run, but never changes anything
 * itself.
 */
import { backlogText, isOfBackup } from "@patina/health";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { RegionOverview, RestorePoint, RestorePoints, RestorePreview } from "../../overview-documents.js";
import { ago, clock, count, duration, size } from "../format.js";
import { useAgeMs, usePolled } from "./data.js";
import { Facts, Headline, Panel, Table, Waiting } from "./parts.js";
import { regionFindings, type Tone, TONES } from "./tones.js";

const AXIS_LABELS = [
  ["10 s", 1e4],
  ["1 min", 6e4],
  ["10 min", 6e5],
  ["1 h", 36e5],
  ["1 day", 864e5],
  ["30 days", 2592e6],
] as const;

export function CheckpointsView({
  region,
  overview,
}: {
  region: string;
  overview: RegionOverview | undefined;
}): JSX.Element {
  const isDown = overview !== undefined && overview.failure !== null;
  const path = `/v1/regions/${encodeURIComponent(region)}/restore-points`;
  const polled = usePolled<RestorePoints>(path, 3000);
  const ageMs = useAgeMs(polled.atMs);
  const [picked, pick] = useState<RestorePoint>();
  if (polled.data === undefined) return <Waiting {...polled} />;
  const { total, lastDrill } = polled.data;
  const nowMs = polled.data.nowMs + ageMs;
  // Keep the selected checkpoint in the list, even if the agent stops listing it as it gets older.
  const points = [...polled.data.points.filter(({ id }) => id !== picked?.id), ...(picked ? [picked] : [])].sort(
    (a, b) => a.atMs - b.atMs,
  );
  const oldest = points[0];
  const newest = points.at(-1);
  if (oldest === undefined || newest === undefined) {
    return (
      <Headline tone="warn" title={`No checkpoint of ${region} was found`}>
        Check the region's own store with <code>patina checkpoint list --region {region}</code>.
      </Headline>
    );
  }
  const chosen = picked ?? newest;
  const fault = backupFault(overview);
  const lastTested = points.findLast(({ isProved }) => isProved);
  return (
    <>
      <Headline
        tone={fault?.tone ?? (lastTested && !isDown ? "good" : "idle")}
        title={`${region} has ${count(total, "checkpoint")}`}
      >
        <b>{fault?.text ?? backupText(overview)}</b> The newest was taken {ago(nowMs - newest.atMs)}, the oldest{" "}
        {ago(nowMs - oldest.atMs)}.{" "}
        {lastTested
          ? `The full copy of ${clock(lastTested.atMs)} has passed a test restore.`
          : "No test restore has run yet."}{" "}
        {polled.error?.text}
      </Headline>
      <Panel title="Choose a time" aside="tall: full copy · ✓ restore tested">
        <Timeline {...{ points, chosen, nowMs, pick }} />
        <label class="slider">
          <input
            type="range"
            max={points.length - 1}
            value={points.indexOf(chosen)}
            aria-valuetext={clock(chosen.atMs)}
            onInput={(event) => pick(points[event.currentTarget.valueAsNumber])}
          />
          Step through the checkpoints
        </label>
      </Panel>
      <Preview {...{ region, isDown, path, chosen, lastDrill }} ageMs={nowMs - chosen.atMs} />
      <Panel title="Checkpoints" aside="newest first">
        <CheckpointTable {...{ points, chosen, pick }} />
      </Panel>
    </>
  );
}

function CheckpointTable(props: {
  points: readonly RestorePoint[];
  chosen: RestorePoint;
  pick: (point: RestorePoint) => void;
}): JSX.Element {
  const { points, chosen, pick } = props;
  return (
    <Table
      label="Checkpoints"
      head={["Taken", "Kind", "Generation"]}
      rows={points.toReversed()}
      first={5}
      cells={(point) => [
        <button data-row aria-pressed={point === chosen} onClick={() => pick(point)}>
          {clock(point.atMs)}
        </button>,
        point.isBase ? `full copy${point.isProved ? ", restore tested" : ""}` : "changes",
        point.generation,
      ]}
    />
  );
}

/** Draws the checkpoints on a time axis. The scale is logarithmic, because older checkpoints are sparser. */
function Timeline(props: {
  points: readonly RestorePoint[];
  chosen: RestorePoint;
  nowMs: number;
  pick: (point: RestorePoint) => void;
}): JSX.Element {
  const { points, chosen, nowMs, pick } = props;
  // The axis covers at least 90 seconds, and leaves a margin before the oldest checkpoint.
  const spanMs = Math.max(90_000, (nowMs - (points[0] ?? chosen).atMs) * 1.3);
  const positionOf = (age: number): { left: string } => ({
    left: `${100 - (100 * Math.log1p(Math.max(0, age) / 5000)) / Math.log1p(spanMs / 5000)}%`,
  });
  return (
    <div class="timeline" aria-hidden="true">
      {AXIS_LABELS.filter(([, ms]) => ms < spanMs).map(([name, ms]) => (
        <span style={positionOf(ms)}>{name}</span>
      ))}
      <span style={positionOf(0)}>now</span>
      {points.map((point) => (
        <i
          class={[point.isBase && "base", point.isProved && "proved", point === chosen && "chosen"]
            .filter(Boolean)
            .join(" ")}
          style={positionOf(nowMs - point.atMs)}
          title={clock(point.atMs)}
          onClick={() => pick(point)}
        />
      ))}
    </div>
  );
}

function Preview(
  props: { region: string; isDown: boolean; path: string; chosen: RestorePoint; ageMs: number } & Pick<
    RestorePoints,
    "lastDrill"
  >,
): JSX.Element {
  const { region, isDown, path, chosen, ageMs, lastDrill } = props;
  const polled = usePolled<RestorePreview>(`${path}/${chosen.id}`, 30_000);
  const [copied, setCopied] = useState("");
  // `isCurrent` is false while the data still belongs to the previously chosen checkpoint.
  const preview = polled.isCurrent ? polled.data : undefined;
  // `beyond` counts each table's rows that were written after the checkpoint, and is null if the region is down.
  // Patina's internal tables are left out of the sum.
  const undoneRows =
    preview?.beyond &&
    Object.entries(preview.beyond).reduce((sum, [table, rows]) => sum + (table.startsWith("_patina") ? 0 : rows), 0);
  const command = isDown
    ? `patina region restore --region ${region} --from ${chosen.id}`
    : `patina region rollback --region ${region} --to ${chosen.id}`;
  return (
    <Panel title={`Restore to ${clock(chosen.atMs)}`} aside={polled.error?.text}>
      <Facts
        kind="figures"
        facts={[
          ["Goes back", duration(ageMs)],
          ["Undoes", typeof undoneRows === "number" ? count(undoneRows, "row") : "unknown"],
          ["Each worker fetches", preview ? size(preview.storedBytes) : "unknown"],
          ["Test restore took", lastDrill ? `${(lastDrill.tookMs / 1000).toFixed(1)} s` : "unknown"],
        ]}
      />
      <div class="command">
        <code>{command}</code>
        {isSecureContext && (
          <button onClick={() => void navigator.clipboard.writeText(command).then(() => setCopied(command))}>
            {copied === command ? "Copied" : "Copy"}
          </button>
        )}
      </div>
      <p class="note">
        {isDown && "Restore a region only if its data is lost: after a network partition, it recovers by itself. "}
        This page changes nothing. Add <code>--dry-run</code> to see the plan first.
      </p>
    </Panel>
  );
}

/** Says whether the backup is up to date, and so whether losing the region now would lose changes. */
function backupText(overview: RegionOverview | undefined): string {
  const waitingMs = overview?.failure === null ? overview.report?.checkpoints?.waitingMs : undefined;
  if (waitingMs === undefined) return "It is unknown whether the backup is up to date.";
  return waitingMs === 0
    ? "The backup is up to date."
    : `The backup is ${backlogText(waitingMs)}. If the region lost all its disks now, newer changes would be lost.`;
}

function backupFault(overview: RegionOverview | undefined): { tone: Tone; text: string } | undefined {
  const finding = overview && regionFindings(overview).find(({ name }) => isOfBackup(name));
  return finding && { tone: TONES[finding.severity], text: `${finding.title}. ${backupText(overview)}` };
}
