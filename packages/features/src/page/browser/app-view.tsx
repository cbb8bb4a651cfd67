/** An app: where does it run, and who says so? */
import type { PlacedRegion, Placement } from "@patina/client";
import { failedCheck, isFailing, REASON_TEXTS, reasonFor, type RegionMachines } from "@patina/endpoints";
import type { JSX } from "preact";
import type { FleetOverview } from "../documents.js";
import { type Tone, TONE_ORDER } from "../health.js";
import { ago, count, number } from "../words.js";
import { AppHistory } from "./app-history.js";
import { AppShares } from "./app-shares.js";
import { usePolled } from "./data.js";
import { regionPath } from "./navigation.js";
import { Badge, Facts, Headline, Panel, Share, Table, Tiles, Waiting } from "./parts.js";

type Region = PlacedRegion & RegionMachines & { readonly leftOut?: number };
type Answer = Pick<Placement, "endpoints"> & {
  readonly result: "found" | "absent" | "unknown";
  readonly regions: readonly Region[];
  readonly missing: readonly { readonly region: string }[];
};

interface Machine {
  readonly cells: readonly [id: string, region: string, worker: string, address: string];
  readonly tone: Tone;
  readonly word: string;
  /** Why it gets no traffic. */
  readonly why?: string | undefined;
}

const SOURCES = { region: "the region", kept: "this router's memory", index: "the index alone" };

export function AppView({ app, fleet }: { app: string; fleet: FleetOverview }): JSX.Element {
  const polled = usePolled<Answer>(`/v1/apps/${encodeURIComponent(app)}/placement`, 1000);
  if (polled.data === undefined) return <Waiting {...polled} />;
  const { result, endpoints, missing } = polled.data;
  const regions = polled.data.regions.toSorted((a, b) => a.region.localeCompare(b.region));
  const machines = regions.flatMap(machinesIn).sort((a, b) => TONE_ORDER.indexOf(a.tone) - TONE_ORDER.indexOf(b.tone));
  const serving = regions.filter((it) => it.class !== "standby").map(({ region }) => region);
  const where = serving.length > 4 ? count(serving.length, "region") : new Intl.ListFormat("en-GB").format(serving);
  const titles = {
    found: serving.length === 0 ? `${app} is on standby` : `${app} runs in ${where}`,
    absent: `${app} runs nowhere`,
    unknown: `No region can say where ${app} runs`,
  };
  const down = machines.filter(({ tone }) => tone === "bad").length;
  const reasons = [...new Set(machines.flatMap(({ tone, why }) => (tone === "bad" ? (why ?? []) : [])))];
  return (
    <>
      <Headline tone={missing.length + down > 0 ? "warn" : serving.length > 0 ? "good" : "idle"} title={titles[result]}>
        {endpoints !== undefined && `Proxies get ${count(endpoints.length, "endpoint")}. `}
        {down > 0 &&
          `${count(down, "started machine")} ${down === 1 ? "does" : "do"} not pass: ${reasons.join("; ")}. `}
        {missing.length > 0 && `No answer from ${missing.map(({ region }) => region).join(", ")}.`}
      </Headline>
      {regions.length > 0 && (
        <div class="cards">
          {regions.map((it) => (
            <RegionCard key={it.region} of={it} fleet={fleet} />
          ))}
        </div>
      )}
      <AppShares app={app} />
      <AppHistory app={app} />
      <Panel title="Machines now" aside="the worst first">
        <Table
          label="Machines"
          head={["Machine", "State", "Region", "Worker", "Address", "Left out, because"]}
          rows={machines}
          cells={({ cells: [id, region, worker, address], why = "", ...state }) => [
            id,
            <Badge {...state} />,
            region,
            worker,
            <code>{address}</code>,
            why,
          ]}
        />
      </Panel>
    </>
  );
}

function RegionCard({ of, fleet }: { of: Region; fleet: FleetOverview }): JSX.Element {
  const { region, source, ageMs, instances, leftOut = 0 } = of;
  const started = instances.filter(({ state = "started" }) => state === "started").length;
  const tone = source === "region" ? "good" : "warn";
  return (
    <section class={`panel card ${tone}`}>
      <div class="panel-head">
        <h2>
          <a data-row href={regionPath(region)}>
            {region}
          </a>
        </h2>
        <Badge tone={tone} word={source === "region" ? "live" : "last known"} />
      </div>
      <Facts
        kind="facts"
        facts={[
          ["Machines started", source === "index" ? "unknown" : <Share part={started} whole={instances.length} />],
          [
            "The index says",
            `${of.class ?? "nothing yet"}, ${ago(fleet.regions.find((it) => it.region === region)?.heardAgeMs)}`,
          ],
          ["Answer from", `${SOURCES[source]}, ${ago(ageMs)}`],
        ]}
      />
      <Tiles
        label={`${count(instances.length, "machine")} in ${region}`}
        tiles={machinesIn(of).map((it) => [`${it.cells[0]}: ${it.word}`, it.tone])}
      />
      {leftOut > 0 && <p class="note">{number(leftOut)} more are not shown.</p>}
    </section>
  );
}

function machinesIn(of: Region): Machine[] {
  const { region, instances, hosts = {}, source } = of;
  return instances.map((row): Machine => {
    const text = (column: string): string =>
      typeof row[column] === "string" ? row[column] : (JSON.stringify(row[column]) ?? "");
    const cells = [text("id"), region, text(Object.keys(hosts)[0] ?? "worker"), text("address")] as const;
    const word = text("state") || "started";
    if (word !== "started") {
      const why = failedCheck(text("id"), of.out, row);
      return { cells, tone: isFailing(why) ? "bad" : "idle", word, why };
    }
    const reason = reasonFor(of, row);
    if (reason !== undefined) return { cells, tone: "bad", word: reason.replace("-", " "), why: REASON_TEXTS[reason] };
    return source === "region" ? { cells, tone: "good", word } : { cells, tone: "warn", word: "last seen started" };
  });
}
