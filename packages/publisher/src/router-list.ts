/**
 * Maintains the list of routers (global agents) that a worker knows, and the order in which it tries them. A worker
 * starts with its configured addresses, and learns others by asking each router which routers are running.
 */
import { rendezvous, usableApi } from "@patina/base";

/** The most addresses that a worker learns in addition to the configured ones. */
export const LEARNED_ROUTERS_MAX = 16;

export interface RouterList {
  /** The addresses in the setting `global.apis`, which are never dropped. */
  readonly configured: readonly string[];
  readonly learned: readonly string[];
  /** The addresses that gave no answer when all were last asked. */
  readonly silent: readonly string[];
  /** Whether plain HTTP addresses may be learned. By default they may only if a configured address uses plain HTTP. */
  readonly allowsHttp?: boolean;
}

/** For each address that responded, the running routers that it listed. */
export type RouterAnswers = ReadonlyMap<string, readonly string[]>;

/**
 * Unresponsive addresses come last. Configured addresses come before learned ones, because they may be a proxy that the
 * operator wants used. Within each group, `key` spreads different callers over the routers.
 */
export function routersInOrder({ configured, learned, silent }: RouterList, key: string): string[] {
  const all = [...rendezvous(key, configured), ...rendezvous(key, learned)];
  return [...all.filter((api) => !silent.includes(api)), ...all.filter((api) => silent.includes(api))];
}

/** Updates the list after all its addresses were asked. If none responded, no address is forgotten. */
export function afterAnswers(list: RouterList, answers: RouterAnswers): RouterList {
  const { configured, learned } = list;
  const silent = [...configured, ...learned].filter((api) => !answers.has(api));
  if (answers.size === 0) return { ...list, silent };
  const routersListedBy = (apis: readonly string[]): string[] =>
    apis.flatMap((api) => answers.get(api) ?? []).toSorted();
  // Keep a learned router that has responded, even if no router lists it, because the others may be cut off from it.
  const running = [
    ...routersListedBy(configured),
    ...routersListedBy(learned),
    ...learned.filter((api) => answers.has(api)),
  ];
  return withRouters({ ...list, learned: [], silent }, running);
}

/**
 * Adds addresses, which displace older learned ones at the limit. A worker that is configured for HTTPS learns no plain
 * HTTP address.
 */
export function withRouters(list: RouterList, newApis: readonly string[]): RouterList {
  const { configured, learned, silent, allowsHttp = configured.some((api) => api.startsWith("http:")) } = list;
  const usable = newApis.flatMap((api) => usableApi(api) ?? []).filter((api) => allowsHttp || api.startsWith("https:"));
  const others = [...new Set([...usable, ...learned])].filter(
    (api) => !configured.some((own) => usableApi(own) === api),
  );
  const kept = others.slice(0, LEARNED_ROUTERS_MAX).toSorted();
  return { ...list, learned: kept, silent: silent.filter((api) => configured.includes(api) || kept.includes(api)) };
}
