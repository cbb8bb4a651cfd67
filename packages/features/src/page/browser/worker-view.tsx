/**
 * The dashboard's view of one worker. It shows the worker's state and findings, the hosts that have used its name, and
 * its machines. In the API's report, a machine's `standing` is `passing`, `idle` (not started), or the reason why it is
 * unhealthy. This file also has the list of workers in search results.
 */
import { abbreviatedList, causeText, factsOfRegion, judgeFleet, REGION_WIDE, workerOf } from "@patina/health";
import type { JSX } from "preact";
import type { FoundWorkers, RegionOverview, WorkerReport, WorkerState } from "../../overview-documents.ts";
import { count, duration, number } from "../format.ts";
import { usePolled } from "./data.ts";
import { MachineName } from "./machine-name.tsx";
import { appPath, workerPath } from "./navigation.ts";
import { Badge, Facts, Headline, Panel, Share, Table, Waiting } from "./parts.tsx";
import { type Tone, TONE_ORDER, toneOfStatus, WORKER_STATES } from "./tones.ts";
import { Verdict } from "./verdict.tsx";

const EVERY_MS = 2000;
const APPS_NAMED_MAX = 5;

export function WorkerView({ region, worker }: { region: RegionOverview; worker: string }): JSX.Element {
  const polled = usePolled<WorkerReport>(
    `/v1/regions/${encodeURIComponent(region.region)}/workers/${encodeURIComponent(worker)}`,
    EVERY_MS,
  );
  const here = workerPath(region.region, worker);
  const facts = factsOfRegion(region);
  if (region.failure !== null) return <Verdict findings={judgeFleet({ clusters: [facts] })} here={here} />;
  if (polled.data === undefined) return <Waiting {...polled} />;
  const { hosts, reasons, findings: reported, machines, leftOut } = polled.data;
  const [host] = hosts;
  // The findings have two sources: the region's report of unreachable or stopped hosts with this name, and what the
  // worker's own agent reports.
  const absentHosts = facts.agents.filter(
    ({ name, state }) => workerOf(name) === worker && (state === "silent" || state === "stopped"),
  );
  const workerFacts = { name: worker, state: reasons.length > 0 ? "unready" : "running", reasons, reported } as const;
  const findings = judgeFleet({ clusters: [{ cluster: region.region, agents: [...absentHosts, workerFacts] }] }).filter(
    ({ name }) => !REGION_WIDE.includes(name),
  );
  const failing = machines.filter(({ standing, status }) => standing === "failed-check" && status !== "starting");
  const passing = machines.filter(({ standing }) => standing === "passing").length;
  const expected = machines.filter(({ standing }) => standing !== "idle").length;
  return (
    <>
      {findings.length > 0 && <Verdict findings={findings} here={here} />}
      {findings.length === 0 && failing.length > 0 && <FailingHeadline worker={worker} failing={failing} />}
      {findings.length === 0 && failing.length === 0 && (
        <Headline
          tone={host?.state === "up" ? "good" : "idle"}
          title={`${worker} ${host === undefined ? "has no agent" : `is ${host.state}`}`}
        >
          {polled.error?.text ??
            (host?.version ? "Its agent reports no issues." : "No agent is reporting for this worker.")}
        </Headline>
      )}
      <div class="panel">
        <Facts
          kind="figures"
          facts={[
            ["State", host?.state ?? "no agent"],
            ["Duration", durationOf(host)],
            ["Healthy machines", <Share part={passing} whole={expected} />],
            ["Version", host?.version ?? "unknown"],
          ]}
        />
      </div>
      <Panel title="Hosts" aside="every host that has used this name">
        <Table
          label="Hosts"
          head={["Address", "Node", "State", "Duration"]}
          rows={hosts}
          cells={(it) => [
            <code>{it.api ?? "unknown"}</code>,
            <code>{it.node.slice(0, 8)}</code>,
            it.state,
            durationOf(it),
          ]}
        />
      </Panel>
      <Machines machines={machines} leftOut={leftOut} />
    </>
  );
}

function FailingHeadline({ worker, failing }: { worker: string; failing: WorkerReport["machines"] }): JSX.Element {
  const apps = [...new Set(failing.map(({ app }) => app))];
  return (
    <Headline tone="warn" title={`${worker} has ${count(failing.length, "failing machine")}`}>
      That affects {abbreviatedList(apps.slice(0, APPS_NAMED_MAX), apps.length)}.
    </Headline>
  );
}

function durationOf(host: WorkerReport["hosts"][number] | undefined): string {
  return host === undefined || host.forMs === null ? "unknown" : duration(host.forMs);
}

function badgeOf({ standing, status }: WorkerReport["machines"][number]): { tone: Tone; word: string } {
  const usual = { passing: "healthy", idle: "stopped", "failed-check": "failing" }[standing];
  if (usual === undefined) return { tone: "bad", word: causeText(standing) };
  return { tone: toneOfStatus(status ?? usual), word: status ?? usual };
}

function Machines({ machines, leftOut }: Pick<WorkerReport, "machines" | "leftOut">): JSX.Element {
  const rank = (machine: WorkerReport["machines"][number]): number => TONE_ORDER.indexOf(badgeOf(machine).tone);
  return (
    <Panel title="Machines" aside={`${count(machines.length + leftOut, "machine")}, unhealthy first`}>
      <Table
        label="Machines"
        head={["App", "Machine", "Address", "State"]}
        rows={machines.toSorted((a, b) => rank(a) - rank(b) || a.app.localeCompare(b.app))}
        cells={(it) => [
          <a data-row href={appPath(it.app)}>
            {it.app}
          </a>,
          <MachineName id={it.id} container={it.container} />,
          <code>{it.address}</code>,
          <span class="reason">
            <Badge {...badgeOf(it)} />
            {it.cause !== undefined && <small class="cause">{it.cause}</small>}
          </span>,
        ]}
      />
      {leftOut > 0 && <p class="note">{number(leftOut)} more are not shown.</p>}
    </Panel>
  );
}

/** Lists the workers whose names contain the search text. Renders nothing if there are none. */
export function FoundWorkerList({ text }: { text: string }): JSX.Element | null {
  const { data } = usePolled<FoundWorkers>(`/v1/overview/workers?contains=${encodeURIComponent(text)}`, 3 * EVERY_MS);
  if (data === undefined || data.workers.length === 0) return null;
  return (
    <Panel title="Workers" aside={data.missing.length > 0 && `no data from ${data.missing.join(", ")}`}>
      <ul class="apps">
        {data.workers.map(({ region, worker, state }) => (
          <li key={`${region} ${worker}`}>
            <a data-row href={workerPath(region, workerOf(worker))}>
              {worker}
            </a>
            <span class="chip">{region}</span>
            <Badge {...WORKER_STATES[state as WorkerState]} />
          </li>
        ))}
      </ul>
    </Panel>
  );
}
