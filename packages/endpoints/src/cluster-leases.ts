/**
 * The leases of registrars of Kubernetes clusters. Their rows have no worker, so that any agent can change them, and such a lease moves to
 * whichever agent its registrar calls.
 *
 * Pods run on without their registrar and their API server. So a silent registrar's lease is first only marked, and lapses much later.
 */
import { LEASE_TICKS, type RegistrarReport, type RegistrarState, reportIn } from "./registrar-leases.js";

/** In the place of a worker's name. The `boot` of such a lease names the worker whose agent holds it. */
export const NO_WORKER = "";

/** So long pods stay as last known. It outlasts the replacement of a dead node's pods, and most upgrades of a control plane. */
export const OUTLAST_MINUTES = 15;

const START = "k8s:";
const NAME = /^[a-z0-9][a-z0-9.-]{0,62}$/;
const NAMESPACE = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;

/** Undefined if no cluster or namespace can have this name. A registrar of one namespace has its own lease, for only those rows. */
export function sourceOfCluster(cluster: string, namespace?: string): string | undefined {
  if (!NAME.test(cluster)) return undefined;
  if (namespace === undefined) return START + cluster;
  return NAMESPACE.test(namespace) ? `${START}${cluster}:${namespace}` : undefined;
}

/** Undefined for the sources of a worker. */
export function clusterOfSource(source: string): string | undefined {
  const [cluster = "", namespace] = source.slice(START.length).split(":");
  return sourceOfCluster(cluster, namespace) === source ? cluster : undefined;
}

/** How the ids of a registrar's rows begin. */
export function rowPrefix(worker: string, source: string): string {
  return worker === NO_WORKER ? `${source.replaceAll(":", "/")}/` : `${worker}/${source}/`;
}

/**
 * The prefixes of those `ids` for which no registrar vouches. The leases of a cluster and of its namespaces overlap after `--namespace`
 * was added or dropped, and one running registrar is enough for a row.
 */
export function silentPrefixes(
  silent: readonly string[],
  running: readonly string[],
  ids: readonly string[],
): string[] {
  const found = silent.flatMap((prefix) => {
    const unkept = ids.filter((id) => id.startsWith(prefix) && !running.some((kept) => id.startsWith(kept)));
    if (!running.some((kept) => kept.startsWith(prefix))) return unkept.length > 0 ? prefix : [];
    return unkept.map((id) => id.slice(0, id.indexOf("/", prefix.length) + 1) || id);
  });
  return [...new Set(found)];
}

/** Whether nothing has renewed this lease lately. Its rows pass until it has lapsed. */
export function isSilent({ isLapsed, report }: RegistrarState): boolean {
  return isLapsed || reportIn(report).silentSinceMs !== undefined;
}

export interface Holders {
  /** Whether this worker's agent answers. */
  readonly isUp: (worker: string) => boolean;
  /** This agent is the one that ends the leases of silent agents. */
  readonly isInCharge: () => boolean;
}

export class ClusterLeases {
  readonly #self: string;
  /** By source, the ticks since this agent has had a sign of life. */
  readonly #quiet = new Map<string, { readonly holder: string; readonly ticks: number }>();

  /** `self` is this agent's worker. */
  constructor(self: string) {
    this.#self = self;
  }

  /** The state to write, if any. Only a renewal takes a lease over, so the former holder never takes it back. */
  renew(source: string, report: RegistrarReport, stored: readonly RegistrarState[]): RegistrarState[] {
    this.#quiet.delete(source);
    const is = { source, isLapsed: false, boot: this.#self, report: JSON.stringify(report) };
    const was = stored.find((it) => it.source === source);
    return was?.isLapsed === false && was.boot === is.boot && was.report === is.report ? [] : [is];
  }

  /** Call it every second. */
  tick(stored: readonly RegistrarState[], { isUp }: Holders): void {
    const before = new Map(this.#quiet);
    this.#quiet.clear();
    for (const { source, isLapsed, boot: holder } of stored) {
      if (isLapsed || (holder !== this.#self && isUp(holder))) continue;
      const last = before.get(source);
      this.#quiet.set(source, { holder, ticks: last?.holder === holder ? last.ticks + 1 : 1 });
    }
  }

  /** The leases that this agent has to mark or to end. */
  due(stored: readonly RegistrarState[], { isInCharge }: Holders, wallMs: number): RegistrarState[] {
    return stored.flatMap((state) => {
      const quiet = this.#quiet.get(state.source);
      const isOver = !state.isLapsed && quiet?.holder === state.boot && quiet.ticks > LEASE_TICKS;
      if (!isOver || !(state.boot === this.#self || isInCharge())) return [];
      const report = reportIn(state.report);
      if (report.silentSinceMs === undefined)
        return [{ ...state, report: JSON.stringify({ ...report, silentSinceMs: wallMs }) }];
      // The mark outlasts restarts and moves of the lease. The ticks end a wait that a wrong clock has marked.
      const silentSeconds = Math.max((wallMs - report.silentSinceMs) / 1000, quiet.ticks - LEASE_TICKS);
      return silentSeconds > OUTLAST_MINUTES * 60 ? [{ ...state, isLapsed: true }] : [];
    });
  }
}
