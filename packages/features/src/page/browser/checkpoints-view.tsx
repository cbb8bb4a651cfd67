/**
 * The dashboard's view of a region's checkpoints (backups). The user picks a point in time, and sees how many rows a
 * restore would undo and how much it would download. The view shows the command to run, but never changes anything
 * itself.
 */
import { backlogText, isOfBackup } from "@patina/health";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { RegionOverview, RestorePoint, RestorePoints } from "../../overview-documents.ts";
import { ago, clock, count } from "../format.ts";
import { Timeline } from "./checkpoint-timeline.tsx";
import { useAgeMs, usePolled } from "./data.ts";
import { Headline, Panel, Table, Waiting } from "./parts.tsx";
import { Preview } from "./restore-preview.tsx";
import { regionFindings, type Tone, TONES } from "./tones.ts";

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
  const points = polled.data.points.filter(({ id }) => id !== picked?.id);
  if (picked !== undefined) points.push(picked);
  points.sort((a, b) => a.atMs - b.atMs);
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
