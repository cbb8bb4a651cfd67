/**
 * The "Traffic split" panel of the dashboard's app view. For clients in each region, it shows which regions receive
 * their traffic. Selecting a client region shows the reason for each destination's share.
 */
import type { Answer, API } from "@patina/contract";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { usePolled } from "./data.js";
import { Panel, Table } from "./parts.js";

type Shares = Answer<typeof API.getShares>;

const EVERY_MS = 2000;
/** How many client regions are shown at first. It is small because each row polls the router separately. */
const CALLERS_FIRST = 6;

const percent = (share: number): string => `${Number((100 * share).toPrecision(3))} %`;
const pathOf = (app: string, near: string): string =>
  `/v1/apps/${encodeURIComponent(app)}/shares?near=${encodeURIComponent(near)}`;

/** `callers` are the client regions. Counts for `unreachable` regions may be outdated, so they are shown as unknown. */
export function AppShares(props: {
  app: string;
  callers: readonly string[];
  unreachable: readonly string[];
}): JSX.Element | null {
  const { app, callers, unreachable } = props;
  const [chosen, choose] = useState<string>();
  const selectedRegion = chosen ?? callers[0];
  const { data } = usePolled<Shares>(selectedRegion && pathOf(app, selectedRegion), EVERY_MS);
  if (data === undefined || data.regions.length === 0) return null;
  // Keep one example machine for each combination of region and weight.
  const examplesByWeight = [...new Map(data.machines.map((it) => [`${it.region} ${it.weight}`, it])).values()];
  return (
    <Panel title="Traffic split" aside="select a region for details">
      <Table
        label="Traffic by calling region"
        head={["Client region", "Destination"]}
        rows={callers}
        first={CALLERS_FIRST}
        cells={(caller) => [
          <button aria-pressed={caller === selectedRegion} onClick={() => choose(caller)}>
            {caller}
          </button>,
          <Destinations app={app} caller={caller} />,
        ]}
      />
      <Table
        label="Shares by region"
        head={["Region", "Healthy", `Share from ${selectedRegion}`, "Reason"]}
        rows={data.regions}
        cells={({ region, passing, counted, share, why }) => [
          region,
          unreachable.includes(region) ? "unknown" : `${passing} of ${counted}`,
          percent(share),
          <span class="reason">{why}</span>,
        ]}
      />
      {examplesByWeight.some(({ weight }) => weight !== 1) && (
        <Table
          label="Shares by weight"
          head={["Region", "Weight", "Share of each machine", "Example"]}
          rows={examplesByWeight}
          cells={({ region, weight, share, id }) => [region, String(weight), percent(share), id]}
        />
      )}
    </Panel>
  );
}

function Destinations({ app, caller }: { app: string; caller: string }): JSX.Element {
  const { data, error } = usePolled<Shares>(pathOf(app, caller), EVERY_MS);
  const parts = data?.regions.flatMap(({ region, share }) => (share > 0 ? `${region} ${percent(share)}` : []));
  return <>{parts === undefined ? (error?.text ?? "…") : parts.join(", ") || "no endpoints"}</>;
}
