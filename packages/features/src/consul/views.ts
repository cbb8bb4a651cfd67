/**
 * Formats the response body of each of Consul's catalog and health routes. Each route has a `View`, a function that
 * receives the instances (machines) that match the request's region and tags. The view converts the instances into
 * Consul's JSON documents, and applies `?filter=`. In these documents, an app is a service and a worker is a node.
 */
import { ConsulError } from "@patina/consul-protocol";
import { tagsOf } from "@patina/endpoints";
import {
  healthEntryOf,
  catalogEntryOf,
  type Instance,
  type NodeFacts,
  nodeName,
  nodeOf,
  serviceOf,
  serviceCheckOf,
  nodeCheckOf,
} from "./documents.ts";
import { defaultConsulLimits } from "./limits.ts";
import type { Query } from "./query.ts";

/**
 * Builds a route's response body from the selected instances. `name` is the last segment of the path. `ownNodes`
 * contains the agent's own node if the query selects it, and is otherwise empty.
 */
export type View = (
  instances: readonly Instance[],
  query: Query,
  name: string,
  ownNodes: readonly NodeFacts[],
) => unknown;

/** The views of the routes about one app, by path prefix. The app's name follows the prefix. */
export const SINGLE_APP_VIEWS: Readonly<Record<string, View>> = {
  "/v1/catalog/service/": (instances, query) => filtered(instances.map(catalogEntryOf), query),
  "/v1/health/service/": (instances, query) =>
    filtered((query.isPassing ? passing(instances) : instances).map(healthEntryOf), query),
  "/v1/health/checks/": (instances, query) => filtered(instances.map(serviceCheckOf), query),
};

/** The views of the routes that read all apps, by route pattern. */
export const ALL_APPS_VIEWS: Readonly<Record<string, View>> = {
  "/v1/catalog/services": tagsByService,
  "/v1/catalog/nodes": allNodes,
  "/v1/catalog/node/:name{.+}": nodeServicesById,
  "/v1/catalog/node-services/:name{.+}": nodeServices,
  "/v1/health/node/:name{.+}": checksOnNode,
  "/v1/health/state/:name": checksInState,
};

/**
 * Applies `?passing`: keeps the instances that get traffic. If an app has no healthy instance, that includes those on
 * unreachable workers, which may still be running.
 */
function passing(instances: readonly Instance[]): Instance[] {
  return instances.filter(({ isUsed }) => isUsed);
}

function tagsByService(instances: readonly Instance[], { filter }: Query): Record<string, string[]> {
  const services = new Map<string, Set<string>>();
  for (const instance of instances) {
    if (filter?.(catalogEntryOf(instance)) === false) continue;
    const tags = services.get(instance.app) ?? new Set();
    services.set(instance.app, tags);
    for (const tag of tagsOf(instance.row)) tags.add(tag);
  }
  if (services.size > defaultConsulLimits.servicesMax) {
    throw new ConsulError(
      500,
      `More than ${defaultConsulLimits.servicesMax} services: name services, or add ?dc= or ?filter=`,
    );
  }
  return Object.fromEntries([...services].map(([name, tags]) => [name, [...tags].sort()]));
}

/** Lists the nodes of all instances, and the agent's own node. An `Instance` includes the `NodeFacts` of its node. */
function allNodes(instances: readonly Instance[], query: Query, _name: string, ownNodes: readonly NodeFacts[]) {
  return filtered(onePerNode([...instances, ...ownNodes]).map(nodeOf), query);
}

function nodeServicesById(instances: readonly Instance[], query: Query, name: string, ownNodes: readonly NodeFacts[]) {
  const { Node, Services } = nodeServices(instances, query, name, ownNodes);
  return Node === null ? null : { Node, Services: byId(Services) };
}

function nodeServices(instances: readonly Instance[], query: Query, name: string, ownNodes: readonly NodeFacts[]) {
  const services = onNode(instances, name);
  const node = services[0] ?? onNode(ownNodes, name)[0];
  if (node === undefined) return { Node: null, Services: null };
  return { Node: nodeOf(node), Services: filtered(services.map(serviceOf), query) };
}

function checksOnNode(instances: readonly Instance[], query: Query, name: string, ownNodes: readonly NodeFacts[]) {
  return filtered(nodeAndServiceChecks(onNode(instances, name), onNode(ownNodes, name)), query);
}

function checksInState(instances: readonly Instance[], query: Query, state: string, ownNodes: readonly NodeFacts[]) {
  const checks = nodeAndServiceChecks(instances, ownNodes).filter(({ Status }) => state === "any" || Status === state);
  return filtered(checks, query);
}

function nodeAndServiceChecks(
  instances: readonly Instance[],
  ownNodes: readonly NodeFacts[],
): ReturnType<typeof serviceCheckOf>[] {
  return [...onePerNode([...instances, ...ownNodes]).map(nodeCheckOf), ...instances.map(serviceCheckOf)];
}

/** Keeps the entries that belong to the node `name`, ignoring case. */
export function onNode<T extends NodeFacts>(instances: readonly T[], name: string): T[] {
  return instances.filter((it) => nodeName(it).toLowerCase() === name.toLowerCase());
}

/** Keeps the first instance of each node, sorted by region and node name. */
function onePerNode(instances: readonly NodeFacts[]): NodeFacts[] {
  const nodes = new Map<string, NodeFacts>();
  for (const instance of instances) {
    const key = `${instance.region} ${nodeName(instance)}`;
    if (!nodes.has(key)) nodes.set(key, instance);
  }
  return [...nodes].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, instance]) => instance);
}

export function filtered<T extends object>(items: T[], { filter }: Query): T[] {
  return filter === undefined ? items : items.filter(filter);
}

export function byId<T extends { readonly ID: string }>(items: readonly T[]): Record<string, T> {
  return Object.fromEntries(items.map((item) => [item.ID, item]));
}
