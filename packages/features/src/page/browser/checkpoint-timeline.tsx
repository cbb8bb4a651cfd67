/**
 * Draws a region's checkpoints (backups) as clickable marks on a time axis that ends at the present. The scale is
 * logarithmic, because older checkpoints are sparser. Full checkpoints (`isBase`) are taller, and those that have
 * passed a test restore (`isProved`) get a tick.
 */
import type { JSX } from "preact";
import type { RestorePoint } from "../../overview-documents.ts";
import { clock } from "../format.ts";

const AXIS_LABELS = [
  ["10 s", 1e4],
  ["1 min", 6e4],
  ["10 min", 6e5],
  ["1 h", 36e5],
  ["1 day", 864e5],
  ["30 days", 2592e6],
] as const;

/** The scale is nearly linear below this age. Ages of 0, 5, 15 and 35 seconds are equally far apart. */
const SCALE_UNIT_MS = 5000;

/** `points` are sorted oldest first. */
export function Timeline(props: {
  points: readonly RestorePoint[];
  chosen: RestorePoint;
  nowMs: number;
  pick: (point: RestorePoint) => void;
}): JSX.Element {
  const { points, chosen, nowMs, pick } = props;
  // The axis covers at least 90 seconds, and leaves a margin before the oldest checkpoint.
  const spanMs = Math.max(90_000, (nowMs - (points[0] ?? chosen).atMs) * 1.3);
  const logScale = (ageMs: number): number => Math.log1p(Math.max(0, ageMs) / SCALE_UNIT_MS);
  const positionOf = (ageMs: number): { left: string } => {
    const percentFromRight = (100 * logScale(ageMs)) / logScale(spanMs);
    return { left: `${100 - percentFromRight}%` };
  };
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
