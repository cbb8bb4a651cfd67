/**
 * Lists the regions on the dashboard's start page, each with a badge for its health and its key figures. A small fleet
 * gets a card per region, and a large fleet gets a table.
 */
import type { JSX } from "preact";
import type { RegionOverview } from "../../overview-documents.ts";
import { regionPath } from "./navigation.ts";
import { Badge, Facts, Panel, Table } from "./parts.tsx";
import { regionFacts } from "./region-facts.tsx";
import { regionStatusOf } from "./tones.ts";

/** With more regions than this, a table replaces the cards. */
const CARDS_MAX = 9;

export function RegionList({ regions }: { regions: readonly RegionOverview[] }): JSX.Element {
  if (regions.length > CARDS_MAX) return <RegionTable regions={regions} />;
  return (
    <div class="cards">
      {regions.map((region) => (
        <Card key={region.region} of={region} />
      ))}
    </div>
  );
}

function Card({ of: overview }: { of: RegionOverview }): JSX.Element {
  const status = regionStatusOf(overview);
  return (
    <section class={`panel card ${status.tone}`}>
      <div class="panel-head">
        <h2>
          <a data-row href={regionPath(overview.region)}>
            {overview.region}
          </a>
        </h2>
        <Badge {...status} />
      </div>
      <Facts kind="facts" facts={regionFacts(overview)} />
    </section>
  );
}

function RegionTable({ regions }: { regions: readonly RegionOverview[] }): JSX.Element {
  // All regions have the same figures, so the first region supplies the column names.
  const head = [
    "Region",
    "State",
    ...regions
      .slice(0, 1)
      .flatMap(regionFacts)
      .map(([name]) => name),
  ];
  return (
    <Panel title="Regions" aside="unhealthy first">
      <Table
        label="Regions"
        head={head}
        rows={regions}
        cells={(it) => [
          <a data-row href={regionPath(it.region)}>
            {it.region}
          </a>,
          <Badge {...regionStatusOf(it)} />,
          ...regionFacts(it).map(([, value]) => value),
        ]}
      />
    </Panel>
  );
}
