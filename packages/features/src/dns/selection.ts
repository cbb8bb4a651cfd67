/** Chooses the endpoints of an answer when an app has more than an answer holds. */
import { hash32 } from "@patina/base";
import type { Endpoint } from "./answer.js";

/** Orders the endpoints of one region. Those at the end may be left out. */
export type Order = (endpoints: readonly Endpoint[]) => readonly Endpoint[];

/** The endpoints that give a record of this type, each record once. Others must not take up places in the answer. */
export function ofType(type: string, endpoints: readonly Endpoint[]): Endpoint[] {
  const byRecord = new Map<string, Endpoint>();
  for (const endpoint of endpoints) {
    const { host, port, family } = endpoint;
    const isWanted = type === "SRV" ? port > 0 : family !== "name" && (type === "ANY" || type === addressType(family));
    const record = type === "SRV" ? `${host} ${port}` : host;
    if (isWanted && !byRecord.has(record)) byRecord.set(record, endpoint);
  }
  return [...byRecord.values()];
}

export function addressType(family: Endpoint["family"]): "A" | "AAAA" {
  return family === 4 ? "A" : "AAAA";
}

/** The regions take turns, so that a large one does not fill the answer. */
export function select(endpoints: readonly Endpoint[], recordsMax: number, order: Order): Endpoint[] {
  const priorities = [...new Set(endpoints.map(({ priority }) => priority))];
  return priorities
    .map((priority) => order(endpoints.filter((endpoint) => endpoint.priority === priority)))
    .flatMap((ordered) => ordered.slice(0, recordsMax).map((endpoint, place) => ({ endpoint, place })))
    .sort((a, b) => a.place - b.place)
    .slice(0, recordsMax)
    .map(({ endpoint }) => endpoint);
}

/**
 * The same order for one client at every router, and another one for the next client (rendezvous hashing). A proxy takes a
 * server down as soon as an answer lacks it, so its share must change only when machines do.
 */
export function stableOrder(client: string): Order {
  return (endpoints) =>
    endpoints
      .map((endpoint) => ({ endpoint, score: hash32(`${client} ${endpoint.host} ${endpoint.port}`) }))
      .sort((a, b) => a.score - b.score)
      .map(({ endpoint }) => endpoint);
}
