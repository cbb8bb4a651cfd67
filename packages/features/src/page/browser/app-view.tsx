/**
 * The dashboard's view of one app. It shows a headline with the app's health, a card for each of its regions, its
 * traffic split, its history and its machines. The machines come from `/placement`, and the health verdict from
 * `/v1/overview/apps`. Each card also says where its data came from and how old it is.
 */
import type { PlacedRegion, Placement } from "@patina/client";
import { failedCheck, isFailing, REASON_TEXTS, reasonFor, type RegionMachines } from "@patina/endpoints";
import { type AppPlace, causeText, explainCommand } from "@patina/health";
import type { JSX } from "preact";
import type { AppHealthPage, FleetOverview } from "../../overview-documents.js";
import { ago, count, number } from "../format.js";
import { AppHistory } from "./app-history.js";
import { AppShares } from "./app-shares.js";
import { usePolled } from "./data.js";
import { regionPath, workerPath } from "./navigation.js";
import { Badge, Facts, Headline, Panel, Share, Table, Tiles, Waiting } from "./parts.js";
import { APP_TONES, serverOf, type Tone, TONE_ORDER } from "./tones.js";

type Region = PlacedRegion & RegionMachines & { readonly leftOut?: number };
type Answer = Pick<Placement, "endpoints"> & {
  readonly result: "found" | "absent" | "unknown";
  readonly regions: readonly Region[];
  readonly missing: readonly { readonly region: string }[];
};

interface Machine {
  readonly cells: readonly [id: string, region: string, worker: string, address: string];
  /** `idle` means that the machine is not meant to be running, and `bad` that it should get traffic but cannot. */
  readonly tone: Tone;
  /** The label of the machine's badge. */
  readonly word: string;
  /** Why the machine gets no traffic. */
  readonly why?: string | undefined;
}

/** Where a region's data came from. Only the source `region` is live; the others are fallbacks. */
const SOURCES = { region: "the region", kept: "this router's cache", index: "the index only" };

export function AppView({ app, fleet }: { app: string; fleet: FleetOverview }): JSX.Element {
  const polled = usePolled<Answer>(`/v1/apps/${encodeURIComponent(app)}/placement?everywhere=true`, 1000);
  // `judged` has the app's overall health, and a `cause` for each region in which it is unhealthy.
  const [judged] = usePolled<AppHealthPage>(`/v1/overview/apps?app=${encodeURIComponent(app)}`, 1000).data?.apps ?? [];
  if (polled.data === undefined) return <Waiting {...polled} />;
  const regions = polled.data.regions.toSorted((a, b) => a.region.localeCompare(b.region));
  const machines = regions.flatMap(machinesIn).sort((a, b) => TONE_ORDER.indexOf(a.tone) - TONE_ORDER.indexOf(b.tone));
  return (
    <>
      <AppHeadline app={app} answer={polled.data} judged={judged} machines={machines} />
      {regions.length > 0 && (
        <div class="cards">
          {regions.map((it) => (
            <RegionCard
              key={it.region}
              of={it}
              fleet={fleet}
              place={judged?.regions.find(({ region }) => region === it.region)}
            />
          ))}
        </div>
      )}
      <AppShares
        app={app}
        callers={fleet.regions.map(({ region }) => region)}
        unreachable={regions.flatMap(({ region, source }) => (source === "region" ? [] : region))}
      />
      <AppHistory app={app} />
      <Panel title="Current machines" aside="unhealthy first">
        <Table
          label="Machines"
          head={["Machine", "State", "Region", "Worker", "Address", "Reason for exclusion"]}
          rows={machines}
          cells={({ cells: [id, region, worker, address], why = "", ...state }) => [
            id,
            <Badge {...state} />,
            region,
            worker && <a href={workerPath(region, worker)}>{worker}</a>,
            <code>{address}</code>,
            <span class="reason">{why}</span>,
          ]}
        />
      </Panel>
    </>
  );
}

