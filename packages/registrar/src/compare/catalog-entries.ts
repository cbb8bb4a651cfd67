/**
 * Reads a service catalog for `patina consul compare`. Consul and Patina both serve Consul's routes, so the same code
 * reads either side. An "entry" is one element of `/v1/health/service/NAME`: a node, a service and their checks.
 * `instanceOf` reduces an entry to the fields that are compared.
 */
import type { PatinaClient } from "@patina/api/client";
import { AppError } from "@patina/base";
import { defaultPort } from "@patina/consul-protocol";
import { API } from "@patina/contract";
import { formatAddress, isReservedTag, parseAddress } from "@patina/endpoints";
import { mapLimited } from "@patina/operator";
import { z } from "zod";
import type { Datacenter } from "./datacenter.ts";
import type { Instance } from "./differences.ts";
import { type Entry, entryShape } from "./unsupported.ts";

/** A Consul agent accepts 200 connections from one address, and other clients on this host need some of them. */
const READS_AT_ONCE_MAX = 8;

const namesShape = z.record(z.string(), z.unknown());
const entriesShape = z.array(entryShape);

/** Reads one path of the Consul API, and validates the response. */
export type Read = Datacenter["read"];

/** Returns a function that reads Consul's routes from a Patina agent. */
export function patinaReader(client: PatinaClient): Read {
  return async (request, shape) => {
    const { status, body } = await client.call(API.relayConsul, { query: { request } });
    if (status !== 200) throw new AppError("region-unreachable", `${client.url} cannot list its services: ${body}`);
    return shape.parse(JSON.parse(body));
  };
}

/** Reads the entries of the `wanted` services, whose names are in lower case, or else of all services. */
export async function readEntries(read: Read, wanted: ReadonlySet<string> | undefined): Promise<Entry[]> {
  // The last argument of `read` names the list to report as hidden if ACLs have filtered the response. Hidden services
  // matter only if all services are compared.
  const names = Object.keys(
    await read("/v1/catalog/services", namesShape, wanted === undefined ? "services" : undefined),
  );
  const lists = await mapLimited(
    names.filter((name) => name !== "consul" && (wanted?.has(name.toLowerCase()) ?? true)),
    // Consul also returns services whose names differ only in case. Filter them out, so that none is counted twice.
    async (name) =>
      (await read(`/v1/health/service/${encodeURIComponent(name)}`, entriesShape, "nodes")).filter(
        ({ Service }) => Service.Service === name,
      ),
    READS_AT_ONCE_MAX,
  );
  return lists.flat();
}

export function hostOf({ Node, Service }: Entry): string {
  const host = Service.Address || Node.Address;
  return parseAddress(host)?.host ?? host; // Normalise a name as Patina's rows do: lower case, without a trailing dot.
}

export function instanceOf({ Node, Service, Checks }: Entry, host: string): Instance {
  const worst = ["critical", "warning"].flatMap((status) => Checks.find((it) => it.Status === status) ?? [])[0];
  return {
    service: Service.Service.toLowerCase(),
    spelling: Service.Service,
    node: Node.Node,
    id: Service.ID,
    address: formatAddress(host, Service.Port || defaultPort(Service.Ports)),
    tags: (Service.Tags ?? []).filter((tag) => !isReservedTag(tag)).sort(),
    weight: Service.Weights?.Passing ?? 1,
    meta: Service.Meta ?? {},
    // `serfHealth` is Consul's built-in check that a node's agent is alive.
    isNodeDown: Checks.some(({ CheckID, Status }) => CheckID === "serfHealth" && Status === "critical"),
    failure: worst && { status: worst.Status, text: `${worst.Name}: ${worst.Output || worst.Notes}`.trim() },
  };
}
