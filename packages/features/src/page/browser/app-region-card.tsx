/**
 * The card for one region in the dashboard's app view. It shows whether the region is serving the app, how many of the
 * machines there are healthy, what the global index says, and where the data came from and how old it is.
 */
import type { AppPlace } from "@patina/health";
import type { JSX } from "preact";
import type { FleetOverview } from "../../overview-documents.ts";
import { ago, count, number } from "../format.ts";
import { type Machine, machinesIn, type Region } from "./app-machines.ts";
import { regionPath } from "./navigation.ts";
import { Badge, type Fact, Facts, Share, Tiles } from "./parts.tsx";
import { serverOf, type Tone } from "./tones.ts";

/** Where a region's data came from. Only the source `region` is live; the others are fallbacks. */
const SOURCES = { region: "the region", kept: "this router's cache", index: "the index only" };

interface RegionCardProps {
  /** The app's machines in this region, with the source and age of that data. */
  of: Region;
  fleet: FleetOverview;
  /** The app's health in this region. It has a `cause` if the app is unhealthy. */
  place: AppPlace | undefined;
}

// A machine's state is given by its tone, the colour in which it is drawn.
const isMeantToServe = ({ tone }: Machine): boolean => tone !== "idle";
const isHealthy = ({ tone, word }: Machine): boolean => tone !== "bad" && word !== "starting";

export function RegionCard({ of: appInRegion, fleet, place: health }: RegionCardProps): JSX.Element {
  const { region, source, ageMs, instances, leftOut = 0 } = appInRegion;
  const machines = machinesIn(appInRegion, fleet.endpointRules);
  const expected = machines.filter(isMeantToServe);
  const healthyCount = expected.filter(isHealthy).length;
  const healthyShare = expected.length === 0 ? "none started" : <Share part={healthyCount} whole={expected.length} />;
  const isLive = source === "region";
  const status = statusIn(appInRegion, expected, health);
  return (
    <section class={`panel card ${status.tone}`}>
      <div class="panel-head">
        <h2>
          <a data-row href={regionPath(region)}>
            {region}
          </a>
        </h2>
        <Badge {...status} />
      </div>
      <Facts
        kind="facts"
        facts={[
          ["Healthy machines", isLive ? healthyShare : "unknown"],
          classFact(appInRegion, fleet, health),
          ["Data from", `${SOURCES[source]}, ${ago(ageMs)}`],
        ]}
      />
      <Tiles
        label={`${count(instances.length, "machine")} in ${region}`}
        tiles={machines.map((it) => [`${it.id}: ${it.word}`, it.tone])}
      />
      {leftOut > 0 && <p class="note">{number(leftOut)} more are not shown.</p>}
    </section>
  );
}

/** Returns the badge for the app in one region. `expected` are the machines that should be serving traffic. */
function statusIn(
  { source }: Region,
  expected: readonly Machine[],
  health: AppPlace | undefined,
): { tone: Tone; word: string } {
  if (health?.cause === "region-lost") return { tone: "bad", word: "unreachable" };
  if (health?.cause !== undefined) return { tone: "bad", word: "down" };
  if (source !== "region") return { tone: "warn", word: "last known" };
  if (expected.length === 0) return { tone: "idle", word: "no endpoints" };
  if (expected.every(isHealthy)) return { tone: "good", word: "serving" };
  return expected.some(isHealthy) ? { tone: "warn", word: "partly serving" } : { tone: "bad", word: "down" };
}

/**
 * Shows whether the global index of apps lists the region as `serving` the app or as `standby` (the app's "class"), and
 * when the index last heard from the region. A standalone fleet has no index servers, so a worker serves this page.
 */
function classFact(appInRegion: Region, fleet: FleetOverview, health: AppPlace | undefined): Fact {
  // `standby` would suggest that an app which is down was stopped on purpose.
  const word = health?.cause !== undefined && appInRegion.class === "standby" ? "not serving" : appInRegion.class;
  if (serverOf(fleet) === "worker") return ["Class", word ?? "unknown"];
  const heartbeatAgeMs = fleet.regions.find(({ region }) => region === appInRegion.region)?.heardAgeMs;
  return ["Global index", `${word ?? "not listed yet"}, ${ago(heartbeatAgeMs)}`];
}
