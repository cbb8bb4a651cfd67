/** The table that begins the dashboard's app view. It shows each machine's state, tags, share and cause. */
import { WEIGHTS } from "@patina/endpoints";
import type { JSX } from "preact";
import { percent } from "../format.ts";
import type { Machine } from "./app-machines.ts";
import type { Shares } from "./app-shares.tsx";
import { MachineName } from "./machine-name.tsx";
import { workerPath } from "./navigation.ts";
import { Badge, Panel, Table } from "./parts.tsx";

/** The shares of a complete list add up to 1, apart from this rounding error. */
const ROUNDING_MAX = 1e-9;

export function MachineTable(props: {
  machines: readonly Machine[];
  shares: Shares | undefined;
  /** The client region that the shares apply to. Undefined if the app has only one region. */
  caller: string | undefined;
  isLocal: boolean;
}): JSX.Element {
  const { machines, shares, caller, isLocal } = props;
  return (
    <div class="machines">
      <Panel title="Machines" aside={caller === undefined ? "unhealthy first" : `shares for clients in ${caller}`}>
        <Table
          label="Machines"
          head={["Machine", "State", "Worker", "Address", "Tags", "Share", "Cause"]}
          rows={machines}
          cells={(machine) => {
            const { id, region, worker, address, tags, weight, why, tone, word } = machine;
            // A share of 0 would suggest that the machine is idle, although it serves its own region's clients.
            const servesOthers = isLocal && caller !== undefined && region !== caller;
            const share = shares === undefined || servesOthers ? undefined : shareOf(machine, shares);
            return [
              <MachineName id={id} container={machine.container} />,
              <Badge tone={tone} word={word} />,
              <>
                {worker && <a href={workerPath(region, worker)}>{worker}</a>}
                {caller !== undefined && <small> in {region}</small>}
              </>,
              <code>{address}</code>,
              tags.length > 0 && (
                <span class="tags">
                  {tags.map((tag) => (
                    <span class="chip">{tag}</span>
                  ))}
                </span>
              ),
              <>
                {share !== undefined && <span class="share">{percent(share)}</span>}
                {weight !== WEIGHTS.usual && <small> (weight {weight})</small>}
              </>,
              <span class="reason">{why}</span>,
            ];
          }}
        />
      </Panel>
    </div>
  );
}

/** Undefined if the list of shares is truncated, and does not show whether the machine gets traffic. */
function shareOf({ id, region, weight, tone }: Machine, { machines }: Shares): number | undefined {
  const inRegion = machines.filter((it) => it.region === region);
  const own = inRegion.find((it) => it.id === id);
  if (own !== undefined) return own.share;
  const isComplete = machines.reduce((sum, { share }) => sum + share, 0) > 1 - ROUNDING_MAX;
  if (isComplete || inRegion.length === 0) return 0;
  // A truncated list has an example of each region and weight.
  return tone === "good" ? inRegion.find((it) => it.weight === weight)?.share : undefined;
}