function AppHeadline(props: {
  app: string;
  answer: Answer;
  judged: AppHealthPage["apps"][number] | undefined;
  machines: readonly Machine[];
}): JSX.Element {
  const { app, answer, judged, machines } = props;
  const { result, endpoints, missing, regions } = answer;
  const unhealthy =
    judged?.regions.flatMap(({ region, cause }) => (cause === undefined ? [] : { region, cause })) ?? [];
  const serving = regions.flatMap((it) =>
    it.class === "standby" || unhealthy.some(({ region }) => region === it.region) ? [] : it.region,
  );
  const regionListText = (names: readonly string[]): string =>
    names.length > 4 ? count(names.length, "region") : new Intl.ListFormat("en-GB").format(names.toSorted());
  const isEmpty = result === "absent" || serving.length === 0 || endpoints?.length === 0;
  const titles = {
    found: isEmpty ? `${app} has no endpoints` : `${app} runs in ${regionListText(serving)}`,
    absent: `${app} has no machines in any region`,
    unknown: `The state of ${app} is unknown`,
  };
  const unavailable = machines.filter(({ tone }) => tone === "bad");
  const reasons = [...new Set(unavailable.flatMap(({ why }) => why ?? []))];
  const isDown = judged?.health === "down";
  const isUnhealthy = isDown || unhealthy.length > 0;
  const where = isDown
    ? ""
    : ` in ${regionListText(unhealthy.map(({ region }) => region))}, and runs in ${regionListText(serving)}`;
  const toneUnlessUnhealthy = isEmpty || missing.length + unavailable.length > 0 ? "warn" : "good";
  return (
    <Headline
      tone={isUnhealthy ? APP_TONES[isDown ? "down" : "degraded"] : toneUnlessUnhealthy}
      title={isUnhealthy ? `${app} is down${where}` : titles[result]}
    >
      {unhealthy.map(({ region, cause }) => `In ${region}, ${causeText(cause)}. `)}
      {endpoints !== undefined &&
        `Proxies get ${count(endpoints.length, "endpoint")}${isDown && endpoints.length > 0 ? " that may still be running" : ""}. `}
      {unavailable.length > 0 &&
        `${count(unavailable.length, "machine")} ${unavailable.length === 1 ? "is" : "are"} unavailable${unhealthy.length > 0 ? "" : ` (${reasons.join("; ").replaceAll(/\bits\b/g, "the")})`}. `}
      {machines.length > 0 && machines.every(({ tone }) => tone === "idle") && "None of its machines is started. "}
      {missing.length > 0 && `No answer from ${missing.map(({ region }) => region).join(", ")}. `}
      {(isUnhealthy || isEmpty) && (
        <span class="line">
          For the cause and the next step, run <code>{explainCommand(app)}</code>.
        </span>
      )}
    </Headline>
  );
}

function RegionCard(props: { of: Region; fleet: FleetOverview; place: AppPlace | undefined }): JSX.Element {
  const { of: placed, fleet, place } = props;
  const { region, source, ageMs, instances, leftOut = 0 } = placed;
  const expected = machinesIn(placed).filter(({ tone }) => tone !== "idle");
  const passing = <Share part={expected.filter(({ tone }) => tone !== "bad").length} whole={expected.length} />;
  const isLive = source === "region";
  const healthy = expected.length === 0 ? "none started" : passing;
  const status = statusIn(placed, expected, place);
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
          serverOf(fleet) === "worker"
            ? ["Class", placed.class ?? "unknown"]
            : [
                "Global index",
                `${placed.class ?? "not listed yet"}, ${ago(fleet.regions.find((it) => it.region === region)?.heardAgeMs)}`,
              ],
          ["Data from", `${SOURCES[source]}, ${ago(ageMs)}`],
        ]}
      />
      <Tiles
        label={`${count(instances.length, "machine")} in ${region}`}
        tiles={machinesIn(placed).map((it) => [`${it.cells[0]}: ${it.word}`, it.tone])}
      />
      {leftOut > 0 && <p class="note">{number(leftOut)} more are not shown.</p>}
    </section>
  );
}

/** Returns the badge for the app in one region. `expected` are the machines that should be serving traffic. */
function statusIn(
  { source }: Region,
  expected: readonly Machine[],
  place: AppPlace | undefined,
): { tone: Tone; word: string } {
  if (place?.cause !== undefined) return { tone: "bad", word: place.cause === "region-lost" ? "unreachable" : "down" };
  if (source !== "region") return { tone: "warn", word: "last known" };
  if (expected.length === 0) return { tone: "idle", word: "no endpoints" };
  return expected.some(({ tone }) => tone !== "bad")
    ? { tone: "good", word: "serving" }
    : { tone: "bad", word: "down" };
}

function machinesIn(placed: Region): Machine[] {
  const { region, instances, hosts = {}, source } = placed;
  return instances.map((row): Machine => {
    const text = (column: string): string =>
      typeof row[column] === "string" ? row[column] : (JSON.stringify(row[column]) ?? "");
    // `hosts` is keyed by the name of the column that holds a row's worker. A row without a state counts as started.
    const cells = [text("id"), region, text(Object.keys(hosts)[0] ?? "worker"), text("address")] as const;
    const word = text("state") || "started";
    if (word !== "started") {
      // A machine that its registrar has stopped after a failed check is unhealthy. Any other stopped machine is idle.
      const why = failedCheck(text("id"), placed.out, row);
      return { cells, tone: isFailing(why) ? "bad" : "idle", word, why };
    }
    const reason = reasonFor(placed, row);
    if (reason !== undefined) return { cells, tone: "bad", word: reason.replace("-", " "), why: REASON_TEXTS[reason] };
    return source === "region" ? { cells, tone: "good", word } : { cells, tone: "warn", word: "last seen started" };
  });
}
