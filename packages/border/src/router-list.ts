/** Which global agents a worker knows, and in which order it tries them. */
import { rendezvous, usableApi } from "@patina/base";

/** Further global agents are not learned. */
export const LEARNED_ROUTERS_MAX = 16;

export interface RouterList {
  /** `global.apis`. These are never dropped. */
  readonly configured: readonly string[];
  readonly learned: readonly string[];
  /** The addresses that gave no answer when all were last asked. */
  readonly silent: readonly string[];
  /** Whether plain HTTP addresses may be learned. By default they may only if a configured address uses plain HTTP. */
  readonly allowsHttp?: boolean;
}

/** The running members of the global tier, by the address that has named them. */
export type RouterAnswers = ReadonlyMap<string, readonly string[]>;

/**
 * Silent addresses come last. Configured ones come before learned ones, since they may be a proxy that the operator wants to be
 * used. `key` spreads the callers over the rest.
 */
export function routersInOrder({ configured, learned, silent }: RouterList, key: string): string[] {
  const all = [...rendezvous(key, configured), ...rendezvous(key, learned)];
  return [...all.filter((api) => !silent.includes(api)), ...all.filter((api) => silent.includes(api))];
}

/** The list after all its addresses were asked. An outage makes a worker forget nothing. */
export function afterAnswers(list: RouterList, answers: RouterAnswers): RouterList {
  const { configured, learned } = list;
  const silent = [...configured, ...learned].filter((api) => !answers.has(api));
  if (answers.size === 0) return { ...list, silent };
  const named = (apis: readonly string[]): string[] => apis.flatMap((api) => answers.get(api) ?? []).toSorted();
  // An address that answers stays, even if others call it dead: they may be cut off from it.
  const running = [...named(configured), ...named(learned), ...learned.filter((api) => answers.has(api))];
  return withRouters({ ...list, learned: [], silent }, running);
}

/** Adds addresses, which displace the known ones beyond the limit. A worker that is configured for HTTPS learns no plain HTTP. */
export function withRouters(list: RouterList, heard: readonly string[]): RouterList {
  const { configured, learned, silent, allowsHttp = configured.some((api) => api.startsWith("http:")) } = list;
  const usable = heard.flatMap((api) => usableApi(api) ?? []).filter((api) => allowsHttp || api.startsWith("https:"));
  const others = [...new Set([...usable, ...learned])].filter(
    (api) => !configured.some((own) => usableApi(own) === api),
  );
  const kept = others.slice(0, LEARNED_ROUTERS_MAX).toSorted();
  return { ...list, learned: kept, silent: silent.filter((api) => configured.includes(api) || kept.includes(api)) };
}
