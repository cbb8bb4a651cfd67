/**
 * The "Traffic split" panel of the dashboard's app view. For clients in each region, it shows which regions receive
 * their traffic. Selecting a client region shows the reason for each destination's share.
 */
import type { Answer, API } from "@patina/contract";
import type { JSX } from "preact";
import { percent } from "../format.ts";
import { type Polled, usePolled } from "./data.ts";
import { Panel, Table } from "./parts.tsx";

export type Shares = Answer<typeof API.getShares>;

const EVERY_MS = 2000;
/** How many client regions are shown at first. It is small because each row polls the router separately. */
const CALLERS_FIRST = 6;

/** Polls how the app's traffic is divided for clients in the region `near`. */
export function useShares(app: string, near: string | undefined): Polled<Shares> {
  return usePolled<Shares>(
    near && `/v1/apps/${encodeURIComponent(app)}/shares?near=${encodeURIComponent(near)}`,
    EVERY_MS,
  );
}

/** `callers` are the client regions. Counts for `unreachable` regions may be outdated, so they are shown as unknown. */
export function AppShares(props: {
  app: string;
  callers: readonly string[];
  unreachable: readonly string[];
  selectedRegion: string | undefined;
  /** The shares for clients in the selected region. */
  shares: Shares | undefined;
  choose: (region: string) => void;
}): JSX.Element | null {
  const { app, callers, unreachable, selectedRegion, shares, choose } = props;
  if (shares === undefined || shares.regions.length === 0) return null;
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
        rows={shares.regions}
        cells={({ region, passing, counted, share, why }) => [
          region,
          unreachable.includes(region) ? "unknown" : `${passing} of ${counted}`,
          percent(share),
          <span class="reason">{why}</span>,
        ]}
      />
    </Panel>
  );
}

function Destinations({ app, caller }: { app: string; caller: string }): JSX.Element {
  const { data, error } = useShares(app, caller);
  const parts = data?.regions.flatMap(({ region, share }) => (share > 0 ? `${region} ${percent(share)}` : []));
  return <>{parts === undefined ? (error?.text ?? "…") : parts.join(", ") || "no endpoints"}</>;
}
