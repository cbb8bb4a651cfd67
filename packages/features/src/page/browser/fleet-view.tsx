/**
 * The dashboard's start page, which shows whether the fleet is healthy and, if not, where the problem is. Its headline
 * comes from the same findings as `patina status`. Below that are the key figures, the list of apps, a card for each
 * region, and a map if there are several regions.
 */
import { factsOfFleet, findingsForPeople, uncheckedText } from "@patina/health";
import type { JSX } from "preact";
import type { FleetOverview, RegionOverview } from "../../overview-documents.ts";
import { count, number } from "../format.ts";
import { AppList } from "./app-list.tsx";
import { Events } from "./events.tsx";
import { type Fact, Facts, Headline, Share } from "./parts.tsx";
import { RegionList } from "./region-list.tsx";
import { serverOf, regionStatusOf, TONE_ORDER, workerCount } from "./tones.ts";
import { Verdict } from "./verdict.tsx";
import { WorldMap } from "./world-map.tsx";

/** `isOld` is true if the agent has stopped responding, so that `fleet` is out of date. */
export function FleetView({ fleet, isOld }: { fleet: FleetOverview; isOld: boolean }): JSX.Element {
  const { apps, routers } = fleet;
  const server = serverOf(fleet);
  const rank = (region: RegionOverview): number => TONE_ORDER.indexOf(regionStatusOf(region).tone);
  const regions = fleet.regions.toSorted((a, b) => rank(a) - rank(b));
  const sum = (valueOf: (region: RegionOverview) => number): number =>
    regions.reduce((total, region) => total + valueOf(region), 0);
  const healthyRegions = regions.filter((region) => regionStatusOf(region).tone === "good").length;
  const runningWorkers = sum(({ report, failure }) => (failure === null ? (report?.workers.alive ?? 0) : 0));
  const figures: Fact[] = [
    ["Regions healthy", <Share part={healthyRegions} whole={regions.length} />],
    [
      "Workers running",
      <Share
        part={runningWorkers}
        whole={sum(({ report }) => workerCount(report))}
        isLowerBound={regions.some(({ report }) => report === null)}
      />,
    ],
    server === "router"
      ? ["Routers running", <Share part={routers.workers.alive ?? 0} whole={workerCount(routers)} />]
      : ["Routers", <small>none needed</small>],
    ["Apps", number(apps)],
  ];
  return (
    <>
      <FleetHeadline fleet={fleet} isOld={isOld} healthyRegions={healthyRegions} runningWorkers={runningWorkers} />
      <div class="panel">
        <Facts kind="figures" facts={figures} />
      </div>
      <AppList text="" fleet={fleet} />
      <RegionList regions={regions} />
      {regions.length > 1 && <WorldMap regions={regions} />}
      {server === "router" && <Events title="Global events" events={routers.events} command="patina events --global" />}
    </>
  );
}

function FleetHeadline(props: {
  fleet: FleetOverview;
  isOld: boolean;
  healthyRegions: number;
  runningWorkers: number;
}): JSX.Element {
  const { fleet, isOld, healthyRegions, runningWorkers } = props;
  if (isOld) {
    const server = serverOf(fleet);
    return (
      <Headline tone="idle" title="The fleet's health is unknown">
        The {server} that serves this page does not answer, but running workers keep answering lookups. Run{" "}
        <code>patina status</code>, or open this page at{" "}
        {server === "router" ? "another router" : "another worker, or at a router if you have added some"}.
      </Headline>
    );
  }
  const findings = findingsForPeople(factsOfFleet(fleet));
  if (findings.length > 0) return <Verdict findings={findings} />;
  const areAllHealthy = healthyRegions > 0 && healthyRegions === fleet.regions.length;
  if (!areAllHealthy) return <Headline tone="idle" title="Waiting for the regions" />;
  // Names the regions that could not be checked for apps that have recently lost their last endpoint.
  const unchecked = uncheckedText(fleet.hurt?.emptied?.unchecked ?? []);
  return (
    <Headline tone="good" title="Everything is healthy">
      All {count(runningWorkers, "worker")} in {count(healthyRegions, "region")} are running, no app is down or
      degraded, and no agent has a warning.{unchecked && ` ${unchecked}.`}
    </Headline>
  );
}
