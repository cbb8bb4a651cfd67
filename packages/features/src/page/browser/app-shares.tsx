/** How the router divides an app's traffic among its regions and weights, and why. */
import type { Answer, API } from "@patina/contract";
import type { JSX } from "preact";
import { usePolled } from "./data.js";
import { Panel, Table } from "./parts.js";

const percent = (share: number): string => `${Number((100 * share).toPrecision(3))} %`;

export function AppShares({ app }: { app: string }): JSX.Element | null {
  const { data } = usePolled<Answer<typeof API.getShares>>(`/v1/apps/${encodeURIComponent(app)}/shares`, 2000);
  if (data === undefined || data.regions.length === 0) return null;
  const weights = [...new Map(data.machines.map((it) => [`${it.region} ${it.weight}`, it])).values()];
  return (
    <Panel title="Shares of the traffic" aside="for a caller near this router">
      <Table
        label="Shares by region"
        head={["Region", "Passing", "Share", "Because"]}
        rows={data.regions}
        cells={({ region, passing, counted, share, why }) => [region, `${passing} of ${counted}`, percent(share), why]}
      />
      {weights.some(({ weight }) => weight !== 1) && (
        <Table
          label="Shares by weight"
          head={["Region", "Weight", "Share of each machine", "Such as"]}
          rows={weights}
          cells={({ region, weight, share, id }) => [region, String(weight), percent(share), id]}
        />
      )}
    </Panel>
  );
}
