/**
 * Tells a service that is starting from one that is failing. A service is starting until it first passes its checks in
 * its current run, but for at most `STARTING_MS_MAX`. Neither gets traffic, but only a failing service raises a warning.
 */
import { type MachineStatus, writtenStatusOf } from "@patina/endpoints";
import type { DiscoveredService } from "./listing.ts";
import type { StoredRows } from "./row-changes.ts";
import { countsAsFailing, type Verdict } from "./verdict.ts";

export const STARTING_MS_MAX = 60_000;

export interface JudgedService extends Verdict {
  readonly service: DiscoveredService;
}

interface Start {
  /** Changes when the service's process restarts or moves. */
  readonly run: string;
  readonly endsAtMs: number;
}

const ENDED = -Infinity;

export class Starts {
  /** The rows from before the registrar's start. Each is forgotten once its service is no longer listed. */
  #earlier: StoredRows;
  #byId = new Map<string, Start>();

  constructor(earlier: StoredRows) {
    this.#earlier = earlier;
  }

  /** Takes all services of a source, and returns each with its status. */
  describe(judged: readonly JudgedService[], nowMs: number): (JudgedService & { readonly shown: MachineStatus })[] {
    const before = this.#byId;
    this.#byId = new Map();
    const described = judged.map((it) => {
      const { id, run: process, host, port } = it.service;
      const run = `${process} ${host} ${port}`;
      const known = before.get(id);
      const row = this.#earlier.get(id);
      const isNew = known === undefined ? beginsAfterRestart(row, it.service) : known.run !== run;
      const endsAtMs = isNew ? nowMs + STARTING_MS_MAX : (known?.endsAtMs ?? ENDED);
      this.#byId.set(id, { run, endsAtMs: it.state === "started" ? ENDED : endsAtMs });
      return { ...it, shown: statusOfService(it, nowMs < endsAtMs, row && writtenStatusOf(row)) };
    });
    this.#earlier = new Map([...this.#earlier].filter(([id]) => this.#byId.has(id)));
    return described;
  }

  /** How long it is until the next start runs out of time. Undefined if no service has time left. */
  msUntilNextEnd(nowMs: number): number | undefined {
    const left = [...this.#byId.values()].map(({ endsAtMs }) => endsAtMs - nowMs).filter((ms) => ms > 0);
    return left.length === 0 ? undefined : left.reduce((least, ms) => Math.min(least, ms));
  }
}

/** A restart of the registrar must not make a machine look new that was healthy or failing before. */
function beginsAfterRestart(row: ReturnType<StoredRows["get"]>, { state = "started" }: DiscoveredService): boolean {
  if (row === undefined) return true;
  const status = writtenStatusOf(row)?.status;
  return status === "starting" || (status === "stopped" && state === "started");
}

/** `earlier` supplies the cause while the source or the checks have not told this run of the registrar anything. */
function statusOfService(judged: JudgedService, hasTimeLeft: boolean, earlier?: MachineStatus): MachineStatus {
  const { service, state, reason } = judged;
  if (state === "started") return { status: "healthy" };
  const isFailing = countsAsFailing(judged, service);
  const awaitsChecks = isFailing && (service.failure ?? service.failedStarts ?? service.isFailing) === undefined;
  if (awaitsChecks && hasTimeLeft) return { status: "starting", cause: "it has not passed its checks yet" };
  // The engine limits the start of a container with a `HEALTHCHECK`, and then reports the container as unhealthy.
  const awaitsEngine = hasTimeLeft || service.stateCause?.startsWith("HEALTHCHECK") === true;
  if (state === "created" && !isFailing && awaitsEngine) return { status: "starting", cause: service.stateCause };
  const status = isFailing ? "failing" : "stopped";
  const cause = reason?.cause ?? service.stateCause ?? (earlier?.status === status ? earlier.cause : undefined);
  return { status, cause };
}
