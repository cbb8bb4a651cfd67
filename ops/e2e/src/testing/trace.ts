/** The generated trace, as machines of a fleet and as a file for `patina dev --trace`. */
import { hash32, must, rendezvous } from "@patina/base";
import { generateTrace } from "@patina/base/testing";
import type { Fleet, NewMachine } from "@patina/testkit";

/** A smaller app runs in one region, and a larger one in all. */
const EVERYWHERE_FROM = 100;
const HEADER =
  "instance_sn,app_name,role,cpu_request,gpu_request,memory_request,creation_time,scheduled_time,deletion_time";
const [CPU_ONLY, WITH_GPU] = ["CN,64,0,320.0", "HN,12,1,120.0"];

/** Every instance of the trace on a worker of this fleet, and whether it has ended when the trace does. */
export function traceOn(fleet: Fleet): (NewMachine & { readonly hasEnded: boolean })[] {
  const regions = fleet.clusters.filter((cluster) => cluster !== "global");
  return generateTrace().map(({ id, app, appSize, endedSeconds }) => {
    const own = rendezvous(app, regions).slice(0, appSize < EVERYWHERE_FROM ? 1 : undefined);
    const workers = fleet.hosts(own[hash32(`${app}/${id}`) % own.length]);
    const worker = must(workers[hash32(id) % workers.length], "a worker");
    return { id, app, worker, hasEnded: endedSeconds !== undefined };
  });
}

export function traceAsCsv(): string {
  const lines = generateTrace().map(({ id, app, createdSeconds, startedSeconds, endedSeconds }) =>
    [id, app, hash32(id) % 3 === 0 ? WITH_GPU : CPU_ONLY, createdSeconds, startedSeconds, endedSeconds].join(),
  );
  return [HEADER, ...lines, ""].join("\n");
}
