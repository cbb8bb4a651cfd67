/** An app: where does it run, and who says so? */
import type { PlacedRegion, Placement } from "@patina/client";
import { failedCheck, isFailing, REASON_TEXTS, reasonFor, type RegionMachines } from "@patina/endpoints";
import { type AppPlace, causeText, shellWord } from "@patina/health";
import type { JSX } from "preact";
import type { AppHealthPage, FleetOverview } from "../documents.js";
import { ago, count, number } from "../words.js";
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
  readonly tone: Tone;
  readonly word: string;
  /** Why it gets no traffic. */
  readonly why?: string | undefined;
}

const SOURCES = { region: "the region", kept: "this router's memory", index: "the index alone" };

export function AppView({ app, fleet }: { app: string; fleet: FleetOverview }): JSX.Element {
  const polled = usePolled<Answer>(`/v1/apps/${encodeURIComponent(app)}/placement?everywhere=true`, 1000);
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
      <AppShares app={app} callers={fleet.regions.map(({ region }) => region)} />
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
  const hurt = judged?.regions.flatMap(({ region, cause }) => (cause === undefined ? [] : { region, cause })) ?? [];
  const serving = regions.flatMap((it) =>
    it.class === "standby" || hurt.some(({ region }) => region === it.region) ? [] : it.region,
  );
  const listed = (names: readonly string[]): string =>
    names.length > 4 ? count(names.length, "region") : new Intl.ListFormat("en-GB").format(names.toSorted());
  const titles = {
    found: serving.length === 0 ? `${app} is on standby` : `${app} runs in ${listed(serving)}`,
    absent: `${app} runs nowhere`,
    unknown: `No region can say where ${app} runs`,
  };
  const out = machines.filter(({ tone }) => tone === "bad");
  const reasons = [...new Set(out.flatMap(({ why }) => why ?? []))];
  const isDown = judged?.health === "down";
  const isHurt = isDown || hurt.length > 0;
  const where = isDown ? "" : ` in ${listed(hurt.map(({ region }) => region))}, and runs in ${listed(serving)}`;
  const usual = missing.length + out.length > 0 ? "warn" : serving.length > 0 ? "good" : "idle";
  return (
    <Headline
      tone={isHurt ? APP_TONES[isDown ? "down" : "degraded"] : usual}
      title={isHurt ? `${app} is down${where}` : titles[result]}
    >
      {hurt.map(({ region, cause }) => `In ${region}, ${causeText(cause)}. `)}
      {endpoints !== undefined &&
        `Proxies get ${count(endpoints.length, "endpoint")}${isDown && endpoints.length > 0 ? " as the last resort" : ""}. `}
      {out.length > 0 &&
        `${count(out.length, "machine")} ${out.length === 1 ? "does" : "do"} not pass: ${reasons.join("; ")}. `}
      {missing.length > 0 && `No answer from ${missing.map(({ region }) => region).join(", ")}. `}
      {isHurt && <code>patina apps explain {shellWord(app)}</code>}
    </Headline>
  );
}

function RegionCard({
  of,
  fleet,
  place,
}: {
  of: Region;
  fleet: FleetOverview;
  place: AppPlace | undefined;
}): JSX.Element {
  const { region, source, ageMs, instances, leftOut = 0 } = of;
  const meant = machinesIn(of).filter(({ tone }) => tone !== "idle");
  const passing = <Share part={meant.filter(({ tone }) => tone !== "bad").length} whole={meant.length} />;
  const isLive = source === "region";
  const standing =
    place?.cause === undefined && (meant.length === 0 || meant.some(({ tone }) => tone !== "bad"))
      ? ({ tone: isLive ? "good" : "warn", word: isLive ? "live" : "last known" } as const)
      : ({ tone: "bad", word: "down" } as const);
  return (
    <section class={`panel card ${standing.tone}`}>
      <div class="panel-head">
        <h2>
          <a data-row href={regionPath(region)}>
            {region}
          </a>
        </h2>
        <Badge {...standing} />
      </div>
      <Facts
        kind="facts"
        facts={[
          [
            "Machines passing",
            isLive ? passing : source === "index" ? "unknown" : <small>last known: {passing}</small>,
          ],
          serverOf(fleet) === "worker"
            ? ["Class", of.class ?? "unknown"]
            : [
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
