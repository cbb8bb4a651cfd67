/**
 * The dashboard's view of one app. It shows a headline with the app's health, its machines, a card for each of its
 * regions, its traffic split and its history. The machines come from `/placement`, the health verdict from
 * `/v1/overview/apps`, and the outputs of failing checks from `/v1/explain`. Each card also says where its data came from
 * and how old it is.
 */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { AppHealthPage, FleetOverview } from "../../overview-documents.ts";
import { AppHeadline } from "./app-headline.tsx";
import { AppHistory } from "./app-history.tsx";
import { MachineTable } from "./app-machine-table.tsx";
import { type Explanation, machinesIn, type PlacementAnswer, withOutputs } from "./app-machines.ts";
import { RegionCard } from "./app-region-card.tsx";
import { AppShares, useShares } from "./app-shares.tsx";
import { type Polled, usePolled } from "./data.ts";
import { Waiting } from "./parts.tsx";
import { TONE_ORDER } from "./tones.ts";

/** An explanation asks every region, so it is fetched less often than the placement. */
const EXPLAIN_EVERY_MS = 5000;

/** A router gives a local app's endpoints only to a request that names their regions, so that takes a second request. */
function usePlacement(app: string, fleet: FleetOverview): Polled<PlacementAnswer> {
  const path = `/v1/apps/${encodeURIComponent(app)}/placement?everywhere=true`;
  const plain = usePolled<PlacementAnswer>(path, 1000);
  const isLocal = plain.data?.local === true;
  const regions = plain.data?.regions.length ? plain.data.regions : fleet.regions;
  const names = regions.map(({ region }) => region).sort();
  const widened = usePolled<PlacementAnswer>(isLocal ? `${path}&regions=${names.join()}` : undefined, 1000);
  return isLocal ? widened : plain;
}

export function AppView({ app, fleet }: { app: string; fleet: FleetOverview }): JSX.Element {
  const polled = usePlacement(app, fleet);
  // `appHealth` has the app's overall health, and a `cause` for each region in which it is unhealthy.
  const [appHealth] =
    usePolled<AppHealthPage>(`/v1/overview/apps?app=${encodeURIComponent(app)}`, 1000).data?.apps ?? [];
  const regions = polled.data?.regions.toSorted((a, b) => a.region.localeCompare(b.region)) ?? [];
  const [chosenCaller, chooseCaller] = useState<string>();
  const caller = chosenCaller ?? regions[0]?.region;
  const { data: shares } = useShares(app, caller);
  const hasFailedCheck = regions.some(({ out }) => out?.checks !== undefined);
  const explainPath = hasFailedCheck ? `/v1/explain/${encodeURIComponent(app)}` : undefined;
  const explanation = usePolled<Explanation>(explainPath, EXPLAIN_EVERY_MS);
  if (polled.data === undefined) return <Waiting {...polled} />;
  const hasSeveralRegions = regions.length > 1;
  const machines = regions
    .flatMap((it) =>
      withOutputs(machinesIn(it, fleet.endpointRules), explanation.isCurrent ? explanation.data : undefined),
    )
    .sort(
      (a, b) =>
        TONE_ORDER.indexOf(a.tone) - TONE_ORDER.indexOf(b.tone) ||
        a.region.localeCompare(b.region) ||
        a.id.localeCompare(b.id),
    );
  return (
    <>
      <AppHeadline app={app} answer={polled.data} appHealth={appHealth} machines={machines} fleet={fleet} />
      <MachineTable
        machines={machines}
        shares={shares}
        caller={hasSeveralRegions ? caller : undefined}
        isLocal={polled.data?.local === true}
      />
      {regions.length > 0 && (
        <div class="cards">
          {regions.map((it) => (
            <RegionCard
              key={it.region}
              of={it}
              fleet={fleet}
              place={appHealth?.regions.find(({ region }) => region === it.region)}
            />
          ))}
        </div>
      )}
      {hasSeveralRegions && (
        <AppShares
          app={app}
          callers={fleet.regions.map(({ region }) => region)}
          // `source` is "region" if the region itself has responded. Any other source has only last known data.
          unreachable={regions.flatMap(({ region, source }) => (source === "region" ? [] : region))}
          selectedRegion={caller}
          shares={shares}
          choose={chooseCaller}
        />
      )}
      <AppHistory app={app} />
    </>
  );
}
