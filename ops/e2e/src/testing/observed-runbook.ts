/** Watches a fleet's lookups while a test follows a runbook, and then judges them, the rows and a real request. */
import { type Finding, type Fleet, type Host, Observer, Runbook } from "@patina/testkit";
import { expect, onTestFinished, type TestContext } from "vitest";
import { expectRequestsServed } from "./recovered.ts";
import { expectRows } from "./restores.ts";

const FIRST_ANSWERS_S = 3;
/** A region is lost after ten seconds. Restarted agents answer during a part of them, while they catch up. */
const LOST_IF_SILENT_S = 5;

interface Allowed {
  /** A pattern for the names of the agents that stop, and give no answer meanwhile. */
  readonly stopping?: string;
  /** The beginning of the names of workers whose machines may be left out for a while. No answer may ever have a dead machine. */
  readonly unlisted?: string;
  /** A worker that the other members do not answer. It takes its own region for lost, and may leave out its machines. */
  readonly shunned?: Host;
  /** A worker that starts without the ids in `missed`. Its first answers may lack these machines, if their age says so. */
  readonly behind?: { readonly host: Host; readonly missed: readonly string[] };
}

interface Followed {
  readonly page: Runbook;
  /** `recovered` names the worker that gets the final request. */
  readonly judge: (allowed: Allowed, recovered?: string) => Promise<void>;
}

/** Opens the runbook that the test is named after, and starts the observer. */
export async function followRunbook(fleet: Fleet, { task: { name }, annotate }: TestContext): Promise<Followed> {
  const observer = await Observer.start(fleet);
  onTestFinished(async () => {
    await observer.stop();
  });
  const page = new Runbook(name, fleet.patina);
  const judge = async (
    { stopping = "none", unlisted = "none", shunned, behind }: Allowed,
    recovered = "iad-2",
  ): Promise<void> => {
    expect(page.left).toEqual([]);
    for (const region of fleet.clusters) if (region !== "global") await expectRows(fleet, region);
    await observer.untilRight();
    const { findings: all } = await observer.stop();
    const findings = stopping === "router" ? all.filter((it) => !isOfRoutersRestart(it)) : all;
    const atRouters = all.filter(({ host }) => host.startsWith("router"));
    await annotate(`${name}: routers ${longest(atRouters)}; any host ${longest(all)}`);
    const missedAtStart = ({ host, wrongSeconds, falseAges }: Finding): readonly string[] =>
      host === behind?.host.name && wrongSeconds <= FIRST_ANSWERS_S && falseAges === 0 ? behind.missed : [];
    const excusedAt = (host: string): string[] =>
      fleet.machines.lives().flatMap(({ machine: { id, worker } }) => {
        const isLost =
          wasLost(fleet.hosts(worker.cluster), all) || (host === shunned?.name && worker.cluster === shunned.cluster);
        return isLost || worker.name.startsWith(unlisted) ? [id] : [];
      });
    expect(
      findings.filter(
        (it) =>
          it.dead.length > 0 || it.missing.some((id) => ![...excusedAt(it.host), ...missedAtStart(it)].includes(id)),
      ),
    ).toEqual([]);
    expect(findings.filter(({ host, silentSeconds }) => silentSeconds > 0 && !new RegExp(stopping).test(host))).toEqual(
      [],
    );
    await expectRequestsServed(fleet, fleet.host(recovered));
  };
  return { page, judge };
}

/**
 * While no router runs, a worker's placement has only its own region. A router that has just started has no last known machines for a
 * region whose first answer is late.
 */
function isOfRoutersRestart({ host, dead, wrongSeconds, interface: asked }: Finding): boolean {
  return dead.length === 0 && (host.startsWith("router") ? wrongSeconds <= FIRST_ANSWERS_S : asked === "placement");
}

function wasLost(workers: readonly Host[], findings: readonly Finding[]): boolean {
  const silent = findings.filter(({ silentSeconds }) => silentSeconds >= LOST_IF_SILENT_S).map(({ host }) => host);
  return workers.every(({ name }) => silent.includes(name));
}

export function longest(findings: readonly Finding[]): string {
  const most = (key: "wrongSeconds" | "silentSeconds"): string =>
    Math.max(0, ...findings.map((it) => it[key])).toFixed(0);
  return `${most("wrongSeconds")} s wrong, ${most("silentSeconds")} s silent`;
}
