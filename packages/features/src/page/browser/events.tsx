/**
 * The dashboard panel that lists a cluster's recent operations, newest first, with who ran each one, why, and its
 * outcome. The fleet view uses it for the global tier, and the region view for one region.
 */
import type { JSX } from "preact";
import type { ClusterReport } from "../../overview-documents.ts";
import { clock } from "../format.ts";
import { Badge, Panel, Table } from "./parts.tsx";

export const OUTCOME_TONES = { done: "good", failed: "bad", interrupted: "warn", unfinished: "warn" } as const;

export function Events(props: { title: string; events: ClusterReport["events"]; command: string }): JSX.Element | null {
  const { title, events, command } = props;
  if (events === undefined) return null;
  return (
    <Panel title={title} aside={<code>{command}</code>}>
      <Table
        label={title}
        head={["When", "What", "Who", "Why", "Outcome"]}
        rows={events}
        first={5}
        cells={({ at, action, subject, by, user, reason, outcome, detail }) => [
          clock(at),
          <span class="prose">{`${action} ${subject}${detail === undefined ? "" : `: ${detail}`}`}</span>,
          user === undefined ? by : `${by} (${user})`,
          <span class="prose">{reason}</span>,
          <Badge tone={OUTCOME_TONES[outcome]} word={outcome} />,
        ]}
      />
    </Panel>
  );
}
