/**
 * Renders one entry of the dashboard's timeline as the cells of a table row: when, where, what, subject and details.
 * An entry is an operator's action, the outage or return of regions or workers, or a change to an app.
 */
import type { TimelineEntry } from "@patina/endpoints";
import type { JSX } from "preact";
import { clock } from "../format.ts";
import { OUTCOME_TONES } from "./events.tsx";
import { appPath, regionPath } from "./navigation.ts";
import { Badge } from "./parts.tsx";
import type { Tone } from "./tones.ts";

export function entryCells(entry: TimelineEntry): (JSX.Element | string)[] {
  const { at, cluster, action, subject, names } = entry;
  const address = subjectAddress(entry);
  return [
    clock(at),
    cluster,
    <Badge tone={badgeTone(entry)} word={action} />,
    <span class="timeline-subject" title={names?.join(", ")}>
      {address === undefined ? (
        subject
      ) : (
        <a data-row href={address}>
          {subject}
        </a>
      )}
    </span>,
    <span class="prose">{detailsText(entry)}</span>,
  ];
}

/** Returns the view to which the subject links. Operations, and entries about several regions, have no link. */
function subjectAddress({ kind, subject, cluster, names }: TimelineEntry): string | undefined {
  if (kind === "app") return appPath(subject);
  if (kind === "worker") return cluster && regionPath(cluster);
  const onlyRegion = kind === "region" && names?.length === 1 ? names[0] : undefined;
  return onlyRegion && regionPath(onlyRegion);
}

function badgeTone({ action, outcome }: TimelineEntry): Tone {
  if (action === "down") return "bad";
  if (action === "return") return "good";
  return outcome === undefined || outcome === "done" ? "idle" : OUTCOME_TONES[outcome];
}

/** Joins the details that the entry has, as in: failed · by alice · “maintenance”. */
function detailsText({ outcome, detail, by, user, reason }: TimelineEntry): string {
  const userSuffix = user === undefined ? "" : ` (${user})`;
  // A caller with a certificate is identified by a `patina:` URI, of which only the last part is shown.
  const who = by && `by ${by.replace(/^patina:.*\//, "")}${userSuffix}`;
  return [outcome !== "done" && outcome, detail, who, reason && `“${reason}”`].filter(Boolean).join(" · ");
}
