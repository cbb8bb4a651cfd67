/**
 * The card for one region in the dashboard's app view. It shows whether the region is serving the app, how many of the
 * machines there are healthy, what the global index says, and where the data came from and how old it is.
 */
import type { AppPlace } from "@patina/health";
import type { JSX } from "preact";
import type { FleetOverview } from "../../overview-documents.js";
import { ago, count, number } from "../format.js";
import { type Machine, machinesIn, type Region } from "./app-machines.js";
import { regionPath } from "./navigation.js";
import { Badge, type Fact, Facts, Share, Tiles } from "./parts.js";
import { serverOf, type Tone } from "./tones.js";

/** Where a region's data came from. Only the source `region` is live; the others are fallbacks. */
const SOURCES = { region: "the region", kept: "this router's cache", index: "the index only" };

/** `of` is the region's part of the app's lookup. `place` is the app's health there, with a `cause` if unhealthy. */
export function RegionCard(props: { of: Region; fleet: FleetOverview; place: AppPlace | undefined }): JSX.Element {
  const { of: placed, fleet, place: health } = props;
  const { region, source, ageMs, instances, leftOut = 0 } = placed;
  // A machine's tone (its colour) is `idle` if it is not meant to serve traffic, and `bad` if it is unhealthy.
  const expected = machinesIn(placed).filter(({ tone }) => tone !== "idle");
  const passing = <Share part={expected.filter(({ tone }) => tone !== "bad").length} whole={expected.length} />;
  const isLive = source === "region";
  const healthy = expected.length === 0 ? "none started" : passing;
  const status = statusIn(placed, expected, health);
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
          ["Healthy machines", isLive ? healthy : "unknown"],
          classFact(placed, fleet),
          ["Data from", `${SOURCES[source]}, ${ago(ageMs)}`],
        ]}
      />
      <Tiles
        label={`${count(instances.length, "machine")} in ${region}`}
        tiles={machinesIn(placed).map((it) => [`${it.id}: ${it.word}`, it.tone])}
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
  return expected.some(({ tone }) => tone !== "bad")
    ? { tone: "good", word: "serving" }
    : { tone: "bad", word: "down" };
}

/** Shows the app's class in the region, `serving` or `standby`. A fleet whose workers serve this page has no index. */
function classFact(placed: Region, fleet: FleetOverview): Fact {
  if (serverOf(fleet) === "worker") return ["Class", placed.class ?? "unknown"];
  const heartbeatAgeMs = fleet.regions.find(({ region }) => region === placed.region)?.heardAgeMs;
  return ["Global index", `${placed.class ?? "not listed yet"}, ${ago(heartbeatAgeMs)}`];
}
