/**
 * The headline of the dashboard's app view, such as "shop is down in fra, and runs in iad". The sentences below it give
 * the cause in each unhealthy region, the number of endpoints and unavailable machines, and the next step.
 */
import { causeText, explainCommand, isMostlyFailing, workerOf } from "@patina/health";
import type { JSX } from "preact";
import type { AppHealthPage, FleetOverview } from "../../overview-documents.ts";
import { count } from "../format.ts";
import type { Machine, PlacementAnswer } from "./app-machines.ts";
import { Headline } from "./parts.tsx";
import { APP_TONES, type Tone } from "./tones.ts";

/** More regions than this are counted instead of named. */
const REGIONS_NAMED_MAX = 4;

export function AppHeadline(props: {
  app: string;
  /** The app's regions and endpoints. `missing` lists the regions that have not responded. */
  answer: PlacementAnswer;
  /** The app's overall health, with a `cause` for each region in which it is unhealthy. */
  appHealth: AppHealthPage["apps"][number] | undefined;
  /** A machine's tone is `bad` if it should get traffic but cannot, and `idle` if it is not meant to run. */
  machines: readonly Machine[];
  fleet: FleetOverview;
}): JSX.Element {
  const { app, answer, appHealth, machines, fleet } = props;
  const { result, endpoints, missing, regions } = answer;
  const unhealthy =
    appHealth?.regions.flatMap(({ region, cause, example }) =>
      cause === undefined ? [] : { region, cause, example },
    ) ?? [];
  const serving = regions.filter(
    (it) => it.class !== "standby" && !unhealthy.some(({ region }) => region === it.region),
  );
  const mostlyFailing =
    appHealth?.regions.filter(
      (it) => it.machines && isMostlyFailing(it.machines) && it.example?.status !== "starting",
    ) ?? [];
  const unavailable = machines.filter(({ tone }) => tone === "bad");
  const starting = machines.filter(({ word }) => word === "starting");
  const doubted = endpoints?.filter(({ region, worker }) => isDoubted(fleet, region, worker)) ?? [];
  // A name in parentheses stands for regions that the agent cannot name, and that may not exist.
  const namedGaps = missing.map(({ region }) => region).filter((region) => !region.startsWith("("));
  const isDown = appHealth?.health === "down";
  const isLocal = answer.local === true || appHealth?.regions.some(({ local }) => local === true) === true;
  const emptiedIn = appHealth?.emptied?.localIn?.map((region) => ({ region })) ?? [];
  const isUnhealthy = isDown || unhealthy.length > 0;
  const hasNoEndpoints = result === "absent" || serving.length === 0 || endpoints?.length === 0;
  const isNoneStarted = machines.length > 0 && machines.every(({ tone }) => tone === "idle");

  const chooseTone = (): Tone => {
    if (isDown) return APP_TONES.down;
    if (isUnhealthy) return APP_TONES.degraded;
    if (hasNoEndpoints || emptiedIn.length > 0) return "warn";
    return missing.length > 0 || unavailable.length > 0 || doubted.length > 0 ? "warn" : "good";
  };
  const chooseTitle = (): string => {
    if (isDown && !(isLocal && serving.length > 0)) return `${app} is down`;
    if (isUnhealthy) return `${app} is down in ${regionListText(unhealthy)}, and runs in ${regionListText(serving)}`;
    if (result === "absent") return `${app} has no machines in any region`;
    if (result === "unknown") return `The state of ${app} is unknown`;
    if (hasNoEndpoints) return `${app} has no endpoints`;
    if (emptiedIn.length > 0) return `${app} has no endpoints in ${regionListText(emptiedIn)}`;
    if (mostlyFailing.length > 0) return `${app} is partly failing in ${regionListText(mostlyFailing)}`;
    return `${app} runs in ${regionListText(serving)}`;
  };
  return (
    <Headline tone={chooseTone()} title={chooseTitle()}>
      {unhealthy.map(({ region, cause, example }) => `In ${region}, ${causeText(cause, example)}. `)}
      {isLocal && `${app} is a local app, so proxies get only their own region's endpoints${countsByRegion(answer)}. `}
      {!isLocal && endpoints !== undefined && endpointsText(endpoints.length, isDown)}
      {doubted.length > 0 && `That includes ${count(doubted.length, "endpoint")} whose worker is unreachable. `}
      {machinesText(unavailable.length, "unavailable")}
      {machinesText(starting.length, "starting")}
      {isNoneStarted && "None of its machines is started. "}
      {missing.length > 0 &&
        `The list may be incomplete${namedGaps.length > 0 ? ` for ${namedGaps.join(", ")}` : ""}. `}
      {(isUnhealthy || hasNoEndpoints || [...emptiedIn, ...mostlyFailing, ...doubted].length > 0) && (
        <span class="line">
          For the cause and the next step, run <code>{explainCommand(app)}</code>.
        </span>
      )}
    </Headline>
  );
}

/** Whether the worker is unreachable, but its region has too few hosts left to take it out of the lists. */
function isDoubted({ regions }: FleetOverview, region: string, worker: string | undefined): boolean {
  const unwell = regions.find((it) => it.region === region)?.report?.unwell ?? [];
  return unwell.some((it) => it.traffic === "doubted" && workerOf(it.worker) === worker);
}

function regionListText(regions: readonly { readonly region: string }[]): string {
  if (regions.length > REGIONS_NAMED_MAX) return count(regions.length, "region");
  return new Intl.ListFormat("en-GB").format(regions.map(({ region }) => region).sort());
}

/** An app that is down can still have endpoints, because Patina then returns the machines of unreachable workers. */
function endpointsText(endpoints: number, isDown: boolean): string {
  const caveat = isDown && endpoints > 0 ? " that may still be running" : "";
  return `Proxies get ${count(endpoints, "endpoint")}${caveat}. `;
}

/** For example, `: 2 in fra, 0 in iad`. A long list is left to the regions' cards. */
function countsByRegion({ regions, endpoints }: PlacementAnswer): string {
  if (endpoints === undefined || regions.length === 0 || regions.length > REGIONS_NAMED_MAX) return "";
  const names = regions.map(({ region }) => region).sort();
  return `: ${names.map((name) => `${endpoints.filter(({ region }) => region === name).length} in ${name}`).join(", ")}`;
}

function machinesText(machines: number, word: string): string {
  return machines === 0 ? "" : `${count(machines, "machine")} ${machines === 1 ? "is" : "are"} ${word}. `;
}
