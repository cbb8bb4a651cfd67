/** A published production trace, which tests read if it lies beside the checkout. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { hash32, must, rendezvous } from "@patina/base";
import { skipBecause } from "@patina/base/testing";
import { CHECKOUT, type Fleet, type NewMachine } from "@patina/testkit";

export const TRACE = join(CHECKOUT, "../shared/data/alibaba-dlrm-2025.csv");
export const NEEDS_TRACE = skipBecause(existsSync(TRACE) ? undefined : "the trace is not beside the checkout");

/** A smaller app runs in one region, and a larger one in all. */
const EVERYWHERE_FROM = 100;

/** Every instance of the trace on a worker of this fleet, and whether it has ended when the trace does. */
export function traceOn(fleet: Fleet): (NewMachine & { readonly hasEnded: boolean })[] {
  const [header = [], ...lines] = readFileSync(TRACE, "utf8")
    .trim()
    .split(/\r?\n/)
    .map((line) => line.split(","));
  const instances = lines.map((fields) => {
    const field = (name: string): string => must(fields[header.indexOf(name)], name);
    return { id: field("instance_sn"), app: field("app_name"), hasEnded: field("deletion_time") !== "" };
  });
  const sizes = new Map<string, number>();
  for (const { app } of instances) sizes.set(app, (sizes.get(app) ?? 0) + 1);
  const regions = fleet.clusters.filter((cluster) => cluster !== "global");
  return instances.map((instance) => {
    const { id, app } = instance;
    const own = rendezvous(app, regions).slice(0, (sizes.get(app) ?? 0) < EVERYWHERE_FROM ? 1 : undefined);
    const workers = fleet.hosts(own[hash32(`${app}/${id}`) % own.length]);
    return { ...instance, worker: must(workers[hash32(id) % workers.length], "a worker") };
  });
}
