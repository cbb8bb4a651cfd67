/** `patina status` must name each app that has no passing machine in a region, and no other. */
import type { Fleet, Machine } from "@patina/testkit";
import { monotonicMs } from "@patina/system";
import { DELAYS_MS } from "../delays.ts";
import { sureMachines } from "./sure.ts";
import type { Verdicts } from "./verdicts.ts";

/** A finding in the command's JSON. */
interface Printed {
  readonly name: string;
  readonly count: number;
  readonly detail: string;
  readonly text: string;
}

/** The last one comes from a region, while no router answers. */
const FINDINGS = ["down-apps", "degraded-apps", "hurt-apps"];

export class HurtApps {
  /** How often an app had to be named. */
  judged = 0;
  readonly #world: { readonly fleet: Fleet; readonly verdicts: Verdicts };
  /** Machines that cannot pass, with the time since when. */
  readonly #out = new Set<{ readonly machines: readonly Machine[]; readonly sinceMs: number }>();

  constructor(fleet: Fleet, verdicts: Verdicts) {
    this.#world = { fleet, verdicts };
  }

  /** These machines cannot pass until the result is called. */
  expectOut(machines: readonly Machine[]): () => void {
    const out = { machines, sinceMs: monotonicMs() };
    this.#out.add(out);
    return () => this.#out.delete(out);
  }

  /** Regions remove silent workers while days pass, and an app without rows is not hurt. */
  forgetOut(): void {
    this.#out.clear();
  }

  /** `json` is the output of a run that began at `fromMs`, and has just ended. */
  judge(json: string, fromMs: number): void {
    const { verdicts } = this.#world;
    const clusters = JSON.parse(json || "[]") as { findings: Printed[] }[];
    const findings = clusters.flatMap((it) => it.findings).filter(({ name }) => FINDINGS.includes(name));
    for (const finding of findings)
      for (const app of namesIn(finding))
        if (this.#isWronglyNamed(app, finding, fromMs - DELAYS_MS.hurt))
          verdicts.fail("hurt-apps", `status names ${app} wrongly: ${finding.text}`);
    const named = findings.flatMap(namesIn);
    // A finding names only its first apps.
    const mayBeCounted = (app: string): boolean =>
      findings.some((it) => it.count > namesIn(it).length && namesIn(it).every((name) => name < app));
    for (const app of this.#hurtAt(fromMs)) {
      this.judged++;
      const said = clusters.flatMap((it) => it.findings.map(({ text }) => text)).join("; ") || "nothing";
      if (!named.includes(app) && !mayBeCounted(app))
        verdicts.fail("hurt-apps", `status does not name ${app}, which is hurt. It reports: ${said}`);
    }
  }

  /** An app is not down while one region serves it, and not hurt while all of its regions do. */
  #isWronglyNamed(app: string, { name }: Printed, sinceMs: number): boolean {
    const serving = new Set(sureMachines(this.#world, { app, through: "endpoints" }, sinceMs).map(regionOf));
    if (name === "down-apps" && serving.size > 0) return true;
    const withRows = this.#world.fleet.machines.lives(app).filter(({ deletedMs = Infinity }) => deletedMs > sinceMs);
    return withRows.every(({ machine }) => serving.has(regionOf(machine)));
  }

  /** The apps whose machines in some region have all been out for long enough. */
  #hurtAt(fromMs: number): Set<string> {
    const { fleet, verdicts } = this.#world;
    const isLate = verdicts.allowancesAt(fromMs).some(({ isNoticedLate }) => isNoticedLate);
    const beforeMs = fromMs - (isLate ? DELAYS_MS.stall : DELAYS_MS.hurt);
    const out = new Set([...this.#out].flatMap(({ machines, sinceMs }) => (sinceMs < beforeMs ? machines : [])));
    const placeOf = (machine: Machine): string => `${machine.app} ${regionOf(machine)}`;
    const others = fleet.machines.lives().filter(({ machine, endedMs }) => !out.has(machine) && endedMs > beforeMs);
    const served = new Set(others.map(({ machine }) => placeOf(machine)));
    return new Set([...out].flatMap((machine) => (served.has(placeOf(machine)) ? [] : machine.app)));
  }
}

/** The detail reads `a, b, and 3 more (in iad, …)`. */
function namesIn({ detail }: Printed): string[] {
  return detail.replace(/(, and \S+ more)? \(.*/, "").split(", ");
}

function regionOf({ worker }: Machine): string {
  return worker.cluster;
}
