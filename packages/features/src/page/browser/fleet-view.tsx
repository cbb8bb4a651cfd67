/**
 * The dashboard's start page, which shows whether the fleet is healthy and, if not, where the problem is. Its headline
 * comes from the same findings as `patina status`. Below that are the key figures, a map, a card for each region, and
 * the list of apps.
 */
import { backlogText, factsOfFleet, judgeFleet, uncheckedText } from "@patina/health";
import type { JSX } from "preact";
import type { FleetOverview, RegionOverview } from "../../overview-documents.js";
import { ago, count, number } from "../format.js";
import { AppList } from "./app-list.js";
import { Events } from "./events.js";
import { regionPath } from "./navigation.js";
import { Badge, type Fact, Facts, Headline, Panel, Share, Table } from "./parts.js";
import { serverOf, regionStatusOf, TONE_ORDER, workerCount } from "./tones.js";
import { Verdict } from "./verdict.js";
import { WorldMap } from "./world-map.js";

/** With more regions than this, a table replaces the cards. */
const CARDS_MAX = 9;

/** `isOld` is true if the agent has stopped responding, so that `fleet` is out of date. */
export function FleetView({ fleet, isOld }: { fleet: FleetOverview; isOld: boolean }): JSX.Element {
  const { apps, routers } = fleet;
  const server = serverOf(fleet);
  const rank = (region: RegionOverview): number => TONE_ORDER.indexOf(regionStatusOf(region).tone);
  const regions = fleet.regions.toSorted((a, b) => rank(a) - rank(b));
  const findings = judgeFleet(factsOfFleet(fleet));
  const unchecked = uncheckedText(fleet.hurt?.emptied?.unchecked ?? []);
  const sum = (valueOf: (region: RegionOverview) => number): number =>
    regions.reduce((total, region) => total + valueOf(region), 0);
  const healthyRegions = sum((region) => Number(regionStatusOf(region).tone === "good"));
  const runningWorkers = sum(({ report, failure }) => (failure === null ? (report?.workers.alive ?? 0) : 0));
  const figures: Fact[] = [
    ["Regions healthy", <Share part={healthyRegions} whole={regions.length} />],
    [
      "Workers running",
      <Share
        part={runningWorkers}
        whole={sum(({ report }) => workerCount(report))}
        isOpen={regions.some(({ report }) => report === null)}
      />,
    ],
    server === "router"
      ? ["Routers running", <Share part={routers.workers.alive ?? 0} whole={workerCount(routers)} />]
      : ["Routers", <small>none needed</small>],
    ["Apps", number(apps)],
  ];
  return (
    <>
      {isOld ? (
        <Headline tone="idle" title="The fleet's health is unknown">
          The {server} that serves this page does not answer, but running workers keep answering lookups. Run{" "}
          <code>patina status</code>, or open this page at{" "}
          {server === "router" ? "another router" : "another worker, or at a router if you have added some"}.
        </Headline>
      ) : findings.length > 0 ? (
        <Verdict findings={findings} />
      ) : healthyRegions === regions.length && healthyRegions > 0 ? (
        <Headline tone="good" title="Everything is healthy">
          All {count(runningWorkers, "worker")} in {count(healthyRegions, "region")} are running, no app is down or
          degraded, and no agent has a warning.{unchecked && ` ${unchecked}.`}
        </Headline>
      ) : (
        <Headline tone="idle" title="Waiting for the regions" />
      )}
      <div class="panel world">
        <Facts kind="figures" facts={figures} />
        <WorldMap regions={regions} />
      </div>
      {regions.length > CARDS_MAX ? (
        <RegionTable regions={regions} />
      ) : (
        <div class="cards">
          {regions.map((region) => (
            <Card key={region.region} of={region} />
          ))}
        </div>
      )}
      <AppList text="" fleet={fleet} />
      {server === "router" && <Events title="Global events" events={routers.events} command="patina events --global" />}
    </>
  );
}

/** Returns a region's key figures. Those of an unreachable region are labelled "last known". */
export function regionFacts({ apps, heardAgeMs, report, failure, standalone }: RegionOverview): Fact[] {
  const isLive = failure === null;
  // Words the age of the newest checkpoint (`ageMs`) or test restore (`provedAgeMs`). The report's own age is added,
  // because the region measured these ages when it made the report.
  const ageText = (which: "ageMs" | "provedAgeMs"): string => {
    if (report === null) return "unknown";
    const ageMs = report.checkpoints?.[which];
    if (ageMs === undefined) return "off";
    return ageMs === null ? "not yet" : ago(ageMs + report.ageMs);
  };
  const { ageMs = null, waitingMs } = report?.checkpoints ?? {};
  const backup = (): string | JSX.Element => {
    if (ageMs === null) return ageText("ageMs");
    if (isLive && waitingMs !== undefined) return backlogText(waitingMs);
    return <small>last known: {ageText("ageMs")}</small>;
  };
  const runningWorkers = report && <Share part={report.workers.alive ?? 0} whole={workerCount(report)} />;
  return [
    [
      "Workers running",
      isLive ? (
        (runningWorkers ?? "unknown")
      ) : (
        <small>{runningWorkers === null ? "unknown" : <>last known: {runningWorkers}</>}</small>
      ),
    ],
    ["Apps", isLive ? number(apps) : <small>last known: {number(apps)}</small>],
    ...(standalone ? [] : [["Heartbeat", ago(heardAgeMs)] satisfies Fact]),
    ["Backup", backup()],
    ["Restore tested", ageText("provedAgeMs")],
  ];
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
